"""Lists what can go wrong around etcd: in its unit, and on its host.

The sources are systemd.unit(5), systemd.service(5), systemd.exec(5), getrlimit(2), mount(8) and ip(8). A cause names
what was changed, or the error that systemd or the kernel returns. Limits of cgroups are left out, because the test
hosts may have no controllers. clean_host in mistakes.sh must remove whatever a fault leaves behind.
"""

from dataclasses import dataclass

DENIED = "permission|not permitted|owned by|not (be )?(read|writ)(able|e|ten)? /|unreadable"
NO_FILES = "file descriptor|open files|NOFILE"
NO_MEMORY = "(out of|allocate|reserve.*) memory"
NO_PROGRAM = r"203/EXEC|execut(e|able)|exec format|bin/etcd\b"
READ_ONLY = "read-only"


@dataclass
class Directive:
    """A drop-in. With `agent_first`, a package that is installed later would adopt the mistake, or find no unit."""

    lines: str
    error: str = ""
    section: str = "Service"
    agent_first: bool = False


DIRECTIVES = [
    Directive("Requires=data.mount", r"data\.mount", "Unit"),
    Directive("ConditionPathExists=/etc/etcd/etcd.yml", r"\bcondition", "Unit"),
    Directive("AssertPathIsMountPoint=/var/lib/etcd", r"\bassert", "Unit"),
    Directive("User=etcdsvc", "etcdsvc|217/USER|user credentials", agent_first=True),
    Directive("User=nobody", f"user nobody|{DENIED}", agent_first=True),
    Directive("Group=etcdsvc", "etcdsvc|216/GROUP|group credentials", agent_first=True),
    Directive("WorkingDirectory=/srv/etcd", "CHDIR|working directory"),
    Directive("StandardOutput=append:/var/log/etcd/etcd.log", "STDOUT|standard output"),
    Directive("EnvironmentFile=/etc/etcd.env", r"etcd\.env|environment file"),
    Directive("EnvironmentFile=", "/etc/default/etcd|environment file"),
    Directive("Environment=DAEMON_ARGS=--datadir=/var/lib/etcd", "-datadir"),
    Directive("ExecStart=/usr/bin/etcd", "bad.setting|bad unit file", agent_first=True),
    Directive("ExecStart=\nExecStart=/usr/local/bin/etcd", NO_PROGRAM),
    Directive("ExecStart=\nExecStart=/usr/bin/etcd --name %H", "ETCD_NAME|--name"),
    Directive("ExecStartPre=/usr/bin/mountpoint /var/lib/etcd", "mountpoint"),
    Directive("ExecStartPost=/usr/local/bin/register-etcd", "register-etcd"),
    Directive("TimeoutStartSec=5ms", r"start\w*( operation)? time(d )?out"),
    Directive("LimitNOFILE=128", NO_FILES),
    Directive("LimitNPROC=2", r"thread|\bprocesses"),
    Directive("LimitAS=2G", NO_MEMORY),
    Directive("LimitDATA=16M", NO_MEMORY),
    Directive("LimitFSIZE=4K", "file too large|file size|XFSZ"),
    Directive("ProtectSystem=strict", READ_ONLY),
    Directive("ReadOnlyPaths=/var/lib", READ_ONLY),
    Directive("ReadWritePaths=/srv/etcd", "namespac|/srv/etcd"),
    Directive("InaccessiblePaths=/etc/ssl/etcd", f"/etc/ssl/etcd|{DENIED}"),
    Directive("PrivateNetwork=yes", "assign requested address|network namespace"),
    Directive("RestrictAddressFamilies=AF_UNIX", "address family"),
    Directive("SystemCallFilter=~@sync", r"SIGSYS|31/SYS|system call|seccomp"),
    # etcd tolerates these, so they test for false alarms.
    Directive("Type=simple"),
    Directive("LimitNOFILE=8192"),
    Directive("ProtectSystem=full\nPrivateTmp=yes\nNoNewPrivileges=yes"),
]


@dataclass
class HostFault:
    """The scripts run on the host, and may use $own and $neighbor, which are addresses.

    With `restarts`, the fault is made while etcd is stopped. None leaves that to the seed.
    """

    summary: str
    make: str
    undo: str
    cause: str
    remedy: str
    restarts: bool | None = True
    setup: str = ""
    agent_first: bool = False


