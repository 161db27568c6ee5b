#!/usr/bin/env bash
# Builds the files of a release, and attaches them to it. See --help.
set -euo pipefail
export LC_ALL=C
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/release.sh jvm|native|finish|draft DIRECTORY

Runs one step of a release. The steps collect its files in DIRECTORY, which must be outside the working tree.

  jvm      builds etcd-agent-jvm as a .deb and an .rpm, its CycloneDX SBOM, an archive with etcd-agentctl alone, an
           archive with the Ansible role, and the Java client with its POM and sources; adds the smoke test
  native   builds etcd-agent as a .deb and an .rpm, and its SBOM. Requires x86-64, and a JDK 25 with the latest security
           update, which becomes part of the binary. A release can do without this step
  finish   writes SHA256SUMS, which 'sha256sum --check' verifies, and NOTES.md, the version's section of the changelog
  draft    creates a draft release on GitHub with these files and notes, or replaces it. Requires gh and the tag

jvm and native build the current commit from scratch: they require a clean working tree, and delete the target
directories first. No step runs tests.
END
}

target=$root/packaging/target
version=$(pom_value version)

# --- Building --------------------------------------------------------------------------------------

build_jvm_files() {
    build_packages jvm
    print_sbom etcd-agent-jvm >"$directory/etcd-agent-jvm-$version.cdx.json"
    bash "$root/packaging/packages/build/ctl-archive.sh" >"$directory/etcd-agentctl-$version.tar.gz"
    print_ansible_archive >"$directory/etcd-agent-ansible-$version.tar.gz"
    cp "$root/protocol/target/etcd-agent-protocol-$version"{.jar,.pom,-sources.jar} "$directory"
    cp "$root/packaging/smoke-test.sh" "$directory/etcd-agent-smoke-test.sh"
    cp "$target"/etcd-agent*.{deb,rpm} "$directory"
}

build_native_files() {
    [ "$(package_runtime)" = native ] || die "the native binary requires x86-64 and a JDK 25"
    check_jdk
    build_packages native
    check_package_glibc
    print_sbom etcd-agent --jdk "$(native_jdk_value JAVA_VERSION)" --graalvm "$(native_builder_version)" >"$directory/etcd-agent-$version.cdx.json"
    cp "$target"/etcd-agent*.{deb,rpm} "$directory"
}

# build_packages jvm|native
build_packages() {
    local changes
    require mvn git python3 dpkg-deb rpmbuild
    changes=$(git -C "$root" status --porcelain)
    [ -z "$changes" ] || die "the working tree has changes; commit or remove them first"
    mkdir -p "$directory"
    build clean package -Psbom,release
    bash "$root/packaging/package.sh" "$1"
}

print_ansible_archive() {
    git -C "$root" ls-files -z packaging/ansible | tar -c -C "$root" --null -T - --owner=0 --group=0 --numeric-owner --mode=a=rX,u+w \
        --mtime="$(pom_value project.build.outputTimestamp)" --transform="s|^packaging/ansible|etcd-agent-ansible-$version|" | gzip -9n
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

# A binary that is linked on a newer distribution can need a newer glibc than the JDK's libraries do.
check_package_glibc() {
    local glibc
    glibc=$(dpkg-deb --field "$target/etcd-agent_${version}_amd64.deb" Depends | grep -oP 'libc6 \(>= \K[0-9.]+')
    [ "${glibc#2.}" -le 34 ] || die "the native package needs glibc $glibc instead of 2.34; build it on Debian 12"
}

# --- Checksums, notes and the draft ----------------------------------------------------------------

finish() {
    [ -e "$directory/etcd-agent-jvm_${version}_all.deb" ] || die "$directory lacks the files of the step jvm"
    (cd "$directory" && sha256sum -- etcd-agent* | tee SHA256SUMS)
    {
        [ -e "$directory/etcd-agent_${version}_amd64.deb" ] ||
            printf '**This release has no native packages. Install etcd-agent-jvm, which has the same commands.**\n'
        print_changelog_section | make_links_absolute
    } >"$directory/NOTES.md"
}

print_changelog_section() {
    local heading="## $version ("
    [[ $version != *-SNAPSHOT ]] || heading='## Unreleased'
    awk -v heading="$heading" '/^## / { selected = index($0, heading) == 1; next } selected' "$root/CHANGELOG.md"
}

# The changelog's links are relative to its place in the repository, and the notes are shown elsewhere.
make_links_absolute() {
    if [ -n "$(repository_url)" ]; then
        sed -E -e 's|\]\(#|](CHANGELOG.md#|g' -e "s|\]\(([^():]+)\)|]($(repository_url)/blob/$GITHUB_SHA/\1)|g"
    else
        cat
    fi
}

create_draft() {
    local tag=v$version files=("$directory"/etcd-agent* "$directory/SHA256SUMS") is_draft
    is_draft=$(gh release view "$tag" --json isDraft --jq .isDraft) || is_draft=''
    if [ "$is_draft" = false ]; then
        # The tag was created by publishing a release on GitHub. This fails instead of replacing a published file.
        gh release upload "$tag" "${files[@]}"
    else
        [ -z "$is_draft" ] || gh release delete "$tag" --yes
        gh release create "$tag" --draft --verify-tag --title "etcd-agent $version" --notes-file "$directory/NOTES.md" "${files[@]}"
    fi
}

# ---------------------------------------------------------------------------------------------------

# Every step begins with this, so that a mistake shows before the build instead of after it.
check_version() {
    # GitHub renames a file whose name has other characters, and SHA256SUMS would no longer match.
    [[ $version =~ ^[0-9A-Za-z.-]+$ ]] || die "the version $version may only have letters, digits, dots and hyphens"
    [ "${GITHUB_REF_TYPE:-}" != tag ] || [ "$GITHUB_REF_NAME" = "v$version" ] ||
        die "the tag is $GITHUB_REF_NAME, but pom.xml has version $version"
    [ -n "$(print_changelog_section)" ] || die "CHANGELOG.md has no section for version $version"
}

main() {
    local step directory=${2:-}
    case $#:${1:-} in
        2:jvm) step=build_jvm_files ;;
        2:native) step=build_native_files ;;
        2:finish) step=finish ;;
        2:draft) step=create_draft ;;
        1:--help | 1:-h) usage; exit 0 ;;
        *) usage >&2; exit 2 ;;
    esac
    check_version
    "$step"
}

main "$@"
