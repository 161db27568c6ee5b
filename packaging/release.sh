#!/usr/bin/env bash
# Builds all files of a release. See --help.
set -euo pipefail
export LC_ALL=C
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/release.sh

Builds the current commit from scratch, and writes these files to packaging/target/release:

  - etcd-agent and etcd-agent-jvm, each as a .deb and an .rpm
  - a CycloneDX SBOM for each of the two
  - an archive with the Ansible role
  - SHA256SUMS, which 'sha256sum --check' verifies

Requires a clean working tree, x86-64 and a JDK 25. Deletes the target directories first. Does not run tests, and does
not sign or publish anything.
END
}

target=$root/packaging/target
version=$(pom_value version)

# The directory is renamed into place, so that it never contains part of a release.
create_release() {
    local directory=$target/release.partial
    mkdir "$directory"
    cp "$target"/etcd-agent*.{deb,rpm} "$directory"
    print_sbom etcd-agent-jvm >"$directory/etcd-agent-jvm-$version.cdx.json"
    print_sbom etcd-agent --jdk "$(native_jdk_version)" --graalvm "$(native_builder_version)" >"$directory/etcd-agent-$version.cdx.json"
    git -C "$root" ls-files -z packaging/ansible | tar -c -C "$root" --null -T - --owner=0 --group=0 --numeric-owner --mode=a=rX,u+w \
        --mtime="$(pom_value project.build.outputTimestamp)" --transform="s|^packaging/ansible|etcd-agent-ansible-$version|" |
        gzip -9n >"$directory/etcd-agent-ansible-$version.tar.gz"
    (cd "$directory" && sha256sum -- etcd-agent* >SHA256SUMS)
    mv "$directory" "$target/release"
}

# print_sbom PACKAGE OPTION…
print_sbom() { python3 "$root/packaging/packages/build/sbom.py" "$target/bom.json" "$target/image/lib" "$@"; }

native_jdk_version() { sed -n 's/^JAVA_VERSION="\(.*\)"/\1/p' "$(list_jdks | sed -n 's/^25 //p' | sed -n 1p)/release"; }
native_builder_version() { sed -n 's/^builder_version=//p' "$root/packaging/packages/native/build.sh"; }

main() {
    local changes
    case $* in
        '') ;;
        --help | -h) usage; exit 0 ;;
        *) usage >&2; exit 2 ;;
    esac
    require mvn git python3 dpkg-deb rpmbuild
    [ "$(package_runtime)" = native ] || die "a release includes the native binary, which requires x86-64 and a JDK 25"
    changes=$(git -C "$root" status --porcelain)
    [ -z "$changes" ] || die "the working tree has changes; commit or remove them first"
    build clean package -Psbom
    bash "$root/packaging/package.sh"
    create_release
    log "The files of version $version are in $target/release:"
    cat "$target/release/SHA256SUMS"
}

main "$@"
