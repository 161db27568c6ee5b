"""Makes a unit for etcd, with its environment files, from a seed. units.py runs it.

The generator does not know what the result means: systemd and etcd decide that. It only spells the same few settings
in as many ways as it can. A result that etcd does not start with is no error.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field

# The member has two peers that never run, so that it waits for them, and a start without its data is unsafe.
PEER_URL = "http://127.0.0.1:22380"
CLIENT_URL = "http://127.0.0.1:22379"
ABSENT_PEERS = "b=http://127.0.0.1:22381,c=http://127.0.0.1:22382"

DIRECTORY_NAMES = ["data", "data", "my data", "größe", "it's", 'a"b', "a\\b", "a$b", "${X}", "a#b", "a;b", "a=b", "100%", "a,b", "[1]"]
MEMBER_NAMES = ["m1", "m1", "node 1", "etcd-ä", "-a", "a'b", "a$$b", "0"]


@dataclass
class Case:
    """A unit's [Service] lines, the files that it needs, and the variables that systemd is to give to all services."""

    unit: str
    directory: str
    lines: list[str] = field(default_factory=list)
    files: dict[str, bytes] = field(default_factory=dict)
    manager_variables: dict[str, str] = field(default_factory=dict)


def rare_forms(etcd: str) -> list[Case]:
    """Returns one plain unit for each form that is easily misread. OWN stands for the name of its directory."""
    settings = (
        f"Environment=ETCD_NAME=a ETCD_INITIAL_CLUSTER=a={PEER_URL},{ABSENT_PEERS} ETCD_LISTEN_PEER_URLS={PEER_URL}"
        f" ETCD_INITIAL_ADVERTISE_PEER_URLS={PEER_URL} ETCD_LISTEN_CLIENT_URLS={CLIENT_URL} ETCD_ADVERTISE_CLIENT_URLS={CLIENT_URL}"
    )
    start, data = f"ExecStart={etcd}", "ETCD_DATA_DIR=/var/lib/OWN/data\n"
    forms: dict[str, tuple[list[str], dict[str, str]]] = {
        "latin1": ([start, "EnvironmentFile=/etc/OWN/a"], {"a": "# Größe\n" + data}),
        "argv0": ([f"ExecStart=@{etcd} member --data-dir /var/lib/OWN/data"], {}),
        "home": ([start + " --data-dir OWN/data", "WorkingDirectory=~"], {}),
        "hidden": ([start, "EnvironmentFile=/etc/OWN/*"], {"a": data, ".a.swp": "ETCD_WAL_DIR=/var/lib/OWN/wrong\n"}),
        "backslash": ([start + " $ARGS", "EnvironmentFile=/etc/OWN/a"], {"a": "ARGS='--data-dir /var/lib/OWN/my\\ data'\n"}),
    }
    cases = []
    for form, (lines, files) in forms.items():
        own = f"generated-{form}"
        cases.append(Case(
            f"{own}.service",
            f"/var/lib/{own}",
            ["User=etcd", settings, *(line.replace("OWN", own) for line in lines)],
            {f"/etc/{own}/{name}": text.replace("OWN", own).encode("latin-1") for name, text in files.items()},
        ))
    return cases


