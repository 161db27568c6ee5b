# shellcheck shell=bash
# Host scenarios at the limits of etcd and of the agent: quotas, logins, slow requests and large keys. Sourced after
# scenarios.sh, whose conventions apply. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh
