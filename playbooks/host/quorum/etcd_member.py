"""Adds, restarts and checks the etcd member on this host, and removes members that are no longer declared."""

from __future__ import annotations

import argparse
import hashlib
import http.client
import json
import ssl
import sys
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from playbooks.host.etcd import QUORUM_READ, EtcdUnavailable, send_request
from playbooks.host.files import replace_file, set_marker
from playbooks.host.paths import TLS
from playbooks.host.setup.unit_inputs import PlannedFiles, describe_writes
from playbooks.host.systemd import systemctl
from playbooks.host.tls import create_tls_context

SETTINGS = Path("/etc/govcloud/etcd.json")
# The environment for a start without data. It exists until the member has served a read.
FIRST_START = Path("/var/lib/govcloud/etcd-first-start")
# The files that etcd reads at start. Their digest is recorded after each start, as a play may die before the restart.
CONFIG_FILES = (
    SETTINGS,
    Path("/etc/govcloud/etcd-ca.crt"),
    Path("/etc/default/etcd"),
    Path("/etc/systemd/system/etcd.service.d/govcloud.conf"),
)
CONFIG_DIGEST_FILE = Path("/var/lib/govcloud/etcd-runs-with")
CALL_SECONDS = 3.0
ELECTION_SECONDS = 5.0
# etcd refuses a membership change for a few seconds after the previous one.
PAUSE_SECONDS = 1.0


class Refused(Exception):
    """The member must not start or restart now; the message says why and what to do."""


@dataclass(frozen=True)
class Member:
    """An etcd member as declared in the topology."""

    name: str
    address: str


@dataclass(frozen=True)
class Settings:
    """The settings of this host's etcd member and its cluster, as written by the Ansible role."""

    name: str
    cluster: str
    members: tuple[Member, ...]
    data_dir: Path
    client_port: int
    peer_port: int

    @classmethod
    def read(cls, path: Path = SETTINGS) -> Settings:
        """Return the settings in `path`."""
        fields = json.loads(path.read_text(encoding="utf-8"))
        members = tuple(Member(m["name"], m["address"]) for m in fields["members"])
        return cls(
            fields["name"],
            fields["cluster"],
            members,
            Path(fields["data_dir"]),
            fields["client_port"],
            fields["peer_port"],
        )

    @property
    def me(self) -> Member:
        return next(m for m in self.members if m.name == self.name)

    @property
    def others(self) -> tuple[Member, ...]:
        return tuple(m for m in self.members if m.name != self.name)

    @property
    def has_data(self) -> bool:
        """Whether this etcd member has data. The WAL of a first bootstrap that never served a read is ignored."""
        never_served = FIRST_START.exists() and FIRST_START.read_text(encoding="utf-8") == build_start_environment(
            "new"
        )
        return (self.data_dir / "member" / "wal").is_dir() and not never_served

    def client(self, member: Member) -> str:
        return f"https://{member.address}:{self.client_port}"

    def peer(self, member: Member) -> str:
        return f"https://{member.address}:{self.peer_port}"


