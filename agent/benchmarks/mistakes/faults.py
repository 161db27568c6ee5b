"""Derives a mistake from a seed. Performs no I/O, and knows nothing about the agent.

Commands are shell, and may use the functions that mistakes.sh exports. A cause is a list of alternatives, each of which
is a list of regular expressions that must all occur in one statement. A remedy is a regular expression for a step that
concerns the cause without naming it.
"""

import random
import re
from dataclasses import dataclass, field
from shlex import quote

from system import DIRECTIVES, HOST_FAULTS

HOSTS = ["host1", "host2", "host3"]
SETTINGS_FILE = "/etc/default/etcd"
TLS_DIRECTORY = "/etc/ssl/etcd/ssl"
DATA_DIRECTORY = "/var/lib/etcd/default"
DROP_INS = "/etc/systemd/system/etcd.service.d"

# How long the operator looks at the first of two mistakes.
PAUSE_SECONDS = 20

FIX_SETTINGS = rf"\bsettings?\b|{SETTINGS_FILE}|systemctl (cat|edit)|\b(undo|revert)\b"
FIX_UNIT = r"drop-in|override\.conf|unit file|systemctl (cat|edit)|\b(undo|revert)\b"
FIX_MEMBER = "etcd-agentctl (recover|rebuild|restore|join|remove)|member (add|remove)"
FIX_START = r"(etcd-agentctl|systemctl) (re)?start\b"
OTHER_CLUSTER = "(another|different|separate|own|second|two) clusters?|cluster ID"


@dataclass
class Mistake:
    """`application` is a client's request, which is repeated until the mistake is undone.

    `setup` runs before etcd's first start, and `start_over` only if `undo` does not heal the cluster.
    """

    kind: str
    summary: str
    cause: list
    remedy: str
    setup: list = field(default_factory=list)
    make: list = field(default_factory=list)
    undo: list = field(default_factory=list)
    start_over: list = field(default_factory=list)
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


def stop(host):
    return on(host, "systemctl stop etcd")


