# shellcheck shell=bash
# Creates the file tree that the .deb and the .rpm share. Sourced by package.sh.
# shellcheck disable=SC2034,SC2154 # variables are shared with package.sh

units=$root/systemd/src/main/units

# These files are all installed in one directory.
documents=(README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md SECURITY.md)
mapfile -t -O "${#documents[@]}" documents < <(cd "$root" && find packaging/docs -name '*.md' | sort)

# create_tree native|jvm: creates the tree for that runtime, and sets $package, $tree and $lib_dir.
create_tree() {
    package=etcd-agent
    [ "$1" = native ] || package=etcd-agent-jvm
    tree=$work/$1
    # SELinux labels this directory bin_t. A service started from /usr/lib would stay in systemd's own domain.
    lib_dir=$tree/usr/libexec/etcd-agent
    rm -rf "$tree"
    mkdir -p "$tree/usr/libexec"
    "install_$1_program"
    install_commands
    install_units
    install_docs
    install_monitoring
    install_generated_files
    find "$tree" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
    find "$tree" -type d -exec chmod 0755 {} +
}

# --- Program -------------------------------------------------------------------------------------

# The binary loads its shared libraries from its own directory.
install_native_program() {
    bash "$sources/native/build.sh" "$target/image/lib" "$lib_dir"
    chmod 0755 "$lib_dir" "$lib_dir/etcd-agent"
    chmod 0644 "$lib_dir"/*.so
    strip --strip-unneeded "$lib_dir"/*.so
}

# A launcher script replaces the binary. Netty's libraries for all architectures are installed in the same directory.
install_jvm_program() {
    local jar
    install_file 0755 "$sources/jvm/etcd-agent" /usr/libexec/etcd-agent/etcd-agent
    ln -s etcd-agent "$lib_dir/etcd-agent-dump-classes"
    install_file 0644 "$sources/jvm/05-jvm.conf" /usr/lib/systemd/system/etcd-agent.service.d/05-jvm.conf
    for jar in "$target"/image/lib/*.jar; do
        case $jar in
            */netty-transport-native-epoll-*) unzip -q -j "$jar" 'META-INF/native/*.so' -d "$lib_dir" ;;
            *) install_file 0644 "$jar" "/usr/share/etcd-agent/lib/${jar##*/}" ;;
        esac
    done
    chmod 0644 "$lib_dir"/*.so
}

# The agent and etcd-agentctl are symlinks to one program.
install_commands() {
    mkdir -p "$tree/usr/bin" "$tree/usr/sbin"
    ln -s ../libexec/etcd-agent/etcd-agent "$tree/usr/bin/etcd-agentctl"
    ln -s ../libexec/etcd-agent/etcd-agent "$tree/usr/sbin/etcd-agent"
    install_file 0755 "$root/packaging/src/image/bin/etcd-health.sh" /usr/bin/etcd-health.sh
}

# --- Units, configuration and documentation ------------------------------------------------------

# install_file MODE FILE PATH
install_file() {
    [ -e "$2" ] || die "$2 is missing"
    install -D -m "$1" "$2" "$tree$3"
}

install_units() {
    local unit
    for unit in etcd-agent.service etcd-agent-rescue.service etcd-agent-rescue.timer \
        etcd-agent-backup@.service etcd-agent-backup@rehearsal.service etcd-agent-guard.service etcd-agent-guard.target \
        etcd-agent-helper.socket etcd-agent-helper@.service etcd-agent-defragment.service etcd-agent-defragment.timer; do
        install_file 0644 "$units/$unit" "/usr/lib/systemd/system/$unit"
    done
    install_file 0644 "$units/etcd-agent.sysusers" /usr/lib/sysusers.d/etcd-agent.conf
    install_file 0644 "$units/etcd-agent.tmpfiles" /usr/lib/tmpfiles.d/etcd-agent.conf
    install_file 0644 "$units/etcd-agent.preset" /usr/lib/systemd/system-preset/90-etcd-agent.preset
    install_file 0755 "$units/etcd-agent-adapt" /usr/libexec/etcd-agent/etcd-agent-adapt
    install_file 0755 "$units/etcd-agent-guard" /usr/libexec/etcd-agent/etcd-agent-guard
    install_file 0755 "$units/etcd-agent-helper" /usr/libexec/etcd-agent/etcd-agent-helper
    install_file 0755 "$units/etcd-agent-check-hook" /usr/libexec/etcd-agent/etcd-agent-check-hook
    install_file 0644 "$sources/default/etcd-agent" /etc/default/etcd-agent
    install_file 0644 "$sources/backup.d/README" /etc/etcd-agent/backup.d/README
    install_file 0755 "$sources/backup.d/rehearsal" /etc/etcd-agent/backup.d/rehearsal
}

install_docs() {
    local document
    mkdir -p "$tree/usr/share/doc/etcd-agent"
    for document in "${documents[@]}"; do
        print_document "$document" >"$tree/usr/share/doc/etcd-agent/$(installed_name "$document")"
    done
    install_file 0755 "$sources/examples/install-etcd-archive" /usr/share/doc/etcd-agent/examples/install-etcd-archive
    install_file 0644 "$sources/backup.d/rclone" /usr/share/doc/etcd-agent/examples/rclone
    install_file 0755 "$sources/examples/roll-two-clusters.py" /usr/share/doc/etcd-agent/examples/roll-two-clusters.py
    install_file 0644 "$sources/examples/RestartIfHealthy.java" /usr/share/doc/etcd-agent/examples/RestartIfHealthy.java
    install_file 0644 "$sources/examples/RollingRestart.java" /usr/share/doc/etcd-agent/examples/RollingRestart.java
}

# installed_name FILE: the index of the guides cannot keep its name, which is that of the project's README.
installed_name() { if [ "$1" = packaging/docs/README.md ]; then echo guides.md; else echo "${1##*/}"; fi; }

