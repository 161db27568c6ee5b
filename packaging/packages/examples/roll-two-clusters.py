#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Restarts the members of several etcd clusters, one cluster after the other.

An example of a controller that uses the API of etcd-agent over mutual TLS. It starts a rolling
restart in the first cluster, waits until that has succeeded and the cluster is healthy, and goes
on with the next one. If anything goes wrong it stops, so a mistake affects only one cluster.

The agents do the work, so this program can be interrupted. To continue, run it again with the
same --run: a restart that was started before is not started again.

It needs Python 3.8 or newer, and no other packages. Every agent describes its API in /openapi.yaml.

Exit status: 0 all restarted; 1 a restart failed or was paused; 2 wrong usage, or a certificate was
not accepted; 3 refused by a gate or by another rollout; 4 a cluster is not healthy; 6 no agent
answers, or the time is up.
"""

import argparse
import http.client
import json
import ssl
import sys
import time
import urllib.parse

FAILED, USAGE, REFUSED, UNHEALTHY, UNREACHABLE = 1, 2, 3, 4, 6

# How many seconds to wait for a cluster of which no agent answers, or that is not healthy.
PATIENCE = 120


def tell(text, stream=sys.stdout):
    """Prints a line. Agents repeat texts from others, which could contain control characters."""
    print("".join(c if c.isprintable() else "?" for c in text), file=stream, flush=True)


class Stop(Exception):
    """Ends the program with an exit status and a reason."""

    def __init__(self, status, reason):
        super().__init__(reason)
        self.status = status


class Cluster:
    def __init__(self, name, agents, tls, deadline):
        self.name = name
        self.agents = agents
        self.tls = tls
        self.deadline = deadline

    def say(self, text):
        tell("%s: %s" % (self.name, text))

    def stop(self, status, reason):
        raise Stop(status, "%s: %s" % (self.name, reason))

    def pause(self):
        if time.monotonic() > self.deadline:
            self.stop(UNREACHABLE, "the time is up; the agents continue without this program")
        time.sleep(1)

    def ask(self, method, path, body=None, headers=()):
        """Returns the document that an agent answers with. Any agent can answer for its cluster."""
        give_up = time.monotonic() + PATIENCE
        while True:
            host, port = self.agents[0]
            connection = http.client.HTTPSConnection(host, port, timeout=20, context=self.tls)
            try:
                connection.request(method, path, body, dict(headers))
                answer = connection.getresponse()
                document = json.loads(answer.read())
                # The report on an unhealthy cluster has the status 503 too.
                if answer.status < 400 or "cluster" in document:
                    return document
                if answer.status != 503:
                    self.explain(document)
                problem = document["detail"]
            except (OSError, http.client.HTTPException, json.JSONDecodeError) as failure:
                problem = str(failure) or type(failure).__name__
                if isinstance(failure, ssl.SSLCertVerificationError) or "alert" in problem.lower():
                    self.stop(USAGE, "%s: its certificate is not accepted, or it rejects yours: %s" % (host, problem))
            finally:
                connection.close()
            self.say("%s:%d: %s; trying the next agent" % (host, port, problem))
            if time.monotonic() > give_up:
                self.stop(UNREACHABLE, "no agent answers")
            self.agents.append(self.agents.pop(0))
            self.pause()

    def explain(self, problem):
        """Stops because of an error that another agent would answer with too (RFC 9457)."""
        for gate in problem.get("gates", []):
            self.say("gate %s: %s" % (gate["name"], gate["evidence"]))
        if "conflict" in problem:
            self.say("in the way: %(kind)s %(id)s, %(state)s" % problem["conflict"])
        status = REFUSED if problem["status"] in (409, 422) else FAILED
        self.stop(status, "%s: %s" % (problem["title"], problem["detail"]))

    def restart(self, request, key):
        # With the same key, every agent returns the rollout that the first request has started.
        headers = {"Content-Type": "application/json", "Idempotency-Key": key}
        rollout = self.ask("POST", "/v1/rollouts", json.dumps(request), headers)
        told = set()
        while rollout["state"] == "running":
            self.pause()
            rollouts = self.ask("GET", "/v1/rollouts")["rollouts"]
            rollout = next((each for each in rollouts if each["id"] == rollout["id"]), rollout)
            for member in rollout["members"]:
                news = "%s: %s in %s" % (member["name"], member["state"], member.get("phase"))
                if member["state"] == "running" and news not in told:
                    told.add(news)
                    self.say(news)
        self.say("rollout %s: %s: %s" % (rollout["id"], rollout["state"], rollout["message"]))
        if rollout["state"] != "succeeded":
            self.stop(FAILED, "to see why, run 'etcd-agentctl rollout' on one of its hosts")

    def require_health(self):
        give_up = time.monotonic() + PATIENCE
        while True:
            report = self.ask("GET", "/v1/health")
            if report["verdict"] == "healthy" and "disruption" not in report:
                return
            if time.monotonic() > give_up:
                self.stop(UNHEALTHY, "not healthy: %s" % " ".join(report["cluster"]["reasons"]))
            self.pause()


def cluster(text):
    name, agents = text.split("=")
    addresses = [urllib.parse.urlsplit("//" + agent) for agent in agents.split(",")]
    return name, [(address.hostname, address.port or 2390) for address in addresses]


def arguments():
    parser = argparse.ArgumentParser(
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="Example:\n  roll-two-clusters.py --cert me.pem --key me-key.pem --cacert agents-ca.pem \\\n"
        "      --run kernel-6.1.90 --reason 'kernel 6.1.90' --hook upgrade \\\n"
        "      staging=s1,s2,s3 production=db1,db2,db3",
    )
    parser.add_argument("clusters", nargs="+", type=cluster, metavar="NAME=HOST[:PORT],...",
                        help="a cluster and some or all of its agents")
    parser.add_argument("--cert", required=True, metavar="FILE", help="your client certificate, with the role operate")
    parser.add_argument("--key", required=True, metavar="FILE", help="the private key of --cert")
    parser.add_argument("--cacert", required=True, metavar="FILE", help="the CA of the agents' certificates")
    parser.add_argument("--run", required=True, metavar="WORD", help="a name for this run, to continue it later")
    parser.add_argument("--reason", default="", help="reason, for other operators and the audit log")
    parser.add_argument("--hook", metavar="NAME", help="a step to run on each host while its etcd is down")
    parser.add_argument("--settle", type=float, metavar="SECONDS", help="how long each member must stay healthy")
    parser.add_argument("--timeout", type=float, default=3600, metavar="SECONDS",
                        help="how long to wait for all clusters together (default: 3600)")
    return parser.parse_args()


def roll(options):
    try:
        tls = ssl.create_default_context(cafile=options.cacert)
        tls.load_cert_chain(options.cert, options.key)
    except OSError as unusable:
        raise Stop(USAGE, "the certificates cannot be used: %s" % unusable) from unusable
    deadline = time.monotonic() + options.timeout
    request = {"reason": options.reason}
    if options.hook:
        request["hook"] = options.hook
    if options.settle is not None:
        request["settleSeconds"] = options.settle
    for name, agents in options.clusters:
        each = Cluster(name, agents, tls, deadline)
        each.restart(request, "%s:%s" % (options.run, name))
        each.require_health()
    tell("all rolled: " + ", ".join(name for name, _ in options.clusters))


if __name__ == "__main__":
    try:
        roll(arguments())
    except Stop as stop:
        tell("roll-two-clusters: %s" % stop, sys.stderr)
        sys.exit(stop.status)
