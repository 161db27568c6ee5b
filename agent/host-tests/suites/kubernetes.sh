# shellcheck shell=bash
# Host scenarios with a real kube-apiserver on an etcd that systemd runs.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_apiserver_follows_restore() {
    local backup pid
    assert create_operator
    assert start_apiserver
    assert await 120 kube_request GET /readyz >/dev/null
    assert await 30 create_config_map kept
    assert create_config_map deleted
    assert take_old_backup
    assert kube_request DELETE "$config_maps/deleted" >/dev/null
    assert create_config_map newer
    pid=$(main_pid host1 kube-apiserver)
    run_in_background kube_request GET "$config_maps?watch=true&resourceVersion=$(list_config_maps resourceVersion)"

    assert restore_completes "$backup"
    # An informer lists again when its watch ends. One that stayed open would never learn that "newer" is gone.
    wait_for_background
    assert [ "$exit_status" = 0 ]
    assert await 60 has_config_maps 'deleted kept'
    run_in_background kube_request GET "$config_maps?watch=true&timeoutSeconds=5&resourceVersion=$(list_config_maps resourceVersion)"
    assert create_config_map afterward
    wait_for_background
    assert output_contains '"name":"afterward"'
    assert [ "$(main_pid host1 kube-apiserver)" = "$pid" ]

    assert run_runbook 'With Kubernetes'
    assert await 120 has_config_maps 'afterward deleted kept'
    assert on_host host1 systemctl stop kube-apiserver
}

# One client writes through the API server, and another watches, while each stop closes the API server's connections.
scenario_apiserver_outlasts_restarts() {
    local watcher writer created
    expected_down=("${cluster_hosts[@]}")
    assert start_apiserver
    assert await 120 kube_request GET /readyz >/dev/null
    assert await 30 create_config_map first
    kube_request GET "$config_maps?watch=true&resourceVersion=0" --max-time 600 >"$hosts_work/events" &
    watcher=$!
    create_config_maps_until "$hosts_work/restarted" >"$hosts_work/writes" &
    writer=$!
    assert restart_thirty_times
    touch "$hosts_work/restarted" && wait "$writer"
    created=$(grep -c created "$hosts_work/writes")
    log "    $created objects were created, and $(grep -c failed "$hosts_work/writes") requests failed"
    assert [ "$created" -gt 0 ]
    assert await 60 has_watched_all_writes
    assert kill -0 "$watcher"
    assert on_host host1 systemctl stop kube-apiserver
}

# The nodes are only objects, so the API server runs on a host that stays up. host3 needs no reboot.
scenario_apiserver_nodes_are_drained() {
    local name apiserver_host=$admin_host
    expected_down=(host1 host2)
    assert create_operator
    assert start_apiserver
    assert await 120 kube_request GET /readyz >/dev/null
    assert install_kubectl
    assert for_each_host create_node
    assert make_leader host1
    for name in host1 host2; do assert on_host "$name" touch /run/reboot-required; done

    run_in_background run_runbook 'On Kubernetes nodes'
    for name in host2 host1; do
        await_shutdown "$name" || abort "$name has not rebooted: $(cat "$hosts_work/background.out")"
        assert [ "$(cordoned_nodes)" = "$name" ]
        assert host_boot "$name"
    done
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert [ -z "$(cordoned_nodes)" ]
    assert output_lacks node/host3
    assert on_admin systemctl stop kube-apiserver
}