# print_document FILE: prints a Markdown file with links that work in the package. An image, or a link to a file
# that is not installed, is replaced with its text. Fails if a link is broken in the source tree.
print_document() {
    local text link label destination file anchor
    text=$(cat "$root/$1")
    while read -r link; do
        label=${link%%](*}
        label=${label#*[}
        destination=${link#*](}
        destination=${destination%)}
        file=${destination%%#*}
        anchor=${destination#"$file"}
        [[ -n $file && $file != *:* ]] || continue
        file=$(realpath -e --relative-to="$root" "$root/$(dirname "$1")/$file") || die "$1 has a broken link: $link"
        if [[ " ${documents[*]} " = *" $file "* ]]; then
            text=${text//"$link"/"[$label]($(installed_name "$file")$anchor)"}
        else
            text=${text//"$link"/"$label"}
        fi
    done < <(grep -o '!\?\[[^][]*\]([^()]*)' "$root/$1")
    printf '%s\n' "$text"
}

# Files for the Prometheus and Grafana servers.
install_monitoring() {
    local file
    for file in etcd-agent.rules.yml etcd-agent.dashboard.json prometheus.yml; do
        install_file 0644 "$sources/prometheus/$file" "/usr/share/etcd-agent/prometheus/$file"
    done
}

# Generating these files starts the program once per command, which is slow on the JVM. They do not depend on the
# runtime, so a second tree gets a copy.
install_generated_files() {
    if [ -n "${first_tree:-}" ]; then
        cp -a "$first_tree"/usr/share/{man,bash-completion} "$tree/usr/share"
    else
        install_man_pages
        install_completion
        first_tree=$tree
    fi
}

install_completion() {
    local file=$tree/usr/share/bash-completion/completions/etcd-agentctl
    mkdir -p "${file%/*}"
    "$tree/usr/bin/etcd-agentctl" completion | sed 1d >"$file"
}

# Most of the man pages' content is generated from the program, so that it cannot go out of date.
install_man_pages() {
    print_commands | install_man_page etcd-agentctl.1
    print_settings | install_man_page etcd-agent.8
    print_metrics | install_man_page etcd-agent-metrics.7
    zgrep -q '^[.]Ss rollout watch' "$tree/usr/share/man/man1/etcd-agentctl.1.gz" || die "etcd-agentctl(1) is missing commands"
    ln -s etcd-agentctl.1.gz "$tree/usr/share/man/man1/etcd-health.sh.1.gz"
}

# install_man_page PAGE: replaces each @HELP@ line in the page with the next paragraph of standard input.
install_man_page() {
    local directory=$tree/usr/share/man/man${1##*.}
    mkdir -p "$directory"
    awk '/@HELP@/ {
            if ((getline <"-") <= 0) exit 1
            do print; while ((getline <"-") > 0 && $0 != "")
            next
        }
        { print }
        END { if ((getline <"-") > 0) exit 1 }' "$sources/man/$1" | gzip -9n >"$directory/$1.gz" ||
        die "$1 must have one @HELP@ line for each section of the help output"
}

# print_commands [COMMAND…]: prints the help of an etcd-agentctl command and, recursively, of its subcommands.
print_commands() {
    local help name
    help=$("$tree/usr/bin/etcd-agentctl" help --all "$@")
    escape_mdoc <<<"$help" | awk -f "$sources/build/help.awk"
    while read -r name; do
        print_commands "$@" "$name"
    done < <(sed -n 's/^  \([a-z][a-z-]*\)  .*/\1/p' <<<"$help")
}

# In the agent's help, each setting has three lines: name, description and default.
print_settings() {
    "$tree/usr/sbin/etcd-agent" --help | escape_mdoc |
        sed -n '/^  [^ ]*ETCD_AGENT_/ { s/^  /.It Ev /p; n; s/^ *//p; n; /Default: none$/d; s/^ */.br\n/p }'
}

# Extracts the metrics table from Metric.java. Groups are separated by empty lines.
print_metrics() {
    sed -n '/ ALL = parse("""/,/""")/ { //!p }' "$root/agent/daemon/src/main/java/io/etcdagent/daemon/api/metrics/Metric.java" |
        sed -E -e 's/^ *(gauge|counter|histogram) (\w+)$/.It Ic \2\n.Em \1\n.br/' \
            -e 's/^ *(gauge|counter|histogram) (\w+)\{(.*)\}$/.It Ic \2 Pq \3\n.Em \1\n.br/' -e 's/^ *//'
}

# Escapes text for mdoc(7). Disables hyphenation of options and settings, and keeps ASCII dashes and quotes, so that
# commands can be copied.
escape_mdoc() {
    sed -e 's/\\/\\e/g' -e 's/[^ ]*[-_][^ ]*/\\%&/g' -e 's/-/\\-/g' -e "s/'/\\\\(aq/g" -e 's/\(^\| \)[.]/\1\\\&./g'
}
