#!/usr/bin/env bash
# Builds the .deb and .rpm packages. See --help.
set -euo pipefail
export LC_ALL=C TZ=UTC0
umask 022
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"
# shellcheck source=packaging/packages/build/tree.sh
. "$root/packaging/packages/build/tree.sh"

usage() {
    cat <<'END'
usage: bash packaging/package.sh [--uncompressed] [native] [jvm] [deb] [rpm]

Builds the project if necessary, and writes the packages to packaging/target. Without a runtime or a format, all runtimes
or formats are built.

  native           etcd-agent, with a native binary for x86-64-v3. The first build takes 11 to 15 minutes and requires a
                   JDK 25; see packaging/packages/native/README.md
  jvm              etcd-agent-jvm, which runs on the host's Java 17 or later, on x86-64 and arm64
  deb              a .deb, which requires dpkg-deb
  rpm              an .rpm, which requires rpmbuild
  --uncompressed   do not compress the packages, which saves time in tests
END
}

sources=$root/packaging/packages
target=$root/packaging/target
work=$target/packages
version=$(pom_value version)
# In both formats, a version with a tilde sorts before the release.
package_version=${version/-/\~}
# dpkg-deb and rpmbuild use this variable instead of the current time, which makes the packages reproducible.
SOURCE_DATE_EPOCH=$(date -d "$(pom_value project.build.outputTimestamp)" +%s)
export SOURCE_DATE_EPOCH

# The project has no mail address, but a .deb must have one. In a workflow, it is GitHub's no-reply address of the owner.
homepage=$(repository_url)
if [ -n "$homepage" ]; then
    maintainer="$GITHUB_REPOSITORY_OWNER <$GITHUB_REPOSITORY_OWNER@users.noreply.${GITHUB_SERVER_URL#*://}>"
else
    maintainer='The etcd-agent developers <etcd-agent@localhost>'
fi

# Prints the minimum glibc version that the native code requires.
glibc_version() { required_glibc "$lib_dir"/etcd-agent "$lib_dir"/*.so; }

links_against() { grep -aqF "$1" "$lib_dir"/etcd-agent "$lib_dir"/*.so; }

# --- Debian ----------------------------------------------------------------------------------------

build_deb() {
    local staging=$work/deb architecture=amd64 script
    [ "$runtime" = native ] || architecture=all
    rm -rf "$staging" "$target/$package"_*.deb
    cp -al "$tree" "$staging"
    install -D -m 0644 "$sources/lintian/$package" "$staging/usr/share/lintian/overrides/$package"
    install -D -m 0644 "$sources/doc/copyright" "$staging/usr/share/doc/$package/copyright"
    print_deb_changelog | gzip -9n >"$staging/usr/share/doc/$package/changelog.gz"
    mkdir "$staging/DEBIAN"
    for script in postinst prerm postrm; do install -m 0755 "$sources/deb/$script" "$staging/DEBIAN"; done
    [ "$runtime" != native ] || install -m 0755 "$sources/native/preinst" "$staging/DEBIAN"
    [ "$runtime" = native ] || install -m 0644 "$sources/deb/triggers.jvm" "$staging/DEBIAN/triggers"
    (cd "$staging" && find etc -type f -printf '/%p\n' | sort) >"$staging/DEBIAN/conffiles"
    (cd "$staging" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$staging/DEBIAN/md5sums"
    sed -e "s/@VERSION@/$package_version/" -e "s/@SIZE@/$(installed_kib)/" -e "s/@LIBRARIES@/$(deb_libraries)/" \
        -e "s/@MAINTAINER@/$maintainer/" -e "s|@HOMEPAGE@|$homepage|" -e '/^Homepage: $/d' \
        "$sources/deb/control.$runtime" >"$staging/DEBIAN/control"
    find "$staging" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
    dpkg-deb --root-owner-group "-Z$deb_compression" --build "$staging" "$target/${package}_${version}_$architecture.deb" >/dev/null
    log "Built $target/${package}_${version}_$architecture.deb"
}

print_deb_changelog() {
    sed -e "s/@PACKAGE@/$package/" -e "s/@VERSION@/$package_version/" -e "s/@DATE@/$(date -R -d "@$SOURCE_DATE_EPOCH")/" \
        -e "s/@MAINTAINER@/$maintainer/" "$sources/deb/changelog"
}

# Prints the installed size in KiB. Unlike the output of du, it does not depend on the file system.
installed_kib() { find "$tree" -printf '%y %s\n' | awk '{ total += $1 == "f" ? int(($2 + 1023) / 1024) : 1 } END { print total }'; }

deb_libraries() {
    printf 'libc6 (>= %s)' "$(glibc_version)"
    ! links_against libz.so.1 || printf ', zlib1g'
    ! links_against libstdc++.so.6 || printf ', libstdc++6'
}

# --- RPM -------------------------------------------------------------------------------------------

build_rpm() {
    local architecture=x86_64 file
    [ "$runtime" = native ] || architecture=noarch
    file=$package-$version.$architecture.rpm
    rm -rf "$work/rpm" "$target/$package"-[0-9]*.rpm
    rpmbuild -bb --quiet --target "$architecture-linux" --define "_topdir $work/rpm" --define "_sourcedir $sources/rpm" \
        --define "_rpmdir $target" --define "_rpmfilename $file" --define "_binary_payload $rpm_compression" \
        --define "tree $tree" --define "runtime $runtime" --define "package_version $package_version" \
        --define "changelog_date $(date -d "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')" \
        --define "maintainer $maintainer" ${homepage:+--define "homepage $homepage"} \
        --define "libraries $(rpm_libraries)" "$sources/rpm/etcd-agent.spec"
    log "Built $target/$file"
}

rpm_libraries() {
    local library
    printf 'libc.so.6(GLIBC_%s)(64bit)' "$(glibc_version)"
    for library in libz.so.1 libstdc++.so.6; do
        ! links_against "$library" || printf ', %s()(64bit)' "$library"
    done
}

# ---------------------------------------------------------------------------------------------------

main() {
    local runtimes=() formats=() argument runtime format deb_compression=xz rpm_compression=w6.xzdio
    for argument; do
        case $argument in
            --help | -h) usage; exit 0 ;;
            --uncompressed) deb_compression=none rpm_compression=w0.gzdio ;;
            native | jvm) runtimes+=("$argument") ;;
            deb | rpm) formats+=("$argument") ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    [ "${#runtimes[@]}" -gt 0 ] || runtimes=(native jvm)
    [ "${#formats[@]}" -gt 0 ] || formats=(deb rpm)
    require mvn flock unzip
    [[ ${formats[*]} != *deb* ]] || require dpkg-deb
    [[ ${formats[*]} != *rpm* ]] || require rpmbuild
    build_image
    for runtime in "${runtimes[@]}"; do
        create_tree "$runtime"
        for format in "${formats[@]}"; do "build_$format"; done
    done
}

main "$@"
