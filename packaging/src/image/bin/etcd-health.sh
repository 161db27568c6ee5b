#!/bin/sh
# Prints the output format of `etcdctl cluster-health`, for scripts that depend on it.
exec "$(dirname "$(readlink -f "$0")")/etcd-agentctl" health -o classic "$@"