# kubectl itself reads the YAML of "get", so it is also judged by the parser that users give it to.
scenario_apiserver_objects_are_decoded() {
    local apiserver_host=$admin_host entry differing=()
    assert create_operator
    assert start_apiserver
    assert await 120 kube_request GET /readyz >/dev/null
    assert install_kubectl
    assert await 30 create_config_map first
    assert kubectl_on_admin create -f - <"$programs/objects.yaml" >/dev/null
    assert await 30 kube_request POST /apis/example.org/v1/namespaces/default/widgets \
        -d '{"apiVersion":"example.org/v1","kind":"Widget","metadata":{"name":"sample"},"spec":{"on":"off","size":1.5,"list":[null,{},"<&>"]}}' >/dev/null
    # A new claim is stored without its phase, which the API server fills in on reading. An update stores it.
    assert kubectl_on_admin label persistentvolumeclaim sample updated=true >/dev/null
    for entry in "${stored_objects[@]}"; do object_matches_kubectl "${entry%%=*}" "${entry#*=}" || differing+=("$entry"); done
    assert [ -z "${differing[*]}" ]
    log "    ${#stored_objects[@]} kinds agree with kubectl"$'\n'"$(ctl host1 get /registry/leases/default/sample)"

    assert exits_with 0 ctl host1 get /registry/podtemplates/default/sample
    assert output_contains 'the provider aescbc and the key key1'
    assert exits_with 0 ctl host1 snapshot /root/objects.db
    assert kubectl_on_admin label secret sample later=true >/dev/null
    assert exits_with 0 ctl host1 get /registry/secrets/default/sample --file /root/objects.db
    assert output_contains 'password: c2VjcmV0'
    assert exits_with 0 ctl host1 get /registry/secrets/ --prefix --history
    assert [ "$(grep -c '^kind: Secret' <<<"$output")" = 2 ]
    assert on_admin systemctl stop kube-apiserver
}

scenario_apiserver_sees_undeleted_objects() {
    local name
    assert start_apiserver
    assert await 120 kube_request GET /readyz >/dev/null
    assert await 30 kube_request DELETE "$config_maps" >/dev/null
    assert exits_with 0 load compact
    for name in one three two; do assert await 30 create_config_map "$name"; done
    assert kube_request DELETE "$config_maps" >/dev/null
    assert await 30 has_config_maps ''
    assert exits_with 0 ctl host2 undelete /registry/configmaps/default/ --yes
    log "$output"
    assert output_contains kube-controller-manager
    assert await 30 has_config_maps 'one three two'
    assert kube_request PUT "$config_maps/two" -d "$(kube_request GET "$config_maps/two")" >/dev/null
    assert on_host host1 systemctl stop kube-apiserver
}

# --- Fixtures --------------------------------------------------------------------------------------

apiserver_host=host1
config_maps=/api/v1/namespaces/default/configmaps

# Each is kubectl's name of a resource, and the key of its object in objects.yaml.
stored_objects=(
    namespaces=namespaces/sample nodes=minions/sample services=services/specs/default/sample ingresses=ingress/default/sample
    widgets=example.org/widgets/default/sample
)
for resource in serviceaccounts configmaps secrets pods deployments statefulsets controllerrevisions cronjobs events leases persistentvolumeclaims \
    endpointslices poddisruptionbudgets horizontalpodautoscalers; do
    stored_objects+=("$resource=$resource/default/sample")
done
for resource in persistentvolumes clusterroles storageclasses runtimeclasses validatingwebhookconfigurations validatingadmissionpolicies; do
    stored_objects+=("$resource=$resource/sample")
done

kubectl_on_admin() { on_host "$admin_host" env HOME=/root kubectl "$@"; }

# object_matches_kubectl RESOURCE KEY: asks kubectl for the version in which the object is stored.
object_matches_kubectl() {
    local version
    ctl host1 get "/registry/$2" | sed 1,2d | sed '/^  lease /d' >"$hosts_work/object.yaml" &&
        kubectl_on_admin patch --local --type merge --patch '{}' --show-managed-fields -o json -f - <"$hosts_work/object.yaml" >"$hosts_work/stored.json" || return 1
    version=$(json_value '".".join(reversed(("/" + document["apiVersion"]).split("/")[-2:]))' <"$hosts_work/stored.json")
    kubectl_on_admin get "$1.$version" "${2##*/}" --show-managed-fields -o json >"$hosts_work/served.json" </dev/null &&
        exits_with 0 python3 "$programs/compare_object.py" "$hosts_work/served.json" "$hosts_work/stored.json"
}

