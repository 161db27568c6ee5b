# shellcheck shell=bash
# Variants and helpers that the host benchmarks share. Sourced after lib.sh and statistics.sh.
# shellcheck disable=SC2154 # variables are set by lib.sh

variant_rollout() { ctl host1 rolling-restart -y --settle 0 --reason 'benchmark' >"$hosts_work/variant.out" 2>&1; }

variant_loop() {
    local name
    for name in "${cluster_hosts[@]}"; do
        # shellcheck disable=SC2016 # expanded on the test host
        on_host "$name" env ETCDCTL_API=3 sh -c 'systemctl stop etcd && systemctl start etcd || exit 1
            until etcdctl --endpoints "https://$1:2379" --cacert "$3/ca.pem" --cert "$3/member-$2.pem" --key "$3/member-$2-key.pem" \
                endpoint health; do :; done' sh "$(host_address "$name")" "$name" /etc/ssl/etcd/ssl >"$hosts_work/variant.out" 2>&1 || return 1
    done
}

seconds_since() { awk -v from="$1" -v now="$EPOCHREALTIME" 'BEGIN { printf "%.2f", now - from }'; }

# median_result VARIANT COLUMN: prints the median over all rounds.
median_result() { awk -v column="$2" '{ print $column }' "$hosts_work/results-$1" | median; }

# delete_old_data HOST: deletes the data and the snapshot that a recovery has kept, which would fill the host's disk.
delete_old_data() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'rm -rf "$1"/member.removed-*; find /var/lib/etcd-agent -name "*.db" -delete' sh "$(data_directory)"
}
