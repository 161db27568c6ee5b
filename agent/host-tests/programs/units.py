"""Compares what the agent reads from generated units with what systemd and etcd make of them.

usage: units.py INIT_PID [FIRST_SEED COUNT]

INIT_PID is the process 1 of a test host with etcd and the agent. The judges are the arguments and variables of the real
process, the name that etcd logs, and the files that it opens. The agent may say that it does not know. It must not show
another value, call the settings invalid, or forbid the start. Without a seed, it gets a few fixed units, which it must know.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from unit_generator import Case, Generator, rare_forms

ETCD = "/usr/bin/etcd"
TIMEOUT_SECONDS = 60
POLL_SECONDS = 0.02
EXIT_UNSAFE_START = 78

# etcd 3.4 logs its settings as JSON only with these. The file spares the wait for the journal.
FIXED_LINES = ["Environment=ETCD_LOGGER=zap ETCD_LOG_OUTPUTS=stderr", "StandardError=append:/var/log/%n.log", "KillSignal=SIGKILL"]


class Host:
    """Runs commands and reaches files on a test host."""

    def __init__(self, init_pid: str) -> None:
        self.init_pid = init_pid

    def path(self, name: str) -> Path:
        """Returns the path of a file of the host."""
        return Path(f"/proc/{self.init_pid}/root{name}")

    def run(self, *argv: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a command as root, and returns all its output as stdout."""
        environment = ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "COLUMNS=2000"]
        return subprocess.run(
            ["nsenter", "-t", self.init_pid, "-a", "env", "-i", *environment, *argv],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            encoding="utf-8", errors="replace", timeout=TIMEOUT_SECONDS, check=check,
        )

    def install(self, case: Case) -> None:
        """Writes the unit and its files."""
        unit = "\n".join(["[Service]", *FIXED_LINES, *case.lines, ""]).encode()
        for name, content in {**case.files, f"/run/systemd/system/{case.unit}": unit}.items():
            self.path(name).parent.mkdir(exist_ok=True)
            self.path(name).write_bytes(content)

    def check(self, case: Case, option: str) -> subprocess.CompletedProcess[str]:
        """Runs one of the agent's checks for the unit."""
        variables = [f"ETCD_AGENT_UNIT={case.unit}", f"ETCD_AGENT_STATE_DIR={case.directory}/agent"]
        return self.run("env", *variables, "etcd-agent", option, check=False)


def start(host: Host, case: Case) -> dict[str, str] | None:
    """Starts the unit, and returns the rows that --check-config must print, or None if etcd does not start."""
    host.run("systemctl", "start", case.unit, check=False)
    pid = host.run("systemctl", "show", "-P", "MainPID", case.unit).stdout.strip()
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        try:
            files = [os.readlink(link) for link in host.path(f"/proc/{pid}/fd").iterdir()]
        except FileNotFoundError:
            if not host.path(f"/proc/{pid}").exists():
                return None
            continue
        log = host.path(f"/var/log/{case.unit}.log")
        text = log.read_text(encoding="utf-8", errors="replace") if log.exists() else ""
        if '"starting etcd server"' in text:
            logged = json.loads(next(line for line in text.splitlines() if '"starting an etcd server"' in line))
            wal = [os.path.dirname(file) for file in files if file.endswith(".wal")]
            data = [file.removesuffix("/member/snap/db") for file in files if file.endswith("/member/snap/db")]
            if wal and data:
                rows = {"name": logged["name"], "data directory": data[0], "listen URLs": ",".join(logged["listen-client-urls"])}
                return rows | ({} if wal[0] == data[0] + "/member/wal" else {"WAL directory": wal[0]})
        time.sleep(POLL_SECONDS)
    raise TimeoutError(f"{case.unit} has neither started nor exited")


def compare(output: str, expected: dict[str, str]) -> tuple[list[str], bool]:
    """Returns the errors in the output of --check-config, and whether it says that it does not know."""
    errors = []
    rows = dict(re.findall(r"^etcd: (name|data directory|WAL directory|listen URLs) {2,}(.*?)  ", output, re.MULTILINE))
    unknown = "unknown" in rows.values()
    for name in rows.keys() | expected.keys():
        if rows.get(name) not in (expected.get(name), "unknown") and not (unknown and name not in rows):
            errors.append(f"{name} is {expected.get(name)!r}, but the agent reads {rows.get(name)!r}")
    for line in output.splitlines():
        # The helper controls only the host's own etcd.
        is_problem = line.startswith("PROBLEM") and "cannot stop or start etcd" not in line
        if "will have different settings" in line or (is_problem and not unknown):
            errors.append(line)
    return errors, unknown


def judge(host: Host, case: Case) -> tuple[str, list[str]]:
    """Returns the outcome of a case, and its errors."""
    host.run("install", "-d", "-o", "etcd", case.directory, case.directory + "/agent")
    expected = start(host, case)
    if expected is None:
        return "not started", []
    running_errors, _ = compare(host.check(case, "--check-config").stdout, expected)
    host.run("systemctl", "stop", case.unit)
    verdict = host.check(case, "--check-start")
    # What the agent remembers of the process could hide a wrong reading of the unit.
    host.path(case.directory + "/agent/last-run.json").unlink(missing_ok=True)
    stopped_errors, unknown = compare(host.check(case, "--check-config").stdout, expected)
    errors = [f"running: {error}" for error in running_errors] + [f"stopped: {error}" for error in stopped_errors]
    if verdict.returncode == EXIT_UNSAFE_START:
        errors.append(verdict.stdout.strip())
    return "wrong" if errors else "unknown" if unknown else "agreed", errors


def run(host: Host, cases: list[Case], min_agreed: float) -> int:
    """Runs the cases, of which that share must be known to the agent, and returns the exit status."""
    for case in cases:
        host.install(case)
    host.run("systemctl", "daemon-reload")
    outcomes: Counter[str] = Counter()
    for case in cases:
        if case.manager_variables:
            host.run("systemctl", "set-environment", *(f"{name}={value}" for name, value in case.manager_variables.items()))
        try:
            outcome, errors = judge(host, case)
        finally:
            host.run("systemctl", "stop", case.unit)
            host.run("systemctl", "unset-environment", "NONE", *case.manager_variables)
        outcomes[outcome] += 1
        if errors or (outcome != "agreed" and min_agreed == 1):
            print(case.unit, *case.lines, case.manager_variables, *case.files.items(), *errors, sep="\n    ", flush=True)
        # Each WAL takes 128 MB.
        own = case.directory.rsplit("/", 1)[1]
        host.run("rm", "-rf", *(f"/var/{parent}/{own}" for parent in ("lib", "lib/etcd", "cache", "log")))
        host.path(f"/run/systemd/system/{case.unit}").unlink()
    host.run("sh", "-c", "systemctl reset-failed 'generated-*' && systemctl daemon-reload")
    print(f"    {len(cases)} units from {cases[0].unit}:", ", ".join(f"{number} {outcome}" for outcome, number in outcomes.most_common()))
    # A generator whose units do not start, or an agent that knows nothing, would prove nothing.
    return 0 if outcomes["wrong"] == 0 and outcomes["agreed"] >= len(cases) * min_agreed else 1


def main(init_pid: str, *seeds: str) -> int:
    """Returns the exit status."""
    if not seeds:
        return run(Host(init_pid), rare_forms(ETCD), 1)
    first, count = map(int, seeds)
    return run(Host(init_pid), [Generator(seed, ETCD).generate() for seed in range(first, first + count)], 0.7)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