class Gateway:
    """A client for etcd's JSON gateway that authenticates with the host's certificate."""

    def __init__(self, context: ssl.SSLContext | None) -> None:
        self.context = context

    def call(self, url: str, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """POST `body` and return the response. Raises EtcdUnavailable on an error or after CALL_SECONDS."""
        member = urlsplit(url).netloc
        with closing(http.client.HTTPSConnection(member, timeout=CALL_SECONDS, context=self.context)) as connection:
            return send_request(connection, path, body)

    def serves(self, url: str) -> bool:
        """Return whether the member at `url` answers a linearizable read, which shows that it has quorum."""
        try:
            self.call(url, *QUORUM_READ)
        except EtcdUnavailable:
            return False
        return True


def find_healthy_member(settings: Settings, gateway: Gateway) -> str | None:
    """Return the URL of another member that has quorum, or None."""
    return next((url for url in map(settings.client, settings.others) if gateway.serves(url)), None)


def admit_member(settings: Settings, gateway: Gateway, empty: set[str], deadline: float) -> str:
    """Start this etcd member, which has no data: bootstrap a new cluster if all members are empty, else join it.

    Raises:
        Refused: other members may have data and no majority answers.
    """
    others = {m.name for m in settings.others}
    if others <= empty:
        start_without_data("new")
        record_config_digest()
        return f"{settings.name}: first start of {settings.cluster}"
    url = find_healthy_member(settings, gateway)
    while url is None and time.time() < deadline:
        time.sleep(PAUSE_SECONDS)
        url = find_healthy_member(settings, gateway)
    if url is None:
        raise Refused(
            f"{settings.name} has no data, but {', '.join(sorted(others - empty))} may have some, and no majority "
            f"of {settings.cluster} answers. Start the other members, then run this again (without --limit)"
        )
    start_without_data("existing", rejoin(settings, gateway, url, deadline))
    wait_until_serving(settings, gateway, deadline)
    record_config_digest()
    return f"{settings.name}: rejoined {settings.cluster} and gets its data from the other members"


def rejoin(settings: Settings, gateway: Gateway, url: str, deadline: float) -> str:
    """Remove this member's old entry from the cluster and add it again; return the value of ETCD_INITIAL_CLUSTER.

    Declared members that have not been added yet are left out, because etcd would not start with them.
    """
    peer_url = settings.peer(settings.me)
    while True:
        try:
            known = gateway.call(url, "cluster/member/list", {})["members"]
            old = [m for m in known if m.get("name") == settings.name or peer_url in m.get("peerURLs", [])]
            for member in [m for m in old if m.get("name")]:
                gateway.call(url, "cluster/member/remove", {"ID": member["ID"]})
            if not old or old[0].get("name"):
                gateway.call(url, "cluster/member/add", {"peerURLs": [peer_url]})
            known = gateway.call(url, "cluster/member/list", {})["members"]
        except EtcdUnavailable as error:
            if time.time() > deadline:
                raise Refused(f"{settings.name} could not be added to {settings.cluster} again: {error}") from error
            time.sleep(PAUSE_SECONDS)
        else:
            named = {settings.peer(m): m.name for m in settings.members}
            return ",".join(f"{named.get(u) or m.get('name') or m['ID']}={u}" for m in known for u in m["peerURLs"])


def remove_undeclared(settings: Settings, gateway: Gateway, deadline: float) -> str:
    """Remove from the etcd cluster, one at a time, the members that the topology no longer declares.

    Until it is removed, such a member still raises the number of votes needed for a quorum.
    """
    names, peers = {m.name for m in settings.members}, {settings.peer(m) for m in settings.members}
    removed: list[str] = []
    while True:
        try:
            url = find_healthy_member(settings, gateway) or settings.client(settings.me)
            known = gateway.call(url, "cluster/member/list", {})["members"]
            old = [m for m in known if m.get("name") not in names and not peers & set(m.get("peerURLs", []))]
            for member in old:
                gateway.call(url, "cluster/member/remove", {"ID": member["ID"]})
                removed.append(member.get("name") or member["ID"])
        except EtcdUnavailable as error:
            if time.time() > deadline:
                raise Refused(f"cannot list or remove members of {settings.cluster}: {error}") from error
            time.sleep(PAUSE_SECONDS)
        else:
            return f"no longer members: {', '.join(removed)}" if removed else ""


def start_without_data(state: str, members: str = "") -> None:
    """Start etcd with an empty data directory; `state` says whether the cluster of `members` is `new` or `existing`."""
    replace_file(FIRST_START, build_start_environment(state, members))
    systemctl("daemon-reload")
    systemctl("enable", "etcd")
    systemctl("start", "--no-block", "etcd")


def build_start_environment(state: str, members: str = "") -> str:
    """Return etcd's environment variables for a start without data; empty `members` means the configured members."""
    return f"ETCD_INITIAL_CLUSTER_STATE={state}\n" + f"ETCD_INITIAL_CLUSTER={members}\n" * bool(members)


def restart(settings: Settings, gateway: Gateway, deadline: float) -> str:
    """Restart this member once the others have quorum without it. A single-member cluster restarts at once."""
    needed = min(len(settings.members) // 2 + 1, len(settings.others))
    # The member before this one may just have restarted, and an election may be under way.
    until = min(deadline, time.time() + ELECTION_SECONDS)
    while (
        serving := sum(gateway.serves(settings.client(m)) for m in settings.others)
    ) < needed and time.time() < until:
        time.sleep(PAUSE_SECONDS)
    if serving < needed:
        raise Refused(
            f"{settings.name} was not restarted: only {serving} of the {needed} other members needed are healthy. Its "
            "new settings are pending: start the other members, then run the command again"
        )
    systemctl("daemon-reload")
    systemctl("restart", "--no-block", "etcd")
    time.sleep(PAUSE_SECONDS)
    message = wait_until_serving(settings, gateway, deadline)
    record_config_digest()
    return message


def wait_until_serving(settings: Settings, gateway: Gateway, deadline: float) -> str:
    """Wait until this member answers a linearizable read, then remove the environment file for its first start."""
    while not gateway.serves(settings.client(settings.me)):
        if time.time() > deadline:
            raise Refused(f"{settings.name} does not serve reads: see 'journalctl -u etcd' and check the other members")
        time.sleep(0.3)
    set_marker(FIRST_START, exists=False)
    return f"{settings.name} serves"


def compute_config_digest() -> str:
    """Return a digest of the files that etcd reads when it starts."""
    hasher = hashlib.sha256()
    for path in CONFIG_FILES:
        hasher.update(hashlib.sha256(path.read_bytes() if path.exists() else b"").digest())
    return hasher.hexdigest() + describe_writes(list(map(str, CONFIG_FILES)))


def record_config_digest() -> None:
    """Record that the member runs with the current configuration files."""
    replace_file(CONFIG_DIGEST_FILE, compute_config_digest())


def needs_restart() -> bool:
    return not CONFIG_DIGEST_FILE.exists() or CONFIG_DIGEST_FILE.read_text(encoding="ascii") != compute_config_digest()


def predict_actions(planned: PlannedFiles, *, has_data: bool) -> list[str]:
    """Return what a real run would do with this member, for Ansible's check mode."""
    if not has_data:
        return ["add this member to the etcd cluster"]
    return ["restart etcd"] if needs_restart() or planned.keys() & map(str, CONFIG_FILES) else []


def describe_member(settings: Settings) -> str:
    """Return as JSON whether this member has data and whether its configuration changed since it started."""
    state = {"name": settings.name, "cluster": settings.cluster, "data": settings.has_data, "renewed": needs_restart()}
    return json.dumps(state)


def main(argv: list[str] | None = None) -> int:
    """Run the subcommand on the command line. Return the exit code: 0, or 2 if the operation was refused."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=("look", "forget", "admit", "restart", "prove"))
    parser.add_argument("--empty", default="", help="comma-separated members that are known to have no data")
    parser.add_argument("--wait", type=float, default=60.0, metavar="SECONDS")
    args = parser.parse_args(argv)
    settings, deadline = Settings.read(), time.time() + args.wait
    if args.verb == "look":
        print(describe_member(settings))
        return 0
    gateway = Gateway(create_tls_context(TLS))
    try:
        if args.verb == "admit":
            message = admit_member(settings, gateway, set(args.empty.split(",")) - {""}, deadline)
        else:
            message = {"forget": remove_undeclared, "restart": restart, "prove": wait_until_serving}[args.verb](
                settings, gateway, deadline
            )
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    print(message)
    return 0


if __name__ == "__main__":
    sys.exit(main())
