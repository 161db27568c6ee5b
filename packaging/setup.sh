# shellcheck shell=bash
# Finds the tools that the scripts here need, and as root on Debian and Ubuntu installs missing ones. The scripts source
# this file. It never installs etcd, because the package would start a service and enable it for the next boot. If the
# machine does not have the wanted version of etcd, the packages are downloaded and unpacked into a cache directory,
# which needs no root.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/etcd-agent

declare -A package_of=(
    [mvn]=maven [openssl]=openssl [curl]=curl [ps]=procps [flock]=util-linux [setsid]=util-linux
    [cc]="gcc libc6-dev" [ip]=iproute2 [debootstrap]=debootstrap [systemd-nspawn]=systemd-container
    [python3]=python3 [unzip]=unzip [strip]=binutils [jdk-25]=openjdk-25-jdk-headless
)

say() { printf '%s\n' "$*" >&2; }

die() {
    say "${0##*/}: $*"
    exit 1
}

# await SECONDS COMMAND…: repeats the command until it succeeds; fails when the time is over.
await() {
    local deadline=$((SECONDS + $1))
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.1
    done
}

have() { command -v "$1" >/dev/null 2>&1; }

is_debian_like() {
    have apt-get && grep -qE '^ID(_LIKE)?=.*(debian|ubuntu)' /etc/os-release 2>/dev/null
}

# Whether test hosts can be created here.
hosts_can_be_made() { [ "$(id -u)" = 0 ] && [ "$(. /etc/os-release && printf '%s' "$ID")" = debian ]; }

# --- Java ----------------------------------------------------------------------------------------

# Major version of the JDK in a directory, from its file "release"; nothing if it is no JDK.
jdk_major() {
    [ -x "$1/bin/javac" ] && [ -r "$1/release" ] || return 0
    sed -n 's/^JAVA_VERSION="\([0-9]*\).*/\1/p' "$1/release"
}

# Every JDK of 17 or newer as "MAJOR DIRECTORY", the one that the user chose first.
jdks() {
    local home javac major
    javac=$(command -v javac || true)
    for home in "${JAVA_HOME:-}" ${javac:+"$(readlink -f "$javac")"/../..} /usr/lib/jvm/*; do
        [ -d "$home" ] || continue
        home=$(readlink -f "$home")
        major=$(jdk_major "$home")
        if [ "${major:-0}" -ge 17 ]; then
            printf '%s %s\n' "$major" "$home"
        fi
    done | awk '!seen[$0]++'
}

# Sets JAVA_HOME to the first of these JDKs.
choose_jdk() {
    local first
    first=$(jdks | head -n 1)
    [ -n "$first" ] || return 1
    export JAVA_HOME=${first#* }
}

# Options that prevent the warnings of JDK 24 and newer about Netty and protobuf.
java_options() {
    if [ "$(jdk_major "$JAVA_HOME")" -ge 24 ]; then
        printf '%s\n' --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow
    fi
}

# --- What is missing -----------------------------------------------------------------------------

missing_packages() {
    local tool
    choose_jdk || jdk_package
    for tool in "$@"; do
        # "jdk-25" means a JDK of that version, wherever it is installed.
        have "$tool" || [ -n "$(jdks | sed -n "s/^${tool#jdk-} //p")" ] || printf '%s\n' "${package_of[$tool]}"
    done
}

# The package of the oldest supported JDK that apt has, because that is what users have.
jdk_package() {
    local version
    for version in 17 21 25; do
        if is_debian_like && apt-cache show "openjdk-$version-jdk-headless" >/dev/null 2>&1; then
            printf 'openjdk-%s-jdk-headless\n' "$version"
            return
        fi
    done
    printf 'openjdk-17-jdk-headless\n'
}

# require TOOL…: makes sure that there are a JDK and these tools. Installs what is missing, or says how to get it.
require() {
    local missing
    missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
    if [ -n "$missing" ] && is_debian_like && [ "$(id -u)" = 0 ]; then
        say "Installing what is missing: $missing"
        apt-get update -qq || say "apt-get update failed; trying with the lists at hand"
        missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
        # shellcheck disable=SC2086 # package names are words
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >&2 ||
            die "apt-get could not install: $missing"
        missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
    fi
    [ -z "$missing" ] || die "$(how_to_get "$missing")"
    choose_jdk
}

how_to_get() {
    printf 'missing: %s\n' "$1"
    if is_debian_like; then
        printf 'get it with: sudo apt-get install %s' "$1"
    elif have dnf; then
        printf 'get it with: sudo dnf install java-21-openjdk-devel maven openssl curl procps-ng util-linux python3'
    else
        printf '(names of Debian packages) get a JDK of 17 or newer, Maven 3.8.6 or newer and these tools, then run this again'
    fi
}

# --- etcd ----------------------------------------------------------------------------------------

# The version of the etcd in a directory; nothing if etcd or etcdctl is missing there.
etcd_version() {
    [ -x "$1/etcd" ] && [ -x "$1/etcdctl" ] || return 0
    "$1/etcd" --version 2>/dev/null | sed -n 's/^etcd Version: //p'
}

# etcd_directory MINOR: prints a directory with etcd and etcdctl of that version (3.4, 3.5). It is the machine's own, or
# one in the cache, which is filled if necessary.
etcd_directory() {
    local minor=$1 own directory
    own=$(dirname "$(command -v etcd || printf /usr/bin/etcd)")
    for directory in "$own" "$cache/etcd-$minor/usr/bin"; do
        case $(etcd_version "$directory") in
            "$minor".*)
                printf '%s\n' "$directory"
                return
                ;;
        esac
    done
    is_debian_like && alone fetch_etcd "$minor" >&2 && printf '%s\n' "$cache/etcd-$minor/usr/bin"
}

# Prints a directory with a supported etcd: the machine's own if possible, or else one in the cache.
any_etcd() {
    local own
    own=$(dirname "$(command -v etcd || printf /usr/bin/etcd)")
    case $(etcd_version "$own") in
        3.4.* | 3.5.*) printf '%s\n' "$own" ;;
        *) etcd_directory 3.5 || etcd_directory 3.4 ||
            die "no etcd 3.4 or 3.5 on this machine, and none could be fetched: unpack a release of etcd and name its directory with --etcd" ;;
    esac
}

# Distributions that have this version, best first.
suites_with_etcd() {
    case $(. /etc/os-release && printf '%s' "$ID")-$1 in
        debian-3.3) printf 'bullseye\n' ;;
        debian-3.4) printf 'bookworm\n' ;;
        debian-3.5) printf 'trixie\nsid\n' ;;
        ubuntu-3.4) printf 'noble\n' ;;
        ubuntu-3.5) printf 'questing\nplucky\nresolute\n' ;;
    esac
}

fetch_etcd() {
    local suite
    # Another process may have just done it.
    [ -z "$(etcd_version "$cache/etcd-$1/usr/bin")" ] || return 0
    for suite in $(suites_with_etcd "$1"); do
        say "Fetching etcd $1 from $suite"
        fetch_packages "etcd-$1" "$suite" "$1." etcd-server etcd-client && return
    done
    build_etcd "$1" || { say "etcd $1 could not be fetched"; return 1; }
}

# Builds a version that no distribution has from its source, if Go is installed. etcd is built as a dependency of an
# empty module, because its own module has replacements that "go install" refuses.
build_etcd() (
    # A fixed version, because the newest is not always complete in the module proxy.
    local minor=$1 version work
    case $minor in 3.6) version=v3.6.17 ;; 3.7) version=v3.7.4 ;; *) return 1 ;; esac
    have go || return 1
    say "Building etcd $minor from its source"
    work=$(mktemp -d "$cache/fetch.XXXXXX")
    trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
    mkdir -p "$work/module" "$work/usr/bin"
    cd "$work/module" || return 1
    export GOFLAGS=-mod=mod CGO_ENABLED=0
    {
        go mod init made/for/this &&
            go get "go.etcd.io/etcd/server/v3@$version" "go.etcd.io/etcd/etcdctl/v3@$version" \
                "go.etcd.io/etcd/etcdutl/v3@$version" &&
            go build -trimpath -ldflags='-s -w' -o "$work/usr/bin/etcd" go.etcd.io/etcd/server/v3 &&
            go build -trimpath -ldflags='-s -w' -o "$work/usr/bin/etcdctl" go.etcd.io/etcd/etcdctl/v3 &&
            go build -trimpath -ldflags='-s -w' -o "$work/usr/bin/etcdutl" go.etcd.io/etcd/etcdutl/v3
    } >"$work/log" 2>&1 || { tail -n 10 "$work/log" >&2; return 1; }
    [ -n "$(etcd_version "$work/usr/bin")" ] || return 1
    mkdir -p "$cache/etcd-$minor"
    rm -rf "$cache/etcd-$minor/usr" && mv "$work/usr" "$cache/etcd-$minor/usr"
)

# --- promtool ------------------------------------------------------------------------------------

# Prints a directory with promtool: the machine's own, or one in the cache, which is filled if necessary. Like etcd, it
# is not installed, because Debian's package prometheus would start a service.
promtool_directory() {
    if have promtool; then
        dirname "$(command -v promtool)"
    else
        is_debian_like && alone fetch_promtool >&2 && printf '%s\n' "$cache/prometheus/usr/bin"
    fi
}

fetch_promtool() {
    [ ! -x "$cache/prometheus/usr/bin/promtool" ] || return 0
    say "Fetching promtool"
    fetch_packages prometheus "$(. /etc/os-release && printf '%s' "$VERSION_CODENAME")" '' prometheus ||
        { say "promtool could not be fetched"; return 1; }
}

# --- The cache -----------------------------------------------------------------------------------

# alone COMMAND…: runs the command while no other process fills the cache.
alone() {
    mkdir -p "$cache"
    (flock 9 && "$@") 9>"$cache/lock"
}

# fetch_packages NAME SUITE VERSION PACKAGE…: unpacks the packages of that distribution whose version begins with
# VERSION into the directory NAME of the cache. They are unpacked elsewhere first, so a directory in the cache is always
# complete.
fetch_packages() (
    local name=$1 suite=$2 version=$3 work package
    shift 3
    work=$(mktemp -d "$cache/fetch.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    private_sources "$suite" >"$work/sources.list" || return 1
    mkdir -p "$work/lists/partial" "$work/archives/partial"
    private_apt "$work" apt-get update -qq || return 1
    version=$(private_apt "$work" apt-cache madison "$1" |
        awk -F' *[|] *' -v begins="$version" 'substr($2, 1, length(begins)) == begins { print $2; exit }')
    [ -n "$version" ] || return 1
    (cd "$work" && private_apt "$work" apt-get download -qq "${@/%/=$version}") || return 1
    for package in "$work"/*.deb; do
        dpkg-deb -x "$package" "$work/unpacked" || return 1
    done
    rm -rf "${cache:?}/$name" && mv "$work/unpacked" "$cache/$name"
)

# private_apt DIRECTORY COMMAND…: runs apt with sources and lists of its own, and does not change those of the machine.
private_apt() {
    local work=$1 tool=$2
    shift 2
    "$tool" -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts=/dev/null \
        -o Dir::Etc::preferencesparts=/dev/null -o Dir::State::lists="$work/lists" -o Dir::Cache="$work" \
        -o APT::Update::Post-Invoke::=true -o APT::Sandbox::User="$(id -un)" "$@"
}

# The machine's own mirror, but with another suite. apt itself is asked for the mirror, because its sources can have two
# formats.
private_sources() {
    local mirror keyring components=main
    # shellcheck disable=SC2016 # for apt to fill in
    mirror=$(apt-get indextargets --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' 'Created-By: Packages' |
        awk '$2 == "main" && $1 !~ /[-\/]/ { print $3; exit }')
    [ -n "$mirror" ] || return 1
    keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    if [ "$(. /etc/os-release && printf '%s' "$ID")" = ubuntu ]; then
        keyring=/usr/share/keyrings/ubuntu-archive-keyring.gpg
        components='main universe'
    fi
    if [ -r "$keyring" ]; then
        printf 'deb [signed-by=%s] %s %s %s\n' "$keyring" "$mirror" "$1" "$components"
    else
        printf 'deb %s %s %s\n' "$mirror" "$1" "$components"
    fi
}

# --- The image -----------------------------------------------------------------------------------

# Builds the image, unless it is newer than all its sources. Only one build runs at a time.
build_image() {
    mkdir -p "$cache"
    (
        flock 9
        image_is_current || build package
    ) 9>"$cache/build.lock"
}

image_is_current() {
    local stamp=$root/packaging/target/built
    [ -x "$root/packaging/target/image/bin/etcd-agent" ] && [ -e "$stamp" ] &&
        [ -z "$(find "$root" \( -name target -o -name .git \) -prune -o \
            \( -name pom.xml -o -path '*/src/main/*' -o -path '*/src/image/*' -o -path '*/daemon/src/test/*' \) -newer "$stamp" -print -quit)" ]
}

# build ARGUMENT…: runs Maven with these arguments, but no tests.
build() {
    say "Building etcd-agent, which takes some minutes"
    (cd "$root" && mvn -B -q -T 2 -Dstyle.color=never -DskipTests -Dspotless.check.skip "$@") >&2 || die "the build failed"
    touch "$root/packaging/target/built"
}
