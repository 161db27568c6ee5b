#!/usr/bin/env bash
# Writes the portable archive of etcd-agentctl, a .tar.gz, to standard output. The project must have been built.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../../setup.sh"

name=etcd-agentctl-$(pom_value version)
staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT

install -D -m 0755 -t "$staging/$name/bin" "$root/packaging/packages/jvm/etcd-agentctl"
install -D -m 0644 -t "$staging/$name/lib" \
    "$root"/packaging/target/image/lib/{etcd-agent-{ctl,datadir,protocol},avaje-{json-core,jsonb},httpcore5,jspecify,picocli,protobuf-java,snakeyaml-engine}-[0-9]*.jar
install -m 0644 -t "$staging/$name" "$root/LICENSE" "$root/packaging/packages/doc/copyright"
tar -c -C "$staging" --sort=name --owner=0 --group=0 --numeric-owner --mode=a=rX,u+w \
    --mtime="$(pom_value project.build.outputTimestamp)" "$name" | gzip -9n
