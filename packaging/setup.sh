# shellcheck shell=bash
# Shared by all scripts. Locates the required tools, and installs missing ones when run as root on Debian or Ubuntu.
# etcd is never installed, because its package starts and enables a service. Its packages are unpacked into a cache
# directory instead, which does not require root.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/etcd-agent

declare -A tool_packages=(
    [mvn]=maven [openssl]=openssl [curl]=curl [ps]=procps [flock]=util-linux [setsid]=util-linux
    [cc]="gcc libc6-dev" [ip]=iproute2 [debootstrap]=debootstrap [systemd-nspawn]=systemd-container
    [python3]=python3 [shellcheck]=shellcheck [unzip]=unzip [strip]=binutils [rsync]=rsync [jdk-25]=openjdk-25-jdk-headless
    [python3-venv]=python3-venv [dpkg-deb]=dpkg [rpmbuild]=rpm [lintian]=lintian [rpmlint]=rpmlint [git]=git [make]=make
    [setpriv]=util-linux [nft]=nftables [strace]=strace [mkfs.ext4]=e2fsprogs
    [ssh]=openssh-client [qemu-system-x86_64]=qemu-system-x86 [qemu-system-aarch64]=qemu-system-arm [patchelf]=patchelf
    [cloud-localds]=cloud-image-utils [zlib]=zlib1g-dev
)

log() { printf '%s\n' "$*" >&2; }

die() {
    log "${0##*/}: $*"
    exit 1
}

# await SECONDS COMMAND…: retries the command until it succeeds or the timeout expires.
await() {
    local deadline=$((SECONDS + $1))
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.1
    done
}

has_command() { command -v "$1" >/dev/null 2>&1; }

# Like has_command, but also knows the tools that have no command.
has_tool() {
    case $1 in
        python3-venv) python3 -c 'import ensurepip' 2>/dev/null ;;
        # The compiler prints the bare name of a library that it cannot find.
        zlib) [[ $(cc -print-file-name=libz.so 2>/dev/null) = /* ]] ;;
        *) has_command "$1" ;;
    esac
}

is_debian_like() {
    has_command apt-get && grep -qE '^ID(_LIKE)?=.*(debian|ubuntu)' /etc/os-release 2>/dev/null
}

# Succeeds if this machine can run the test hosts (systemd-nspawn containers), and otherwise logs what is missing. Each
# privilege is tried, because root in an ordinary container lacks most of them.
can_create_hosts() {
    # shellcheck disable=SC2016 # expanded by the inner shell
    hosts_need Debian grep -qx ID=debian /etc/os-release &&
        hosts_need root test "$(id -u)" = 0 &&
        hosts_need 'the privilege to mount (CAP_SYS_ADMIN)' unshare --mount mount -t tmpfs probe /tmp &&
        hosts_need 'the privilege to create devices (CAP_MKNOD)' unshare --mount sh -c 'mount -t tmpfs probe /tmp && mknod /tmp/null c 1 3' &&
        require ip &&
        hosts_need 'the privilege to create networks (CAP_NET_ADMIN)' unshare --net ip link add probe type bridge &&
        hosts_need 'a writable cgroup v2 hierarchy' sh -c 'mkdir "$1" && rmdir "$1"' sh "$(cgroup_root)/ea-probe-$BASHPID"
}

# hosts_need DESCRIPTION COMMAND…: if the command fails, logs its error and then the description.
hosts_need() { "${@:2}" || { log "test hosts need $1" && return 1; }; }

# Prints the cgroup v2 mount point, for the unified or the hybrid hierarchy.
cgroup_root() {
    if [ -e /sys/fs/cgroup/cgroup.procs ]; then printf '/sys/fs/cgroup\n'; else printf '/sys/fs/cgroup/unified\n'; fi
}

# pom_value ELEMENT: prints the content of the first such element in the top-level pom.xml.
pom_value() { sed -n "/<$1>/ { s|.*<$1>\(.*\)</$1>.*|\1|p; q }" "$root/pom.xml"; }

# Prints the URL of the repository whose workflow is running, or nothing outside a workflow.
repository_url() { [ -z "${GITHUB_REPOSITORY:-}" ] || printf '%s\n' "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"; }

# --- Java ----------------------------------------------------------------------------------------

# Prints the major version of the JDK in a directory, or nothing if it is not a JDK.
jdk_major() {
    [ -x "$1/bin/javac" ] && [ -r "$1/release" ] || return 0
    sed -n 's/^JAVA_VERSION="\([0-9]*\).*/\1/p' "$1/release"
}

# Prints "MAJOR DIRECTORY" for every JDK 17 or later, starting with the user's default.
list_jdks() {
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

# Sets JAVA_HOME to the preferred JDK.
choose_jdk() {
    local preferred
    preferred=$(list_jdks | head -n 1)
    [ -n "$preferred" ] || return 1
    export JAVA_HOME=${preferred#* }
}

latest_jdk() { list_jdks | sort -rn -k 1,1 | sed -n '1s/^[0-9]* //p'; }

# Prints the JDK 25 with the latest update, for the native binary, or nothing if there is none.
native_jdk() {
    local home
    list_jdks | sed -n 's/^25 //p' | while read -r home; do
        printf '%s %s\n' "$(sed -n 's/^JAVA_VERSION="\(.*\)"/\1/p' "$home/release")" "$home"
    done | sort -rVs -k 1,1 | sed -n '1s/^[^ ]* //p'
}

# required_glibc FILE…: prints the oldest version of glibc with which these binaries work.
required_glibc() { grep -aoh 'GLIBC_2[.][0-9]*' "$@" | sort -Vu | tail -n 1 | cut -d _ -f 2; }

# Prints the runtime of the package to test: "native" if this machine can build the native binary, or else "jvm".
package_runtime() {
    if [ "$(uname -m)" = x86_64 ] && [[ $'\n'$(list_jdks) = *$'\n25 '* ]]; then echo native; else echo jvm; fi
}

# Prints the options that suppress the Netty and protobuf warnings on JDK 24 and later.
java_options() {
    if [ "$(jdk_major "$JAVA_HOME")" -ge 24 ]; then
        printf '%s\n' --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow
    fi
}

# simulation_options JDK: prints the options that run the simulation on virtual threads, which is several times faster.
# Prints nothing before JDK 24, where a virtual thread that holds a monitor pins its carrier thread.
simulation_options() {
    [ "$(jdk_major "$1")" -lt 24 ] || printf '%s\n' -Dsimulation.virtualThreads=true --add-opens=java.base/java.lang=ALL-UNNAMED \
        --sun-misc-unsafe-memory-access=allow -Djdk.virtualThreadScheduler.parallelism=1 \
        -Djdk.virtualThreadScheduler.maxPoolSize=1 -Djdk.trackAllThreads=false
}

# --- Missing tools -------------------------------------------------------------------------------

missing_packages() {
    local tool
    choose_jdk || jdk_package
    for tool in "$@"; do
        # "jdk-25" means a JDK of that version, wherever it is installed.
        has_tool "$tool" || [ -n "$(list_jdks | sed -n "s/^${tool#jdk-} //p")" ] || printf '%s\n' "${tool_packages[$tool]}"
    done
}

# Prints the apt package of the oldest supported JDK, which is the most widely used.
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

# require TOOL…: ensures that a JDK and the tools are available. Installs missing ones, or prints how to install them.
require() {
    local missing
    missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
    if [ -n "$missing" ] && is_debian_like && [ "$(id -u)" = 0 ]; then
        log "Installing missing packages: $missing"
        apt-get update -qq || log "apt-get update failed; using the existing package lists"
        missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
        # shellcheck disable=SC2086 # split into package names
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null ||
            die "apt-get could not install: $missing"
        missing=$(missing_packages "$@" | sort -u | tr '\n' ' ')
    fi
    [ -z "$missing" ] || die "$(install_hint "$missing")"
    choose_jdk
}

install_hint() {
    printf 'missing: %s\n' "$1"
    if is_debian_like; then
        printf 'install with: sudo apt-get install %s' "$1"
    elif has_command dnf; then
        printf 'install with: sudo dnf install java-21-openjdk-devel maven make openssl curl procps-ng util-linux python3 dpkg rpm-build'
    else
        printf 'Install JDK 17 or later, Maven 3.8.6 or later and the equivalents of these Debian packages, then retry.'
    fi
}

# --- etcd ----------------------------------------------------------------------------------------

# Prints the version of etcd in a directory, or nothing if etcd or etcdctl is missing.
etcd_version() {
    [ -x "$1/etcd" ] && [ -x "$1/etcdctl" ] || return 0
    "$1/etcd" --version 2>/dev/null | sed -n 's/^etcd Version: //p'
}

# etcd_directory MINOR: prints a directory with etcd and etcdctl of that version (3.4, 3.5, 3.5.37). Prefers the
# installed version, and otherwise fetches it into the cache.
etcd_directory() {
    local minor=$1 installed directory
    installed=$(dirname "$(command -v etcd || printf /usr/bin/etcd)")
    for directory in "$installed" "$cache/etcd-$minor/usr/bin"; do
        case $(etcd_version "$directory") in
            "$minor" | "$minor".*)
                printf '%s\n' "$directory"
                return
                ;;
        esac
    done
    is_debian_like && with_cache_lock fetch_etcd "$minor" >&2 && printf '%s\n' "$cache/etcd-$minor/usr/bin"
}

# Prints a directory with a supported etcd, preferring the installed one.
find_etcd() {
    local installed
    installed=$(dirname "$(command -v etcd || printf /usr/bin/etcd)")
    case $(etcd_version "$installed") in
        3.4.* | 3.5.*) printf '%s\n' "$installed" ;;
        *) etcd_directory 3.5 || etcd_directory 3.4 ||
            die "etcd 3.4 or 3.5 is not installed and could not be fetched: unpack an etcd release and pass its directory with --etcd" ;;
    esac
}

# Prints the distribution releases that package this etcd version, in order of preference.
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
    # Another process may have fetched it while this one waited for the lock.
    [ -z "$(etcd_version "$cache/etcd-$1/usr/bin")" ] || return 0
    for suite in $(suites_with_etcd "$1"); do
        log "Fetching etcd $1 from $suite"
        fetch_packages "etcd-$1" "$suite" "$1." etcd-server etcd-client && return
    done
    build_etcd "$1" || { log "etcd $1 could not be fetched"; return 1; }
}

# Builds a version that is not available as a package. Requires Go. etcd is built as a dependency of an empty module,
# because "go install" rejects the replace directives in its go.mod.
build_etcd() (
    # Pinned, because the latest release is not always fully available from the module proxy.
    local minor=$1 version work
    case $minor in 3.5.37) version=v3.5.37 ;; 3.6) version=v3.6.17 ;; 3.7) version=v3.7.4 ;; *) return 1 ;; esac
    has_command go || return 1
    log "Building etcd $minor from source"
    work=$(mktemp -d "$cache/fetch.XXXXXX")
    trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
    mkdir -p "$work/module" "$work/usr/bin"
    cd "$work/module" || return 1
    export GOFLAGS=-mod=mod CGO_ENABLED=0
    {
        go mod init etcd-build &&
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

# Prints a directory with promtool, fetching it into the cache if necessary. Like etcd, it is not installed, because
# Debian's prometheus package starts a service.
promtool_directory() {
    if has_command promtool; then
        dirname "$(command -v promtool)"
    else
        is_debian_like && with_cache_lock fetch_promtool >&2 && printf '%s\n' "$cache/prometheus/usr/bin"
    fi
}

fetch_promtool() {
    [ ! -x "$cache/prometheus/usr/bin/promtool" ] || return 0
    log "Fetching promtool"
    fetch_packages prometheus "$(. /etc/os-release && printf '%s' "$VERSION_CODENAME")" '' prometheus ||
        { log "promtool could not be fetched"; return 1; }
}

# --- PyPI ----------------------------------------------------------------------------------------

generator_directory() { pypi_directory openapi-python-client 0.29.1; }
ruff_directory() { pypi_directory ruff 0.17.9; }
mypy_directory() { pypi_directory mypy 2.5.0; }

# pypi_directory NAME VERSION: prints a directory with the program, installing it into the cache if necessary.
pypi_directory() {
    local venv=$cache/$1-$2
    with_cache_lock fetch_from_pypi "$venv" "$1==$2" >&2 && printf '%s\n' "$venv/bin"
}

# A virtual environment cannot be renamed into place, so a file marks it as complete.
fetch_from_pypi() {
    [ ! -e "$1/complete" ] || return 0
    log "Fetching $2"
    if python3 -m venv --clear "$1" && "$1/bin/pip" install --quiet "$2"; then
        touch "$1/complete"
    else
        log "$2 could not be fetched"
        return 1
    fi
}

# --- conda-forge ---------------------------------------------------------------------------------

kubernetes_version=1.34.3
rclone_version=1.73.3

# Prints a directory with kubeadm, kubelet and kube-apiserver. Debian packages none of them.
kubernetes_directory() { conda_directory "kubernetes-$kubernetes_version" "kubernetes-server=$kubernetes_version"; }

kubectl_directory() { conda_directory "kubectl-$kubernetes_version" "kubernetes-client=$kubernetes_version"; }

# Prints a directory with rclone, which is also the tests' S3 server. Debian 12's version is too old for that.
rclone_directory() { conda_directory "rclone-$rclone_version" "rclone=$rclone_version"; }

# Prints a directory with the oldest glibc that the native binary supports.
oldest_glibc_directory() {
    local programs
    programs=$(conda_directory glibc-2.34 sysroot_linux-64=2.34) && printf '%s\n' "${programs%/bin}/x86_64-conda-linux-gnu/sysroot/lib64"
}

# conda_directory NAME PACKAGE: prints a directory with the package's programs, fetching it into the cache if necessary.
conda_directory() {
    local prefix=$cache/$1
    { [ -e "$prefix/complete" ] || with_cache_lock fetch_conda_package "$prefix" "$2" >&2; } && printf '%s\n' "$prefix/bin"
}

# A conda environment cannot be renamed into place, so a file marks it as complete.
fetch_conda_package() {
    [ ! -e "$1/complete" ] || return 0
    has_command micromamba || { log "micromamba is missing: install it, so that $2 can be fetched from conda-forge"; return 1; }
    log "Fetching $2"
    rm -rf "$1"
    if micromamba create -q -y -p "$1" -c conda-forge "$2"; then
        touch "$1/complete"
    else
        log "$2 could not be fetched"
        return 1
    fi
}

# --- Cache ---------------------------------------------------------------------------------------

# with_cache_lock COMMAND…: runs the command while holding the cache lock.
with_cache_lock() {
    mkdir -p "$cache"
    (flock 9 && "$@") 9>"$cache/lock"
}

# Waits until no other test run or simulation of this user is active, and keeps them out until file descriptor 7 is
# closed. Real clusters miss their deadlines on a machine that is busy.
lock_machine() {
    mkdir -p "$cache" && exec 7>"$cache/machine.lock" || exit 1
    flock --nonblock 7 || { log "Waiting for another test run or simulation to finish" && flock 7; } || exit 1
}

# fetch_packages NAME SUITE VERSION PACKAGE…: unpacks the packages whose version starts with VERSION into the cache
# directory NAME. The directory is renamed into place, so it is always complete.
fetch_packages() (
    local name=$1 suite=$2 version=$3 work package
    shift 3
    work=$(mktemp -d "$cache/fetch.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    private_sources "$suite" >"$work/sources.list" || return 1
    mkdir -p "$work/lists/partial" "$work/archives/partial"
    private_apt "$work" apt-get update -qq || return 1
    version=$(private_apt "$work" apt-cache madison "$1" |
        awk -F' *[|] *' -v prefix="$version" 'substr($2, 1, length(prefix)) == prefix { print $2; exit }')
    [ -n "$version" ] || return 1
    (cd "$work" && private_apt "$work" apt-get download -qq "${@/%/=$version}") || return 1
    for package in "$work"/*.deb; do
        dpkg-deb -x "$package" "$work/unpacked" || return 1
    done
    rm -rf "${cache:?}/$name" && mv "$work/unpacked" "$cache/$name"
)

# private_apt DIRECTORY COMMAND…: runs apt with private sources and lists, leaving the system configuration unchanged.
private_apt() {
    local work=$1 tool=$2
    shift 2
    "$tool" -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts=/dev/null \
        -o Dir::Etc::preferencesparts=/dev/null -o Dir::State::lists="$work/lists" -o Dir::Cache="$work" \
        -o APT::Update::Post-Invoke::=true -o APT::Sandbox::User="$(id -un)" "$@"
}

# private_sources SUITE: prints a sources.list entry for the suite on the system's mirror. Queries apt for the mirror, to
# avoid parsing both the one-line and the deb822 format.
private_sources() {
    local mirror keyring components=main
    # shellcheck disable=SC2016 # expanded by apt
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

# --- JVM image -----------------------------------------------------------------------------------

# Builds the image without compiling any test, unless it is newer than all its sources. Only one build runs at a time.
build_image() {
    mkdir -p "$cache"
    (
        flock 9
        image_is_current || build package -Dmaven.test.skip
    ) 9>"$cache/build.lock"
}

image_is_current() {
    local stamp=$root/packaging/target/built
    [ -x "$root/packaging/target/image/bin/etcd-agent" ] && [ -e "$stamp" ] &&
        [ -z "$(find "$root" \( -name target -o -name .git \) -prune -o \
            \( -name pom.xml -o -path '*/src/main/*' -o -path '*/src/image/*' \) -newer "$stamp" -print -quit)" ]
}

# build ARGUMENT…: runs Maven with these arguments, without running the tests.
build() {
    log "Building etcd-agent, which takes about a minute"
    # Maven only adds to these directories, so the jars of another version would stay on the class path.
    rm -rf "$root"/packaging/target/{built,image}
    (set -o pipefail && maven -T 1C -DskipTests "$@" | print_build_progress) || die "the build failed"
    touch "$root/packaging/target/built"
}

# Without jansi.noreset, Maven 3.8 prints escape sequences even in batch mode. Resumable downloads use a fixed temporary
# file, which concurrent builds would share.
maven() (
    cd "$root" && MAVEN_OPTS="${MAVEN_OPTS:-} -Djansi.noreset=true" \
        mvn -B -Dstyle.color=never -Daether.connector.resumeDownloads=false "$@"
)

# Reduces Maven's output to its problems and the steps that take time.
print_build_progress() {
    local line downloads=0
    while IFS= read -r line; do
        case $line in
            '[INFO] Downloaded from '*) [ $((++downloads % 100)) != 0 ] || log "  downloaded $downloads files" ;;
            '[INFO] Compiling '*) line=${line#*Compiling } && log "  compiling ${line%% with *}" ;;
            '[INFO]'*) ;;
            *) log "$line" ;;
        esac
    done
}
