"""Finds out whether the cluster works, without asking the agent."""

import base64
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from faults import HOSTS, address

# Of this many new connections, a quarter must fail. A single one may be late on a busy machine.
ATTEMPTS = 12

# Several packets, so that a link that loses only large ones shows.
PADDING = "x" * 6000


@dataclass
class Judgment:
    """`harm` is empty if everything works. `serving` lists the hosts whose member serves linearizable reads."""

    harm: list
    serving: list


def shell(script, timeout=60):
    """Returns the exit status and the output, which includes the errors."""
    command = ["timeout", "--kill-after=2", str(timeout), "bash", "-c", script]
    result = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    return result.returncode, result.stdout


def in_parallel(function, items):
    with ThreadPoolExecutor(max_workers=16) as pool:
        return list(pool.map(function, items))


def etcdctl(url, arguments, network="run_on_bridge"):
    """Returns the response, or None if the request has failed."""
    tls = "--cacert $ca_directory/ca.pem --cert $ca_directory/client.pem --key $ca_directory/client-key.pem" if "https:" in url else ""
    status, output = shell(f"{network} $client_etcdctl --endpoints {url} {tls} --command-timeout 2s -w json {arguments} 2>/dev/null")
    return json.loads(output) if status == 0 else None


def client_url(host):
    return f"https://{address(host)}:2379"


def judge(keys, application=""):
    """`keys` is the number of keys that were written before the mistake."""
    lists = in_parallel(list_members, HOSTS)
    serving = [host for host, members in zip(HOSTS, lists) if members]
    if not serving:
        return Judgment(["no member serves"], serving)
    members = next(filter(None, lists))
    harm = [f"{host} does not serve" for host in HOSTS if host not in serving]
    voters = [member for member in members if member.get("clientURLs") and not member.get("isLearner")]
    if len(voters) != len(HOSTS) or len(members) != len(HOSTS):
        harm.append(f"{len(voters)} of {len(members)} listed members are started voters")
    # Each check takes seconds to fail, and the first harm is enough.
    harm = harm or flatten(in_parallel(lambda voter: check_requests(voter, keys), voters)) or compare_hashes(voters) or check_connections(voters)
    if application and shell(application)[0] != 0:
        harm.append("the application is refused")
    return Judgment(harm, serving)


def flatten(lists):
    return [item for each in lists for item in each]


def list_members(host):
    """Asks from the host itself, because a member that clients cannot reach may still be part of the quorum."""
    for url in ("https://127.0.0.1:2379", client_url(host)):
        if etcdctl(url, "get /judge", f"in_network_of {host}"):
            return (etcdctl(url, "member list", f"in_network_of {host}") or {}).get("members")
    return None


def check_requests(member, keys):
    harm = []
    for url in member["clientURLs"]:
        key, value = f"/judge/{member['ID']}", f"{time.monotonic_ns()}{PADDING}"
        written = etcdctl(url, f"put {key} {value}")
        read = written and etcdctl(url, "get --prefix /judge/")
        values = {base64.b64decode(each["key"]).decode(): each.get("value", "") for each in (read or {}).get("kvs", [])}
        if not read:
            harm.append(f"cannot {'read' if written else 'write'} at {url}")
        elif read["header"]["member_id"] != member["ID"]:
            harm.append(f"another member responds at {url}")
        elif base64.b64decode(values.get(key, "")).decode() != value or sum("/kept/" in each for each in values) != keys:
            harm.append(f"keys are missing at {url}")
    return harm


def compare_hashes(members):
    urls = [member["clientURLs"][0] for member in members]
    # A linearizable read makes each member apply that revision.
    reads = in_parallel(lambda url: etcdctl(url, "get /judge"), urls)
    if not all(reads):
        return ["a read has failed"]
    revision = min(read["header"]["revision"] for read in reads)
    hashes = in_parallel(lambda url: etcdctl(url, f"endpoint hashkv --rev {revision}"), urls)
    # Hashes are comparable only after the same compaction.
    found = {(each[0]["HashKV"]["compact_revision"], each[0]["HashKV"]["hash"]) for each in hashes if each}
    return ["the hashes differ"] if len(found) > len({compacted for compacted, _ in found}) else []


def check_connections(members):
    links = []
    for host in HOSTS:
        own = [member for member in members if any(address(host) in url for url in member["clientURLs"])]
        others = [member for member in members if member not in own]
        # Both ports serve /version, so only a path of the raft transport shows that a peer URL leads to the right one.
        links += [(host, f"{url}/raft/probing", peer_credentials(host)) for url in flatten(member["peerURLs"] for member in others)]
        links += [(host, f"{url}/version", "$ca_directory/client") for url in flatten(member["clientURLs"] for member in others)]
    failures = in_parallel(lambda link: count_failures(*link), links)
    return [f"{count} of {ATTEMPTS} connections from {host} to {url} fail" for (host, url, _), count in zip(links, failures) if count >= ATTEMPTS / 4]


def peer_credentials(host):
    """Copies what the running etcd would present: it reads its certificate and key anew for each connection."""
    _, environment = shell(f"on_host {host} sh -c 'cat /proc/$(systemctl show -P MainPID etcd)/environ'")
    prefix = f"{os.environ['hosts_work']}/{host}/peer"
    for kind, suffix in (("CERT", ".pem"), ("KEY", "-key.pem")):
        paths = re.findall(rf"\0ETCD_PEER_{kind}_FILE=([^\0]+)", environment) or ["/dev/null"]
        shell(f"on_host {host} setpriv --reuid etcd --regid etcd --clear-groups cat {paths[0]} >{prefix}{suffix}")
    return prefix


def count_failures(host, url, credentials):
    """A lost SYN is sent again after a second, which is also etcd's timeout for a connection to a peer."""
    _, output = shell(
        f"in_network_of {host} curl -s --noproxy '*' --http1.1 --parallel --parallel-max 3 --parallel-immediate --connect-timeout 0.95 --max-time 2"
        f" --cacert $ca_directory/ca.pem --cert {credentials}.pem --key {credentials}-key.pem -H 'Connection: close'"
        f" -H 'Padding: {PADDING}' -w '\\nstatus %{{http_code}}\\n' '{url}?[1-{ATTEMPTS}]'"
    )
    return ATTEMPTS - len(re.findall(r"^status 200", output, re.MULTILINE))
