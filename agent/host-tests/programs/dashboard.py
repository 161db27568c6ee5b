"""Runs the dashboard's queries as Grafana would, and checks their results for a cluster of three members.

usage: dashboard.py DASHBOARD PROMETHEUS_URL healthy | after-rollout LEADER | member-down MEMBER | agents-stopped MEMBER

With agents-stopped, MEMBER is the one that was down earlier.
"""

import json
import math
import re
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

RANGE_SECONDS = 900

# These panels may be empty after a rollout in a healthy cluster.
OPTIONAL_PANELS = {"Findings", "Failing checks", "Gate refusals", "Backup age"}


class Dashboard:
    def __init__(self, file, url):
        with open(file, encoding="utf-8") as stream:
            model = json.load(stream)
        self.url = url
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.now = int(time.time())
        self.range = {"start": self.now - RANGE_SECONDS, "end": self.now}
        self.variables = {"__rate_interval": "4s"}
        for variable in model["templating"]["list"]:
            if variable["type"] == "query":
                selector, label = re.fullmatch(r"label_values\((.+), (\w+)\)", variable["query"]["query"]).groups()
                values = self.get(f"label/{label}/values", {"match[]": self.expand(selector), **self.range})
                self.variables[variable["name"]] = "|".join(values)
        self.panels = {panel["title"]: panel for panel in model["panels"] if "targets" in panel}

    def expand(self, expression):
        return re.sub(r"\$([a-z_]+)", lambda match: self.variables[match[1]], expression)

    def get(self, path, parameters):
        try:
            with self.opener.open(f"{self.url}/api/v1/{path}?{urllib.parse.urlencode(parameters)}", timeout=20) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            sys.exit(f"{parameters}: {error.read().decode()}")

    def series(self, title):
        """Yields the legend, the labels and the values of each series of a panel."""
        for target in self.panels[title]["targets"]:
            query = {"query": self.expand(target["expr"])}
            if target.get("instant"):
                data = self.get("query", {**query, "time": self.now})
            else:
                data = self.get("query_range", {**query, **self.range, "step": 1})
            for result in data["result"]:
                labels = result["metric"]
                legend = re.sub(r"{{(\w+)}}", lambda match: labels.get(match[1], ""), target["legendFormat"])
                yield legend, labels, [float(value) for _, value in result.get("values") or [result["value"]]]

    def legends(self, title):
        return [legend for legend, _, _ in self.series(title)]

    def expect_last_values(self, title, expected):
        """Compares the last value of each series, which is what a stat panel shows, however old it is."""
        expect(title, sorted(values[-1] for _, _, values in self.series(title)), expected)


def expect(subject, actual, expected):
    if actual != expected:
        sys.exit(f"{subject}: expected {expected}, got {actual}")


def check_healthy(dashboard):
    for title in "Cluster health by node", "Node health", "Member health":
        dashboard.expect_last_values(title, [0, 0, 0])
    for title in "Alarms", "Members under maintenance", "Rolled-back members":
        dashboard.expect_last_values(title, [0])
    dashboard.expect_last_values("Agent status", [1, 1, 1])


def check_after_rollout(dashboard, leader):
    expect("Leader", dashboard.legends("Leader"), [leader])
    check_healthy(dashboard)
    columns = [sorted(labels) for _, labels, _ in dashboard.series("Versions")]
    expect("Versions", columns, [["agent", "etcd", "instance", "member"]] * 3)
    for title in dashboard.panels:
        values = [value for _, _, values in dashboard.series(title) for value in values]
        expect(f"{title} has only finite values", all(map(math.isfinite, values)), True)
        if title not in OPTIONAL_PANELS:
            expect(f"{title} has data", bool(values), True)


def check_member_down(dashboard, member):
    expect_finding(dashboard, f"{member}: unreachable")
    dashboard.expect_last_values("Member health", [0, 0, 1])
    dashboard.expect_last_values("Versions", [1, 1, 1])


def check_agents_stopped(dashboard, member):
    for title, panel in dashboard.panels.items():
        if panel["type"] == "stat":
            dashboard.expect_last_values(title, [])
    dashboard.expect_last_values("Agent status", [0, 0, 0])
    expect_finding(dashboard, f"{member}: unreachable")


def expect_finding(dashboard, legend):
    legends = dashboard.legends("Findings")
    expect(f"Findings {legends} has '{legend}'", legend in legends, True)


CHECKS = {
    "healthy": check_healthy,
    "after-rollout": check_after_rollout,
    "member-down": check_member_down,
    "agents-stopped": check_agents_stopped,
}

if __name__ == "__main__":
    CHECKS[sys.argv[3]](Dashboard(sys.argv[1], sys.argv[2]), *sys.argv[4:])