class Generator:
    """Builds one case."""

    def __init__(self, seed: int, etcd: str) -> None:
        self.random = random.Random(seed)
        self.etcd = etcd
        self.case = Case(f"generated-{seed}.service", f"/var/lib/generated-{seed}")
        self.arguments: list[str] = []
        self.file_lines: list[str] = []
        self.variables = 0

    def generate(self) -> Case:
        """Returns the case."""
        name = self.random.choice(MEMBER_NAMES)
        settings = {
            "name": name,
            "initial-cluster": f"{name}={PEER_URL},{ABSENT_PEERS}",
            "listen-peer-urls": PEER_URL,
            "initial-advertise-peer-urls": PEER_URL,
            "listen-client-urls": CLIENT_URL,
            "advertise-client-urls": CLIENT_URL,
        }
        settings.update(self.random.sample(self.unusual_settings(), self.random.randint(0, 2)))
        steps = [*settings.items(), ("data-dir", "")]
        self.random.shuffle(steps)
        for flag, value in steps:
            if flag == "data-dir":
                self.add_data_directory()
            else:
                self.add_setting(flag, value)
        self.add_distractions()
        self.add_environment_files()
        self.case.lines += ["User=etcd", self.exec_start()]
        return self.case

    def chance(self, probability: float) -> bool:
        """Returns true with that probability."""
        return self.random.random() < probability

    def unusual_settings(self) -> list[tuple[str, str]]:
        """Returns settings whose values are empty, have spaces or look like flags."""
        return [
            ("wal-dir", ""),
            ("wal-dir", f"{self.case.directory}/wal {self.random.choice(DIRECTORY_NAMES)}"),
            ("cors", "http://a.example:80, http://b.example:80"),
            ("quota-backend-bytes", "-1"),
            ("initial-cluster-token", "--not a flag"),
            ("initial-cluster-token", '{"a": 1, "b": [2]}'),
            ("snapshot-count", "5000"),
        ]

    def add_data_directory(self) -> None:
        """Places the data by an absolute path, a relative one, or one of systemd's variables."""
        leaf = self.random.choice(DIRECTORY_NAMES)
        own = self.case.directory.rsplit("/", 1)[1]
        form = self.random.randrange(10)
        if form < 2:
            kind = self.random.choice(["State", "Cache", "Logs"])
            self.case.lines.append(f"{kind}Directory={own}")
            self.arguments.append(f"--data-dir=${{{kind.upper()}_DIRECTORY}}/data")
        elif form == 2:
            self.arguments += ["--data-dir", f"${{HOME}}/{own}/${{USER}}"]
        elif form == 3:
            self.case.lines.append("WorkingDirectory=" + self.random.choice(["~", "-~"]))
            self.add_setting("data-dir", f"{own}/{leaf}")
        elif form == 4:
            self.case.lines.append(f"WorkingDirectory={self.random.choice(['', '-'])}{self.case.directory}")
            self.add_setting("data-dir", leaf)
        elif form == 5 and self.chance(0.5):
            self.case.lines.append("WorkingDirectory=-/no/such/directory")
            self.add_setting("data-dir", f"var/lib/{own}/{leaf}")
        elif form == 6 and self.chance(0.5):
            self.case.lines.append("PassEnvironment=container")
            self.arguments.append(f"--data-dir={self.case.directory}/${{container}}")
        else:
            self.add_setting("data-dir", f"{self.case.directory}/{leaf}")

    def add_setting(self, flag: str, value: str) -> None:
        """Passes a value as a flag, as etcd's variable, or through a variable of the unit."""
        dashes = self.random.choice(["--", "--", "-"])
        form = self.random.randrange(7)
        if form == 0:
            self.arguments += [dashes + flag, self.unit_word(value.replace("$", "$$"))]
        elif form == 1:
            self.arguments.append(self.unit_word(f"{dashes}{flag}={value}".replace("$", "$$")))
        elif form == 2:
            self.arguments += [dashes + flag, f"${{{self.define(value)}}}"]
        elif form == 3:
            self.arguments.append(f"{dashes}{flag}=${{{self.define(value[:3])}}}${{{self.define(value[3:])}}}")
        elif form == 4:
            self.arguments.append("$" + self.define(f" {dashes}{flag}  {self.quote(value)}"))
        else:
            self.assign("ETCD_" + flag.upper().replace("-", "_"), value)

    def quote(self, value: str) -> str:
        """Spells a value as one word for systemd's splitting, with quotes or with backslashes."""
        quote = self.random.choice(["'", '"', ""]) if value else '"'
        special = "\\" + (quote or " '\"")
        return quote + "".join("\\" + c if c in special else c for c in value) + quote

    def unit_word(self, value: str) -> str:
        """Spells a value as one word of a unit file."""
        text = value.replace("%", "%%")
        if text and not set(text) & set(" '\"\\;") and self.chance(0.7):
            return text
        quote = self.random.choice("'\"")
        text = text.replace("\\", "\\\\").replace(quote, "\\" + quote)
        return quote + (text.replace(" ", self.random.choice(["\\s", "\\x20"])) if self.chance(0.2) else text) + quote

    def define(self, value: str) -> str:
        """Assigns the value to a new variable, and returns its name."""
        self.variables += 1
        name = f"GENERATED_{self.variables}"
        self.assign(name, value)
        return name

    def assign(self, name: str, value: str) -> None:
        """Sets a variable in the unit, in a file or in systemd, at times above an assignment that it overrides."""
        form = self.random.randrange(10)
        if form == 0:
            self.case.manager_variables[name] = value
        elif form < 4:
            if self.chance(0.2):
                self.case.manager_variables[name] = "overridden"
            self.case.lines.append("Environment=" + self.unit_word(f"{name}={value}"))
        else:
            if self.chance(0.2):
                self.case.lines.append(f"Environment={name}=overridden")
            blank = self.random.choice(["", "", "", " ", "\t"])
            self.file_lines.append(f"{blank}{name}{blank}={blank}{self.file_value(value)}{blank}")

    def file_value(self, value: str) -> str:
        """Spells a value for an environment file."""
        form = self.random.randrange(4)
        if form == 0 and "'" not in value:
            return f"'{value}'"
        if form == 1 and len(value) > 4 and "'" not in value:
            return f"'{value[:2]}' \"\"'{value[2:]}'"
        if form == 2:
            return "".join("\\" + c if c in " '\"\\" else c for c in value)
        middle = len(value) // 2
        halves = ["".join("\\" + c if c in '"\\' else c for c in half) for half in (value[:middle], value[middle:])]
        return '"' + self.random.choice(["", "", "\\\n"]).join(halves) + '"'

    def add_distractions(self) -> None:
        """Adds what looks like a setting, and has no effect on etcd."""
        wrong = f"{self.case.directory}/wrong"
        comments = [f"# ETCD_DATA_DIR={wrong}", f";ETCD_NAME={wrong}"]
        for line in [f"export ETCD_DATA_DIR={wrong}", *comments, "no assignment", f"ETCD_wal_dir={wrong}"]:
            if self.chance(0.15):
                self.file_lines.insert(self.random.randint(0, len(self.file_lines)), line)
        if self.chance(0.2):
            unset = "UnsetEnvironment=ETCD_FORCE_NEW_CLUSTER" + self.random.choice(["", "=true"])
            self.case.lines += ["Environment=ETCD_FORCE_NEW_CLUSTER=true", unset]
        if self.chance(0.2):
            self.arguments.insert(0, self.random.choice(["$UNSET", "--pre-vote", "--pre-vote=false"]))

    def add_environment_files(self) -> None:
        """Spreads the assignments over two files, which are named one by one or by a pattern."""
        directory = "/etc/" + self.case.unit + ".env"
        middle = self.random.randint(0, len(self.file_lines))
        for name, lines in (("10-a", self.file_lines[:middle]), ("20-b", self.file_lines[middle:])):
            ending = self.random.choice(["\n", "\n", "\r\n"])
            header = self.random.choice([b"", b"", "# Größe\n".encode("latin-1"), "\ufeff# etcd\n".encode()])
            self.case.files[f"{directory}/{name}"] = header + (ending.join(lines) + self.random.choice([ending, ""])).encode()
        self.case.files[f"{directory}/.20-b.swp"] = f"ETCD_MAX_WALS=9\nETCD_WAL_DIR={self.case.directory}/wrong\n".encode()
        patterns = [["/10-a", "/20-b"], ["/*"], ["/[12]0-?"], ["*/*-[!c]"], ["/10-*", "/{none}*", "/20-b"]]
        for pattern in self.random.choice(patterns):
            self.case.lines.append(f"EnvironmentFile={'-' if 'none' in pattern or self.chance(0.5) else ''}{directory}{pattern}")

    def exec_start(self) -> str:
        """Returns the command, at times with a prefix or a launcher."""
        arguments = self.random.choice([" ", " ", " \\\n    "]).join(self.arguments)
        forms = [
            f"{self.etcd} {arguments}",
            f"{self.etcd} {arguments}",
            f"{self.etcd} {arguments}",
            f"@{self.etcd} member {arguments}",
            f"-{self.etcd} {arguments}",
            f"/usr/bin/nice -n 5 /usr/bin/ionice -c2 {self.etcd} {arguments}",
            f"/usr/bin/env GOGC=50 {self.etcd} {arguments}",
        ]
        if not set(arguments) & set("'\"\\"):
            shell = self.random.choice(["/bin/sh -c 'exec", "/bin/bash -c 'GOMAXPROCS=$(nproc)"])
            forms += [f"{shell} {self.etcd} {arguments}'"] * 3
        return "ExecStart=" + self.random.choice(forms)