start_apiserver() {
    local root directory=/etc/kubernetes
    root=$(host_root "$apiserver_host")
    assert install -D "$(kubernetes_directory)/kube-apiserver" "$root/usr/local/bin/kube-apiserver"
    assert install -D -m 0600 -t "$root$directory" "$ca_directory"/{ca,client,client-key}.pem
    assert openssl genrsa -out "$root$directory/accounts.pem" 2048 2>/dev/null
    echo 'test-token,admin,1,system:masters' >"$root$directory/tokens.csv"
    cat >"$root$directory/encryption.yaml" <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [podtemplates], providers: [{aescbc: {keys: [{name: key1, secret: $(head -c 32 /dev/zero | base64)}]}}]}]
END
    cat >"$root/etc/systemd/system/kube-apiserver.service" <<END
[Service]
WorkingDirectory=$directory
TimeoutStopSec=5
ExecStart=/usr/local/bin/kube-apiserver --etcd-servers=https://host1:2379,https://host2:2379,https://host3:2379 \\
    --etcd-cafile=ca.pem --etcd-certfile=client.pem --etcd-keyfile=client-key.pem --advertise-address=$(host_address "$apiserver_host") \\
    --service-account-key-file=accounts.pem --service-account-signing-key-file=accounts.pem --service-account-issuer=test \\
    --token-auth-file=tokens.csv --service-cluster-ip-range=10.96.0.0/24 --cert-dir=$directory --encryption-provider-config=encryption.yaml
END
    on_host "$apiserver_host" sh -c 'systemctl daemon-reload && systemctl start kube-apiserver'
}

# kube_request METHOD PATH [OPTION…]
kube_request() {
    on_host "$apiserver_host" curl -sfkN --max-time 240 -X "$1" -H 'Authorization: Bearer test-token' -H 'Content-Type: application/json' \
        "${@:3}" "https://127.0.0.1:6443$2"
}

create_config_map() { kube_request POST "$config_maps" -d "{\"metadata\":{\"name\":\"$1\"}}" >/dev/null; }

# create_config_maps_until FILE
create_config_maps_until() {
    local number
    for ((number = 0; number < 10000; number++)); do
        [ ! -e "$1" ] || return 0
        if create_config_map "map-$number"; then echo "created map-$number"; else echo "failed map-$number"; fi
    done
}

has_watched_all_writes() {
    [ -z "$(comm -23 <(sed -n 's/^created //p' "$hosts_work/writes" | sort) <(grep -oE 'map-[0-9]+' "$hosts_work/events" | sort -u))" ]
}

# list_config_maps FIELD: prints the list's resourceVersion or its names, from the API server's cache.
list_config_maps() {
    local expression='document["metadata"]["resourceVersion"]'
    [ "$1" = resourceVersion ] || expression='" ".join(sorted(item["metadata"]["name"] for item in document["items"]))'
    kube_request GET "$config_maps?resourceVersion=0" | json_value "$expression"
}

has_config_maps() { [ "$(list_config_maps names 2>/dev/null)" = "$1" ]; }

install_kubectl() {
    install "$(kubectl_directory)/kubectl" "$(host_root "$admin_host")/usr/local/bin/" && on_admin sh -ec 'export HOME=/root
        kubectl config set-cluster test --server https://127.0.0.1:6443 --insecure-skip-tls-verify
        kubectl config set-credentials test --token test-token
        kubectl config set-context test --cluster test --user test
        kubectl config use-context test' >/dev/null
}

create_node() {
    kube_request POST /api/v1/nodes -d "{\"metadata\":{\"name\":\"$1\"},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}" >/dev/null
}

cordoned_nodes() { kube_request GET /api/v1/nodes | json_value '*(item["metadata"]["name"] for item in document["items"] if item["spec"].get("unschedulable"))'; }
