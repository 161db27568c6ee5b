#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a rolling restart on several etcd clusters, one cluster at a time.

An example controller for the etcd-agent API over mutual TLS. It starts a rolling restart in the
first cluster, waits until the restart has succeeded and the cluster is healthy, and then continues
with the next one. It exits on the first error, so a bad change affects only one cluster.

The agents execute the restarts, so it is safe to interrupt this program. To resume, run it again
with the same --run. A restart that has already been started is not repeated.

Requires Python 3.8 or later and no other packages. Each agent serves its API specification at
/openapi.yaml.

Exit status: 0 all clusters restarted; 1 a restart failed or was paused; 2 usage or certificate
error; 3 refused by a gate or by another rollout; 4 a cluster is unhealthy; 6 no agent is reachable,
or the timeout expired.
"""

import argparse
import http.client
import json
import ssl
import sys
import time
import urllib.parse

FAILED, USAGE, REFUSED, UNHEALTHY, UNREACHABLE = 1, 2, 3, 4, 6

# How long to retry while a cluster is unreachable or unhealthy.
RETRY_TIMEOUT_SECONDS = 120


def print_line(text, stream=sys.stdout):
    """Prints a line, replacing control characters because agents relay untrusted text."""
    print("".join(c if c.isprintable() else "?" for c in text), file=stream, flush=True)


class FatalError(Exception):
    """Terminates the program with an exit status and a message."""

    def __init__(self, status, message):
        super().__init__(message)
        self.status = status


class Cluster:
    def __init__(self, name, agents, tls, deadline):
        self.name = name
        self.agents = agents
        self.tls = tls
        self.deadline = deadline

    def log(self, text):
        print_line("%s: %s" % (self.name, text))

    def fail(self, status, message):
        raise FatalError(status, "%s: %s" % (self.name, message))

    def wait_before_retry(self):
        if time.monotonic() > self.deadline:
            self.fail(UNREACHABLE, "timed out (any active rollout continues)")
        time.sleep(1)

    def call(self, method, path, body=None, headers=()):
        """Sends a request and returns the parsed response, failing over between the agents."""
        retry_deadline = time.monotonic() + RETRY_TIMEOUT_SECONDS
        while True:
            host, port = self.agents[0]
            connection = http.client.HTTPSConnection(host, port, timeout=20, context=self.tls)
            try:
                connection.request(method, path, body, dict(headers))
                response = connection.getresponse()
                document = json.loads(response.read())
                # An unavailable cluster returns its health report with status 503.
                if response.status < 400 or "cluster" in document:
                    return document
                if response.status != 503:
                    self.fail_with_problem(document)
                problem = document["detail"]
            except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
                problem = str(error) or type(error).__name__
                if isinstance(error, ssl.SSLCertVerificationError) or "alert" in problem.lower():
                    self.fail(USAGE, "%s: server or client certificate rejected: %s" % (host, problem))
            finally:
                connection.close()
            self.log("%s:%d: %s; trying the next agent" % (host, port, problem))
            if time.monotonic() > retry_deadline:
                self.fail(UNREACHABLE, "no agent is reachable")
            self.agents.append(self.agents.pop(0))
            self.wait_before_retry()

    def fail_with_problem(self, problem):
        """Exits on an RFC 9457 problem that retrying with another agent would not resolve."""
        for gate in problem.get("gates", []):
            self.log("gate %s: %s" % (gate["name"], gate["evidence"]))
        if "conflict" in problem:
            self.log("conflict: %(kind)s %(id)s is %(state)s" % problem["conflict"])
        status = REFUSED if problem["status"] in (409, 422) else FAILED
        self.fail(status, "%s: %s" % (problem["title"], problem["detail"]))

    def restart(self, request, key):
        # The idempotency key makes it safe to retry the request with any agent.
        headers = {"Content-Type": "application/json", "Idempotency-Key": key}
        rollout = self.call("POST", "/v1/rollouts", json.dumps(request), headers)
        logged = set()
        while rollout["state"] == "running":
            self.wait_before_retry()
            rollout = self.call("GET", "/v1/rollouts/" + rollout["id"])
            for member in rollout["members"]:
                progress = "%s: %s (phase %s)" % (member["name"], member["state"], member.get("phase"))
                if member["state"] == "running" and progress not in logged:
                    logged.add(progress)
                    self.log(progress)
        self.log("rollout %s: %s: %s" % (rollout["id"], rollout["state"], rollout["message"]))
        if rollout["state"] != "succeeded":
            self.fail(FAILED, "for details, run on any of its hosts: etcd-agentctl rollout")

    def wait_until_healthy(self):
        retry_deadline = time.monotonic() + RETRY_TIMEOUT_SECONDS
        while True:
            report = self.call("GET", "/v1/health")
            if report["verdict"] == "healthy" and "disruption" not in report:
                return
            if time.monotonic() > retry_deadline:
                self.fail(UNHEALTHY, "not healthy: %s" % " ".join(report["cluster"]["reasons"]))
            self.wait_before_retry()


def parse_cluster(text):
    name, agents = text.split("=")
    addresses = [urllib.parse.urlsplit("//" + agent) for agent in agents.split(",")]
    return name, [(address.hostname, address.port or 2390) for address in addresses]


def parse_args():
    parser = argparse.ArgumentParser(
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="Example:\n  roll-two-clusters.py --cert client.pem --key client-key.pem --cacert agents-ca.pem \\\n"
        "      --run change-4711 --reason 'new settings' \\\n"
        "      staging=s1,s2,s3 production=db1,db2,db3",
    )
    parser.add_argument("clusters", nargs="+", type=parse_cluster, metavar="NAME=HOST[:PORT],...",
                        help="a cluster and some or all of its agents")
    parser.add_argument("--cert", required=True, metavar="FILE", help="client certificate with the operate role")
    parser.add_argument("--key", required=True, metavar="FILE", help="private key for --cert")
    parser.add_argument("--cacert", required=True, metavar="FILE", help="CA that signed the agents' certificates")
    parser.add_argument("--run", required=True, metavar="ID", help="unique ID of this run, used to resume it")
    parser.add_argument("--reason", default="", help="reason shown to other operators and in the audit log")
    parser.add_argument("--settle", type=float, metavar="SECONDS", help="how long each member must stay healthy")
    parser.add_argument("--timeout", type=float, default=3600, metavar="SECONDS",
                        help="total timeout for all clusters (default: 3600)")
    return parser.parse_args()


def main(options):
    try:
        tls = ssl.create_default_context(cafile=options.cacert)
        tls.load_cert_chain(options.cert, options.key)
    except OSError as error:
        raise FatalError(USAGE, "cannot load the certificates: %s" % error) from error
    deadline = time.monotonic() + options.timeout
    request = {"reason": options.reason}
    if options.settle is not None:
        request["settleSeconds"] = options.settle
    for name, agents in options.clusters:
        cluster = Cluster(name, agents, tls, deadline)
        cluster.restart(request, "%s:%s" % (options.run, name))
        cluster.wait_until_healthy()
    print_line("all clusters restarted: " + ", ".join(name for name, _ in options.clusters))


if __name__ == "__main__":
    try:
        main(parse_args())
    except FatalError as error:
        print_line("roll-two-clusters: %s" % error, sys.stderr)
        sys.exit(error.status)
