#!/bin/sh
# Prints the cluster health in the format of `etcdctl cluster-health`, for scripts that depend on that format.
exec "$(dirname "$(readlink -f "$0")")/etcd-agentctl" health -o classic "$@"
