#!/usr/bin/env bash
# Builds all files of a release. See --help.
set -euo pipefail
export LC_ALL=C
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/release.sh [--sign KEY]

Builds the current commit from scratch, and writes these files to packaging/target/release:

  - etcd-agent and etcd-agent-jvm, each as a .deb and an .rpm
  - a CycloneDX SBOM for each of the two
  - an archive with etcd-agentctl alone, which needs only Java
  - an archive with the Ansible role
  - the jar of the Java client
  - SHA256SUMS, which 'sha256sum --check' verifies

  --sign KEY   also write SHA256SUMS.asc, a signature with this GnuPG key, which 'gpg --verify' checks

Requires a clean working tree, x86-64, and a JDK 25 with the latest security update, which becomes part of the native
binary. Deletes the target directories first. Does not run tests, and does not publish anything.
END
}

target=$root/packaging/target
version=$(pom_value version)

# The directory is renamed into place, so that it never contains part of a release.
create_release() {
    local directory=$target/release.partial
    mkdir "$directory"
    cp "$target"/etcd-agent*.{deb,rpm} "$directory"
    cp "$root/protocol/target/etcd-agent-protocol-$version.jar" "$directory"
    bash "$root/packaging/packages/build/ctl-archive.sh" >"$directory/etcd-agentctl-$version.tar.gz"
    print_sbom etcd-agent-jvm >"$directory/etcd-agent-jvm-$version.cdx.json"
    print_sbom etcd-agent --jdk "$(native_jdk_value JAVA_VERSION)" --graalvm "$(native_builder_version)" >"$directory/etcd-agent-$version.cdx.json"
    git -C "$root" ls-files -z packaging/ansible | tar -c -C "$root" --null -T - --owner=0 --group=0 --numeric-owner --mode=a=rX,u+w \
        --mtime="$(pom_value project.build.outputTimestamp)" --transform="s|^packaging/ansible|etcd-agent-ansible-$version|" |
        gzip -9n >"$directory/etcd-agent-ansible-$version.tar.gz"
    (cd "$directory" && sha256sum -- etcd-agent* >SHA256SUMS)
    [ -z "$signing_key" ] || gpg --local-user "$signing_key" --armor --detach-sign "$directory/SHA256SUMS"
    mv "$directory" "$target/release"
}

# print_sbom PACKAGE OPTION…
print_sbom() { python3 "$root/packaging/packages/build/sbom.py" "$target/bom.json" "$target/image/lib" "$@"; }

# native_jdk_value NAME: prints a value from the JDK's release file.
native_jdk_value() { sed -n "s/^$1=\"\(.*\)\"/\1/p" "$(native_jdk)/release"; }
native_builder_version() { sed -n 's/^builder_version=//p' "$root/packaging/packages/native/build.sh"; }

# Security updates of the JDK appear every three months. The fourth month is for its builds to become available.
check_jdk() {
    local released glibc
    released=$(native_jdk_value JAVA_VERSION_DATE)
    [[ $released > $(date -d '4 months ago' +%F) ]] ||
        die "the JDK in $(native_jdk) is version $(native_jdk_value JAVA_VERSION) of ${released:-unknown date}, and lacks a security update; install the latest Temurin 25"
    glibc=$(required_glibc "$(native_jdk)"/lib/lib{java,net,nio,zip}.so)
    [ "${glibc#2.}" -le 34 ] ||
        die "the JDK in $(native_jdk) needs glibc $glibc, so the package could not be installed on Debian 12; install the latest Temurin 25"
}

main() {
    local changes signing_key=''
    case $#:${1:-} in
        0:) ;;
        2:--sign) signing_key=$2 ;;
        1:--help | 1:-h) usage; exit 0 ;;
        *) usage >&2; exit 2 ;;
    esac
    require mvn git python3 dpkg-deb rpmbuild
    [ "$(package_runtime)" = native ] || die "a release includes the native binary, which requires x86-64 and a JDK 25"
    [ -z "$signing_key" ] || gpg --list-secret-keys "$signing_key" >/dev/null || die "GnuPG has no secret key $signing_key"
    check_jdk
    changes=$(git -C "$root" status --porcelain)
    [ -z "$changes" ] || die "the working tree has changes; commit or remove them first"
    build clean package -Psbom
    bash "$root/packaging/package.sh"
    create_release
    log "The files of version $version are in $target/release:"
    cat "$target/release/SHA256SUMS"
}

main "$@"
