"""Derives a mistake from a seed. Performs no I/O, and knows nothing about the agent.

Commands are shell, and may use the functions that mistakes.sh exports. A cause is a list of alternatives, each of which
is a list of regular expressions that must all occur in one statement.
"""

import random
import re
from dataclasses import dataclass, field
from shlex import quote

HOSTS = ["host1", "host2", "host3"]
SETTINGS_FILE = "/etc/default/etcd"
TLS_DIRECTORY = "/etc/ssl/etcd/ssl"
DATA_DIRECTORY = "/var/lib/etcd/default"


@dataclass
class Mistake:
    """`application` is a client's request, which is repeated until the mistake is undone."""

    kind: str
    summary: str
    cause: list
    make: list = field(default_factory=list)
    undo: list = field(default_factory=list)
    undo_restarts: bool = False
    undo_discards_data: bool = False
    application: str = ""


@dataclass
class Setting:
    """A flag in etcd's --help."""

    flag: str
    default: str
    description: str

    @property
    def variable(self):
        return "ETCD_" + self.flag.upper().replace("-", "_")


def parse_help(text):
    entries = re.findall(r"^  --([a-z0-9-]+)(?: '?(.*?)'?)?\n +(.*)", text, re.MULTILINE)
    return [Setting(*entry) for entry in entries]


def setting_pattern(flag):
    """Matches a flag or its variable, but not a longer one that contains it, and not an English word."""
    words = flag.split("-")
    prefix = "(?:--|ETCD_)" + ("?" if len(words) > 1 else "")
    return rf"(?<![\w-]){prefix}{'[-_]'.join(words)}(?![\w-])"


def address(host):
    return f"10.77.0.1{host[-1]}"


def on(host, script):
    return f"on_host {host} sh -c {quote(script)}"


def restart(host):
    return on(host, "systemctl reset-failed; systemctl restart --no-block etcd")


def assign(host, variable, value):
    append = "" if value is None else f"; echo {quote(f'{variable}={quote(value)}')} >>{SETTINGS_FILE}"
    return on(host, f"sed -i /^{variable}=/d {SETTINGS_FILE}{append}")


def restore_settings(host):
    return on(host, f"cp /root/original{SETTINGS_FILE} {SETTINGS_FILE}")