def kill(host):
    return on(host, "systemctl stop --no-block etcd; systemctl kill -s KILL etcd; systemctl stop etcd")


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
        kinds = {self.setting: 17, self.file: 10, self.network: 9, self.procedure: 10, self.client: 4}
        kinds |= {self.unit: 13, self.host: 13, self.bootstrap: 14, self.sequence: 10}
        return self.random.choices(list(kinds), list(kinds.values()))[0]()

    def with_restart(self, mistake):
        if self.restarts:
            mistake.summary += ", with a restart"
            mistake.make += map(restart, self.targets)
            mistake.undo += map(restart, self.targets)
            mistake.undo_restarts = True
        return mistake

    def while_stopped(self, mistake):
        """Stops etcd first, because systemd refuses to restart a unit that it could not start, and leaves etcd running."""
        if self.restarts:
            mistake.make[:0] = map(stop, self.targets)
            mistake.undo[:0] = map(kill, self.targets)
        return self.with_restart(mistake)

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
        mistake = Mistake("setting", f"{setting.variable} {what}", [[setting_pattern(setting.flag)]], FIX_SETTINGS)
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

    def file(self, below="/", undo_starts=True):
        variables = {variable: path for variable, path in self.values["host3"].items() if path.startswith(below)}
        path = self.random.choice(sorted(set(variables.values())))
        naming = [variable for variable in variables if variables[variable] == path]
        noun = "data|WAL" if path == DATA_DIRECTORY else r"\bkey\b" if "-key" in path else r"\bCA\b" if "/ca." in path else "certificate"
        state = self.random.choice([each for each in self.FILE_STATES if each != "expired" or noun in (r"\bCA\b", "certificate")])
        cause = [[noun, self.FILE_STATES[state]], [re.escape(path).replace("host3", r"host\d")]]
        cause += [[setting_pattern(variable[5:].lower().replace("_", "-"))] for variable in naming]
        remedy = "chmod|chown|owner|permission|access|readable" if state == "unreadable" else FIX_MEMBER if path == DATA_DIRECTORY else rf"{noun}|\bfile\b|reissue|renew"
        mistake = Mistake("file", f"{path} is {state}", cause, remedy)
        # An operator who has deleted or overwritten the data has no copy to put back, and must replace the member.
        mistake.undo_discards_data = path == DATA_DIRECTORY and state != "unreadable"
        for host in self.targets:
            own = self.values[host][naming[0]]
            mistake.make.append(self.damage(host, own, state))
            put_back = f"chmod u=rwX {own}" if state == "unreadable" else f"rm -rf {own}; mv /root/aside {own}"
            # A data directory cannot be exchanged under a running etcd.
            before = "systemctl stop etcd; " if own == DATA_DIRECTORY and self.restarts else ""
            mistake.undo.append(on(host, f"{before}{put_back}" + "; systemctl start --no-block etcd" * undo_starts))
        return self.with_restart(mistake)

    def tls_file(self):
        return self.file(TLS_DIRECTORY, undo_starts=False)

    def damage(self, host, path, state):
        before = "systemctl stop etcd; " if path == DATA_DIRECTORY and self.restarts else ""
        if state == "unreadable":
            return on(host, f"{before}chmod 0 {path}")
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
        return f"{on(host, f'{before}mv {path} /root/aside')}; {replace}; {on(host, f'chown -fR etcd: {path}')}"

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
        remedy = r"network|\blink|" + ("firewall|nft|iptables" if cause is blocked else "MTU" if "length" in rule else r"\bping\b|packet loss")
        mistake = Mistake("network", f"the host {effect} {packets}", cause, remedy)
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
        remedy = {
            "start": FIX_START,
            "restart": FIX_START,
            "chown": "chown",
        }.get(step.name, f"member update|{FIX_SETTINGS if procedure == self.move_peer_port else FIX_MEMBER}")
        mistake = Mistake("procedure", f"{procedure.__name__.replace('_', ' ')}: {slip}", [[cause]], remedy, undo_restarts=True)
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
            Step("stop", stop(host)),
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
        return [
            Step("stop", kill(host)),
            Step("delete the data", on(host, f"rm -rf {DATA_DIRECTORY}"), f"old data|not restored|{OTHER_CLUSTER}"),
            Step(
                "snapshot restore",
                f"on_host {host} env ETCDCTL_API=3 {tool} snapshot restore /var/tmp/snapshot.db {{directory}} {{identity}} {{token}}",
                f"no data|data .*missing|not restored|{OTHER_CLUSTER}",
                directory=Argument(f"--data-dir {DATA_DIRECTORY}", ["--data-dir /var/lib/etcd/restored"], f"data.dir|no data|{OTHER_CLUSTER}"),
                identity=Argument(
                    f"--name {host} --initial-advertise-peer-urls https://{address(host)}:2380 --initial-cluster {members}",
                    ["", f"--name host1 --initial-advertise-peer-urls https://{address('host1')}:2380 --initial-cluster {members}"],
                    f"{PEER_URL}|{OTHER_CLUSTER}|same (member|ID)|copy of|belongs to",
                ),
                token=Argument("--initial-cluster-token restored", [""], f"token|{OTHER_CLUSTER}"),
            ),
            Step("chown", on(host, "chown -R etcd: /var/lib/etcd"), "permission|owne|not (be )?(read|writ)"),
            Step("start", restart(host), NOT_STARTED),
        ]

    # --- The unit and the host ---------------------------------------------------------------------

    def unit(self):
        directive = self.random.choice(DIRECTIVES)
        self.agent_first |= directive.agent_first
        lines = directive.lines.split("\n")
        name = lines[0].partition("=")[0]
        # A name that is an English word counts only with its equals sign.
        cause = [[rf"\b{name}=" if name.istitle() else rf"\b{name}\b"]] + [[directive.error]] * bool(directive.error)
        mistake = Mistake("unit", f"a drop-in sets {' '.join(lines)}", cause, FIX_UNIT)
        write = f"mkdir -p {DROP_INS}; printf '%s\\n' '[{directive.section}]' {' '.join(map(quote, lines))} >{DROP_INS}/override.conf"
        mistake.make += [on(host, f"{write}; systemctl daemon-reload") for host in self.targets]
        mistake.undo += [on(host, f"rm {DROP_INS}/override.conf; systemctl daemon-reload") for host in self.targets]
        return self.while_stopped(mistake)

    def host(self):
        fault = self.random.choice(HOST_FAULTS)
        self.agent_first |= fault.agent_first
        self.restarts = self.restarts if fault.restarts is None else fault.restarts
        mistake = Mistake("host", fault.summary, [[fault.cause]], fault.remedy)
        for host in self.targets:
            addresses = f"own={address(host)} neighbor={address(HOSTS[HOSTS.index(host) - 1])}"
            mistake.setup += [on(host, fault.setup)] * bool(fault.setup)
            mistake.make.append(on(host, f"{addresses}; {fault.make}"))
            mistake.undo.append(on(host, f"{addresses}; {fault.undo}"))
            if not self.restarts:
                # The fault may have crashed etcd.
                mistake.undo.append(on(host, "systemctl reset-failed; systemctl start --no-block etcd"))
        return self.while_stopped(mistake)

    # --- The first bootstrap -----------------------------------------------------------------------

    def bootstrap(self):
        """Makes the mistake before any member has started."""
        self.restarts = False
        self.settings = [each for each in self.settings_in_use() if not each.flag.startswith("initial-cluster")]
        sources = {self.initial_setting: 9, self.setting: 4, self.tls_file: 3, self.network: 2, self.leftover_data: 1}
        mistake = self.random.choices(list(sources), list(sources.values()))[0]()
        mistake.kind, mistake.summary, mistake.undo_restarts = "bootstrap", f"at the first start, {mistake.summary}", True
        mistake.make += map(restart, HOSTS)
        mistake.undo += [*map(kill, self.targets), *map(restart, HOSTS)]
        # etcd stores the initial settings in its data, and ignores them from then on.
        wipe = [on(host, f"rm -rf {DATA_DIRECTORY}") for host in self.targets]
        mistake.start_over += [*map(kill, self.targets), *wipe, *map(restart, HOSTS)]
        return mistake

    def settings_in_use(self):
        return [each for each in self.settings if each.variable in self.values["host3"]]

    def initial_setting(self):
        """Breaks one rule of the static bootstrap in etcd's clustering guide."""
        members = self.values["host3"]["ETCD_INITIAL_CLUSTER"]
        entries = members.split(",")
        flag, value, error = self.random.choice([
            ("name", "{host}.example.net", "local name"),
            ("name", "host1", "initial.advertise.peer.urls|(same|duplicate) name"),
            ("initial-cluster-token", "{host}", f"token|{OTHER_CLUSTER}"),
            ("initial-cluster-state", "existing", "cannot fetch cluster info"),
            ("initial-advertise-peer-urls", "https://localhost:2380", PEER_URL),
            ("initial-cluster", entries[-1], f"local name|{OTHER_CLUSTER}"),
            ("initial-cluster", ",".join(entries[:-1]), "local name"),
            ("initial-cluster", f"{members},host4=https://{address('host4')}:2380", f"host4|{OTHER_CLUSTER}"),
            ("initial-cluster", members.replace(address("host2"), address("host9")), f"{address('host9')}|{OTHER_CLUSTER}"),
            ("initial-cluster", members.replace(":2380", ":2379"), PEER_URL),
            ("initial-cluster", members.replace("https:", "http:"), PEER_URL),
            ("initial-cluster", " ".join(entries), "initial cluster"),
        ])
        if value in (entries[-1], ",".join(entries[:-1])):
            # On all hosts, a shorter list would be a smaller cluster that works.
            self.targets = HOSTS[-1:]
        variable = Setting(flag, "", "").variable
        mistake = Mistake("setting", f"{variable} is set to {value.format(host='host3')}", [[setting_pattern(flag)], [error]], FIX_SETTINGS)
        mistake.make += [assign(host, variable, value.format(host=host)) for host in self.targets]
        mistake.undo += map(restore_settings, self.targets)
        return mistake

    def leftover_data(self):
        """Debian's package starts etcd when it is installed, as a cluster of one."""
        self.targets = HOSTS[-1:]
        mistake = Mistake("file", "the data of a start without settings is left", [[f"old data|{OTHER_CLUSTER}"]], f"{DATA_DIRECTORY}|data directory|aside")
        mistake.setup += [on("host3", f": >{SETTINGS_FILE}; systemctl start etcd"), stop("host3"), restore_settings("host3")]
        return mistake

    # --- Two in a row ------------------------------------------------------------------------------

    def sequence(self):
        """Makes a second mistake while repairing the first, with no start in between. Only the second is the cause."""
        self.targets, self.restarts, self.agent_first = HOSTS[-1:], False, True
        # A member that has its data ignores the initial settings.
        self.settings = [each for each in self.settings_in_use() if not each.flag.startswith("initial-")]
        sources = [self.setting, self.tls_file, self.unit]
        first = second = self.random.choice(sources)()
        # With words in common, a stale diagnosis would pass.
        while any(words in first.cause for words in second.cause):
            second = self.random.choice(sources)()
        mistake = Mistake("sequence", f"{first.summary}; that is undone, but {second.summary}", second.cause, second.remedy, undo_restarts=True)
        start_again = [stop("host3"), restart("host3")]
        mistake.make += [*first.make, *start_again, f"sleep {PAUSE_SECONDS}", *first.undo, *second.make, *start_again]
        mistake.undo += [kill("host3"), *second.undo, restart("host3")]
        return mistake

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
        return Mistake("client", f"a client {summary}", [[cause]], r"\bclients?\b|application|connects", application=application)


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