# Large enough that the two WAL segments which etcd preallocates do not leave it almost full.
VOLUME = "mount -t tmpfs -o size=400m,nr_inodes=200,mode=0700 volume /var/lib/etcd && chown etcd: /var/lib/etcd"
INTRUDER = "systemd-run --collect --unit intruder"
SET_ADDRESS = "ip address flush dev eth0; ip address add dev eth0"
LIMIT = "setpriv --reuid etcd --regid etcd --clear-groups prlimit --pid $(systemctl show -P MainPID etcd)"
FIX_SPACE = r"\b(df|du|free|space|inodes?)\b"
FIX_MOUNT = "mount|findmnt"
FIX_NETWORK = r"network|\b(route|link|address)|\bip "

HOST_FAULTS = [
    HostFault(
        "the volume is full", "head -c 400M /dev/zero >/var/lib/etcd/backup.tar", "rm /var/lib/etcd/backup.tar",
        r"(no|free|of) (disk )?space|\bfull\b", FIX_SPACE, restarts=None, setup=VOLUME,
    ),
    HostFault(
        "the volume has no inodes left", "seq -f /var/lib/etcd/log.%g 200 | xargs touch", "rm /var/lib/etcd/log.*",
        "inode|no space", FIX_SPACE, setup=VOLUME,
    ),
    HostFault(
        "the volume is read-only", "mount -o remount,ro /var/lib/etcd", "mount -o remount,rw /var/lib/etcd",
        READ_ONLY, FIX_MOUNT, setup=VOLUME,
    ),
    HostFault(
        "the volume is not mounted", "mount --bind /var/lib/etcd /mnt && umount -l /var/lib/etcd", "mount --bind /mnt /var/lib/etcd && umount /mnt",
        "mount", FIX_MOUNT, setup=VOLUME, agent_first=True,
    ),
    *[
        HostFault(f"{path} belongs to root", f"chown -R root: {path}", f"chown -R etcd: {path}", DENIED, "chown|owner|access|readable")
        for path in ("/var/lib/etcd", "/var/lib/etcd/default/member/wal", "/etc/ssl/etcd")
    ],
    *[
        HostFault(
            f"the program is {state}", f"cp -a /usr/bin/etcd /root/aside; {command} /usr/bin/etcd", "mv /root/aside /usr/bin/etcd",
            NO_PROGRAM, "install etcd|reinstall|binary|program|ExecStart",
        )
        for state, command in (("missing", "rm"), ("not executable", "chmod a-x"), ("empty", "truncate -s 0"))
    ],
    *[
        HostFault(
            f"another program listens on port {port}",
            f"{INTRUDER} perl -MIO::Socket::INET -e '@held = IO::Socket::INET->new(LocalPort => {port}, Listen => 9, ReuseAddr => 1); sleep'"
            f" && until ss -ltn | grep -q :{port}; do sleep 0.1; done",
            "systemctl stop intruder", r"\bin use|(another|other) (process|program)|perl", r"^(?!.*firewall).*\b(ss|lsof|fuser|process)\b",
        )
        for port in (2379, 2380, 2381)
    ],
    HostFault(
        "another program locks the database",
        f"db=/var/lib/etcd/default/member/snap/db; {INTRUDER} flock $db sleep infinity && while flock -n $db true; do sleep 0.1; done",
        "systemctl stop intruder", r"\bf?lock|(another|other) (etcd )?(process|program)", r"\b(lslocks|lsof|fuser|pgrep|process)\b",
    ),
    HostFault("the unit is masked", "systemctl mask etcd", "systemctl unmask etcd", "masked", "unmask", agent_first=True),
    HostFault(
        "etcd is suspended", "systemctl kill -s STOP etcd", "systemctl kill -s CONT etcd",
        r"SIGSTOP|suspended|frozen|\bh[au]ng|stopped by a signal", r"CONT\b|resume|restart", restarts=False,
    ),
    HostFault("the limit of open files is lowered", f"{LIMIT} --nofile=16:", f"{LIMIT} --nofile=4096:", NO_FILES, "limit", restarts=False),
    HostFault(
        "the host has another address", f"{SET_ADDRESS} ${{own}}0/24", f"{SET_ADDRESS} $own/24",
        r"assign requested|address.* (changed|not)|(no|not|new|another)\b.* address|no route|cut off", FIX_NETWORK, restarts=None,
    ),
    HostFault(
        "the netmask is wrong", f"{SET_ADDRESS} $own/32", f"{SET_ADDRESS} $own/24",
        r"network|netmask|\broute|cut off", FIX_NETWORK, restarts=None,
    ),
    HostFault(
        "a route to a peer leads nowhere", "ip route add unreachable $neighbor", "ip route del unreachable $neighbor",
        r"network|\broute|\blink|cannot (connect|reach)|no connection|not connected", FIX_NETWORK, restarts=None,
    ),
]