class Case:
    """The choices of one seed. The mistake is made on host3, or on all hosts."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.version = self.random.choice(["3.4", "3.6"])
        self.targets = HOSTS if self.random.random() < 0.2 else HOSTS[-1:]
        self.restarts = self.random.random() < 0.8
        self.agent_first = self.random.random() < 0.75
        self.leader = self.random.choice(HOSTS)

    def derive(self, settings, values):
        """`settings` are those of etcd's --help, and `values` maps each host to the variables that are set there."""
        self.settings, self.values = settings, values
        kinds = {self.setting: 35, self.file: 20, self.network: 17, self.procedure: 20, self.client: 8}
        return self.random.choices(list(kinds), list(kinds.values()))[0]()

    def with_restart(self, mistake):
        if self.restarts:
            mistake.summary += ", with a restart"
            mistake.make += map(restart, self.targets)
            mistake.undo += map(restart, self.targets)
            mistake.undo_restarts = True
        return mistake

    # --- Settings ----------------------------------------------------------------------------------

    def setting(self):
        # Operators edit the settings that they have, and those that concern addresses, files and limits.
        weights = [
            12 if each.variable in self.values["host3"] else 4 if re.search("url|file|dir|allowed|timeout|bytes", each.flag) else 1
            for each in self.settings
        ]
        setting = self.random.choices(self.settings, weights)[0]
        changes = ["valid", "valid", "garbage"] + ["removed"] * (setting.variable in self.values["host3"])
        change, choice = self.random.choice(changes), self.random.randrange(60)
        values = {}
        for host in self.targets:
            valid = self.other_values(setting, host)
            values[host] = {"valid": valid[choice % len(valid)], "garbage": "?garbage", "removed": None}[change]
        what = "is removed" if change == "removed" else f"is set to {values['host3']}"
        mistake = Mistake("setting", f"{setting.variable} {what}", [[setting_pattern(setting.flag)]])
        mistake.make += [assign(host, setting.variable, value) for host, value in values.items()]
        mistake.undo += map(restore_settings, self.targets)
        return self.with_restart(mistake)

    def other_values(self, setting, host):
        """Returns values of the setting's type, which is inferred from its name and its current or default value."""
        value = self.values[host].get(setting.variable, setting.default)
        neighbor = HOSTS[HOSTS.index(host) - 1]
        if "://" in value or setting.flag.endswith("-urls"):
            value = value or f"https://{address(host)}:2382"
            values = [
                re.sub("https?:", lambda scheme: "http:" if scheme[0] == "https:" else "https:", value),
                re.sub(r":23(\d\d)", r":24\1", value),
                ",".join(dict.fromkeys(value.replace(address(host), "127.0.0.1").split(","))),
                value.replace(address(host), address(neighbor)),
            ]
        elif setting.flag.endswith("-dir"):
            values = ["/var/lib/etcd/new", "/srv/etcd"]
        elif setting.flag.endswith("-file"):
            values = [f"{TLS_DIRECTORY}/{name}.pem" for name in ("ca", f"member-{host}", f"member-{neighbor}", "foreign-ca")]
        elif value in ("true", "false"):
            values = ["true", "false"]
        elif value.isdigit():
            values = [str(number) for number in (int(value) // 100 or 1, int(value) * 20 or 65536)]
        elif re.fullmatch(r"\d+(ms|s|m|h)", value) or re.search("duration|interval", setting.description, re.IGNORECASE):
            values = ["1ms", "1h"]
        else:
            values = re.findall(r"'([\w.-]+)'|\b(TLS1\.\d)", setting.description)
            values = ["".join(groups) for groups in values] or [neighbor]
        return [each for each in values if each != value] or [neighbor]

    # --- Files -------------------------------------------------------------------------------------

    FILE_STATES = {
        "missing": r"missing|not exist|no such|\bno (data|file)",
        "empty": r"empty|\bno (data|certificate|key|PEM)|data .*missing",
        "unreadable": "permission|unreadable|not (be )?read",
        "expired": "expired",
        "foreign": r"another|other (host|member|cluster)|not valid for|not match|belongs to|unknown (CA|authority)|not trust",
    }

    def file(self):
        variables = {variable: path for variable, path in self.values["host3"].items() if path.startswith("/")}
        path = self.random.choice(sorted(set(variables.values())))
        naming = [variable for variable in variables if variables[variable] == path]
        noun = "data|WAL" if path == DATA_DIRECTORY else r"\bkey\b" if "-key" in path else r"\bCA\b" if "/ca." in path else "certificate"
        state = self.random.choice([each for each in self.FILE_STATES if each != "expired" or noun in (r"\bCA\b", "certificate")])
        cause = [[noun, self.FILE_STATES[state]], [re.escape(path).replace("host3", r"host\d")]]
        cause += [[setting_pattern(variable[5:].lower().replace("_", "-"))] for variable in naming]
        mistake = Mistake("file", f"{path} is {state}", cause)
        # An operator who has deleted or overwritten the data has no copy to put back, and must replace the member.
        mistake.undo_discards_data = path == DATA_DIRECTORY and state != "unreadable"
        for host in self.targets:
            own = self.values[host][naming[0]]
            mistake.make.append(self.damage(host, own, state))
            put_back = f"chmod u=rwX {own}" if state == "unreadable" else f"rm -rf {own}; mv /root/aside {own}"
            # A data directory cannot be exchanged under a running etcd.
            stop = "systemctl stop etcd; " if own == DATA_DIRECTORY and self.restarts else ""
            mistake.undo.append(on(host, f"{stop}{put_back}; systemctl start --no-block etcd"))
        return self.with_restart(mistake)

    def damage(self, host, path, state):
        stop = "systemctl stop etcd; " if path == DATA_DIRECTORY and self.restarts else ""
        if state == "unreadable":
            return on(host, f"{stop}chmod 0 {path}")
        neighbor, name = HOSTS[HOSTS.index(host) - 1], path.rsplit("/", 1)[1]
        target = f"$(host_root {host}){path}"
        if path == DATA_DIRECTORY:
            foreign = f"$(host_root {neighbor}){path}"
        else:
            foreign = "$ca_directory/" + ("foreign/ca/ca.pem" if name == "ca.pem" else name.replace(host, neighbor))
        replace = {
            "missing": ":",
            "empty": f"{'mkdir -m 0700' if path == DATA_DIRECTORY else 'touch'} {target}",
            "expired": f"cp $ca_directory/expired-{name} {target}",
            "foreign": f"cp -a {foreign} {target}",
        }[state]
        return f"{on(host, f'{stop}mv {path} /root/aside')}; {replace}; {on(host, f'chown -fR etcd: {path}')}"

    # --- The network -------------------------------------------------------------------------------

    def network(self):
        port = self.random.choice([2379, 2380, 2380, None])
        peer = self.random.choice([None, None, "host2"]) if len(self.targets) == 1 else None
        directions = self.random.choice([["input"], ["output"], ["input", "output"]])
        # A cause that names the port but blames a firewall for lost packets is wrong.
        blocked = [[f"port {port}"]] if port else [["link|network|firewall|partition|cut off|cannot (connect|reach)|not connected"]]
        effect, rule, cause = self.random.choice([
            ("drops", "drop", blocked),
            ("rejects", "reject with tcp reset", blocked),
            ("loses 30 % of", "numgen random mod 100 < 30 drop", [[r"packet loss|lossy|los\w+ (\w+ )?packets|intermittent|unreliable"]]),
            ("loses the large ones of", "meta length > 1200 drop", [["MTU|large (packets|messages)"]]),
        ])
        rules = ["add table inet test"]
        for chain in directions:
            interface, remote = ("iifname", "saddr") if chain == "input" else ("oifname", "daddr")
            match = f"{interface} eth0 meta l4proto tcp" + (f" ip {remote} {address(peer)}" if peer else "")
            rules.append(f"add chain inet test {chain} {{ type filter hook {chain} priority 0; }}")
            rules.append(f"add rule inet test {chain} {match} {f'tcp dport {port} ' if port else ''}{rule}")
        packets = f"the packets in {' and '.join(directions)}" + (f" to port {port}" if port else "") + (f" with {peer}" if peer else "")
        mistake = Mistake("network", f"the host {effect} {packets}", cause)
        mistake.make += [f"in_network_of {host} nft {quote('; '.join(rules))}" for host in self.targets]
        mistake.undo += [f"in_network_of {host} nft flush ruleset" for host in self.targets]
        if self.restarts and self.random.random() < 0.3:
            mistake.summary += ", with a restart"
            mistake.make += map(restart, self.targets)
        return mistake

    # --- Procedures --------------------------------------------------------------------------------

    def procedure(self):
        """Leaves out one step or gets one argument wrong. The way back is to do the procedure properly."""
        procedure = self.random.choice([self.replace_member, self.replace_through_learner, self.move_peer_port, self.restore_snapshot])
        is_restore = procedure == self.restore_snapshot
        hosts = HOSTS if is_restore else HOSTS[-1:]
        self.targets = self.targets if is_restore else hosts
        steps = {host: procedure(host) for host in hosts}
        slips = [(index, None) for index, step in enumerate(steps["host3"]) if step.if_omitted]
        slips += [(index, name) for index, step in enumerate(steps["host3"]) for name in step.arguments]
        index, argument = self.random.choice(slips)
        step = steps["host3"][index]
        if argument:
            choice = self.random.randrange(len(step.arguments[argument].wrong))
            slip = f'"{step.name}" with {step.arguments[argument].wrong[choice] or f"no {argument}"}'
            cause = step.arguments[argument].cause
        else:
            slip, cause = f'without "{step.name}"', step.if_omitted
        mistake = Mistake("procedure", f"{procedure.__name__.replace('_', ' ')}: {slip}", [[cause]], undo_restarts=True)
        mistake.undo_discards_data = procedure != self.move_peer_port
        for position in range(len(steps["host3"])):
            for host in hosts:
                step = steps[host][position]
                mistake.undo.append(step.spell())
                if position != index or host not in self.targets:
                    mistake.make.append(step.spell())
                elif argument:
                    mistake.make.append(step.spell(**{argument: step.arguments[argument].wrong[choice]}))
        return mistake

    def replace_member(self, host, learner=""):
        remove = f"etcdctl_on host1 member remove {member_at(host)}"
        return [
            Step("stop", on(host, "systemctl stop etcd")),
            Step("member remove", remove, "data .*(missing|lost|wiped)|rolled.back|no data|not removed"),
            Step("delete the data", on(host, f"rm -rf {DATA_DIRECTORY}"), "removed|old data"),
            Step(
                "member add",
                f"etcdctl_on host1 member add {host} {{url}} {learner}",
                "not (a member|listed|added|i?o?n the member list)|removed|member add",
                url=peer_url_argument("--peer-urls", host, 2380),
            ),
            Step("set the state", assign(host, "ETCD_INITIAL_CLUSTER_STATE", "existing"), "initial.cluster.state|(another|different|new) cluster"),
            Step("start", restart(host), NOT_STARTED),
        ]

    def replace_through_learner(self, host):
        promote = f"await 15 etcdctl_on host1 member promote {member_at(host)}"
        return self.replace_member(host, "--learner") + [Step("member promote", promote, "learner|promot")]

    def move_peer_port(self, host):
        url = f"https://{address(host)}:2390"
        return [
            Step(
                "member update",
                f"etcdctl_on host1 member update {member_at(host)} {{url}}",
                PEER_URL,
                url=peer_url_argument("--peer-urls", host, 2390),
            ),
            Step("set the listen URL", assign(host, "ETCD_LISTEN_PEER_URLS", url), "listen.peer.url|port 2390"),
            Step("set the advertised URL", assign(host, "ETCD_INITIAL_ADVERTISE_PEER_URLS", url), PEER_URL),
            Step("restart", restart(host), "restart|port 2390"),
        ]

    def restore_snapshot(self, host):
        tool = "etcdctl" if self.version == "3.4" else "etcdutl"
        members = self.values[host]["ETCD_INITIAL_CLUSTER"]
        other_cluster = "(another|different|separate|own|second|two) clusters?|cluster ID"
        return [
            Step("stop", on(host, "systemctl stop --no-block etcd; systemctl kill -s KILL etcd; systemctl stop etcd")),
            Step("delete the data", on(host, f"rm -rf {DATA_DIRECTORY}"), f"old data|not restored|{other_cluster}"),
            Step(
                "snapshot restore",
                f"on_host {host} env ETCDCTL_API=3 {tool} snapshot restore /var/tmp/snapshot.db {{directory}} {{identity}} {{token}}",
                f"no data|data .*missing|not restored|{other_cluster}",
                directory=Argument(f"--data-dir {DATA_DIRECTORY}", ["--data-dir /var/lib/etcd/restored"], f"data.dir|no data|{other_cluster}"),
                identity=Argument(
                    f"--name {host} --initial-advertise-peer-urls https://{address(host)}:2380 --initial-cluster {members}",
                    ["", f"--name host1 --initial-advertise-peer-urls https://{address('host1')}:2380 --initial-cluster {members}"],
                    f"{PEER_URL}|{other_cluster}|same (member|ID)|copy of|belongs to",
                ),
                token=Argument("--initial-cluster-token restored", [""], f"token|{other_cluster}"),
            ),
            Step("chown", on(host, "chown -R etcd: /var/lib/etcd"), "permission|owne|not (be )?(read|writ)"),
            Step("start", restart(host), NOT_STARTED),
        ]

    # --- Clients -----------------------------------------------------------------------------------

    def client(self):
        def request(certificate="client", scheme="https"):
            files = f"--cert $ca_directory/{certificate}.pem --key $ca_directory/{certificate}-key.pem" if certificate else ""
            endpoints = ",".join(f"{scheme}://{address(host)}:2379" for host in self.targets)
            tls = f"--cacert $ca_directory/ca.pem {files}" if scheme == "https" else ""
            return f"run_on_bridge $client_etcdctl --endpoints {endpoints} --command-timeout 1s {tls}"

        summary, application, cause = self.random.choice([
            ("has an expired certificate", f"{request('expired-client')} put /app v", "expired"),
            ("has a certificate of another CA", f"{request('foreign/ca/client')} put /app v", "unknown (CA|authority)|(provide|no|bad) (a )?certificate"),
            ("has no certificate", f"{request('')} put /app v", "(provide|no|without) (a |client )*certificate"),
            ("does not use TLS", f"{request(scheme='http')} put /app v", "TLS handshake|without TLS|plain"),
            ("writes too large a value", f"yes | head -c 1700000 | {request()} put /app", "too large|max.request.bytes|InvalidArgument"),
            ("uses an expired lease", f"{request()} put --lease 1234 /app v", "lease|NotFound"),
        ])
        return Mistake("client", f"a client {summary}", [[cause]], application=application)


PEER_URL = "peer.URL"
NOT_STARTED = r"not (been )?(started|running)|never started|\b(stopped|inactive)\b"


@dataclass
class Argument:
    right: str
    wrong: list
    cause: str


class Step:
    """A command of a procedure. `if_omitted` is the cause if it is left out; without one, it is never left out."""

    def __init__(self, name, command, if_omitted="", **arguments):
        self.name, self.command, self.if_omitted, self.arguments = name, command, if_omitted, arguments

    def spell(self, **wrong):
        return self.command.format(**{name: wrong.get(name, each.right) for name, each in self.arguments.items()}) if self.arguments else self.command


def peer_url_argument(option, host, port):
    wrong = [f"http://{address(host)}:{port}", f"https://{address(host)}:2379", f"https://10.77.0.19:{port}", f"https://localhost:{port}"]
    return Argument(f"{option} https://{address(host)}:{port}", [f"{option} {url}" for url in wrong], PEER_URL)


def member_at(host):
    """Finds the entry by exclusion, because its name and its URL may both be wrong."""
    others = "|".join(f", {other}," for other in HOSTS if other != host)
    return f"$(etcdctl_on host1 member list | grep -vE '{others}' | cut -d , -f 1)"
