"""The agent of a MySQL member. It admits clients only to the primary, and brings the member back into its group."""

from __future__ import annotations

import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from http.server import ThreadingHTTPServer
from typing import Any

import pymysql

from playbooks.host.files import hold_lock, set_marker
from playbooks.host.mysql import accounts, applier, commit_time, diverged, group, member, records, space, swap, tenants
from playbooks.host.mysql.backup import BACKUP_RECORD, BASE_WANTED
from playbooks.host.mysql.group import Action, Decision, MemberStatus
from playbooks.host.mysql.metrics import write_metrics
from playbooks.host.mysql.received_logs import ReceivedLogs
from playbooks.host.mysql.receiver import Receiver
from playbooks.host.mysql.second_site import (
    ConfirmationWatch,
    PartnerRecord,
    is_receiver_locked_out,
    require_second_site,
)
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import (
    CHECK_PORT,
    HOME,
    STATUS_PORT,
    UNIT,
    Settings,
    ToolFailed,
    load_settings,
    read_record,
    write_record,
)
from playbooks.host.stall import SAMPLE_SECONDS, Volume
from playbooks.host.status_http import REQUEST_TIMEOUT_S, create_status_handler
from playbooks.host.systemd import notify_ready, notify_watchdog, systemctl
from playbooks.host.tls import get_shared_tls_context

QUIET_INTERVAL_S, BUSY_INTERVAL_S, UPKEEP_INTERVAL_S = 0.5, 0.1, 15.0
LINK_TIMEOUT_S = 0.5
STALE_S = 4.0
"""A server that has not answered for this long gets no clients. The others elect its successor after 5 s."""
HUNG_S = 6.0
"""A member that works notices within 5 s that another has left its group."""
COPY_RETRY_S = 10.0
"""After a copy has failed, the status gives the reason for this long, and the volume gets a rest."""
FULL_S = 6.0
ROUTE_CHECK_S = 5.0
"""systemd-networkd removes the routing rules of other programs when it restarts."""
ERRORS = (pymysql.Error, OSError, ToolFailed, subprocess.SubprocessError)


class Agent:
    """Each `run_*` method is one round of a thread, so that a slow action delays neither the status nor the clients."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._others = {name: address for name, address in settings.members.items() if name != settings.name}
        self._status, self._read_at = MemberStatus(settings.name, settings.is_dr), 0.0
        self._notes: dict[str, Any] = {}
        self._reader, self._actor, self._keeper = Server(timeout=STALE_S), Server(), Server(timeout=60)
        self._heard_at = dict.fromkeys(self._others, time.monotonic())
        self._has_own: dict[str, bool | None] = dict.fromkeys(self._others)
        self._confirmed_at = time.monotonic()
        self._settled: object = None
        self._refusal = ("", 0.0)
        self._timed = ("", "")
        self._is_blocked: dict[str, bool] = {}
        self._routed_at = self._had_room_at = time.monotonic()
        self._watcher = Server(timeout=10)
        self._tenants = tenants.TenantWatch(self._watcher, settings)
        self.volume = Volume(HOME).create_probe()
        self._logs, self.partner, self._confirmations = ReceivedLogs(), PartnerRecord(settings), ConfirmationWatch()
        self.receiver = Receiver(settings, self._logs, lambda: self._status)

    @property
    def status(self) -> MemberStatus:
        silent_s = {name: round(time.monotonic() - at, 2) for name, at in self._heard_at.items()}
        status = replace(self._status, **self._notes, silent_s=silent_s, receiver_error=self.receiver.error)
        if time.monotonic() - self._read_at > STALE_S:
            return replace(status, state=group.STOPPED, members={}, primary="", is_serving=False)
        return status

    def run_reading(self) -> float:
        """Read the server's state, and open or close it to clients."""
        began, was_serving = time.monotonic(), self.status.is_serving
        own = MemberStatus(self._settings.name, self._settings.is_dr, **records.read_records())
        own = replace(own, backup=read_record(BACKUP_RECORD, {}), needs_second_site=self._settings.needs_second_site)
        try:
            fields, is_open = member.read_server(self._reader, self._settings, self._logs.gtids)
            own = replace(own, **fields)
            own = replace(own, unconfirmed_s=self._confirmations.measure_wait(self._reader, own))
            records.record_group(own)
            is_serving = group.may_serve(own) and (was_serving or self._is_confirmed(own))
            if is_receiver_locked_out(self._reader, own):
                member.kill_server("which admits no receiver while a change of accounts waits for one")
            own = replace(own, **require_second_site(self._reader, self._settings, own, is_serving=is_serving))
            if is_serving and not is_open:
                accounts.set_session_start(self._reader, self._settings)
            if is_serving != is_open:
                self._reader.run("SET GLOBAL offline_mode = %s", int(not is_serving))
                print("serving clients" if is_serving else "closed to clients", flush=True)
            own = replace(own, is_serving=is_serving)
        except pymysql.Error:
            own = replace(own, state=group.STOPPED, members={}, primary="")
        self._status, self._read_at = own, began
        is_changing = own.is_in_group and (
            own.list_members(group.UNREACHABLE) or group.may_serve(own) != own.is_serving
        )
        return BUSY_INTERVAL_S if is_changing or (own.primary == own.name and not own.is_writable) else QUIET_INTERVAL_S

    def run_timing(self) -> float:
        """Find the commit time of the newest transaction. That reads the volume, which may stall."""
        own = self.status
        if own.state != group.STOPPED and (own.transactions, own.executed) != self._timed:
            self._notes["applied_at"] = commit_time.find_commit_time(own)
            self._timed = own.transactions, own.executed
        return BUSY_INTERVAL_S

    def run_partner_check(self) -> float:
        read_at, own = self._read_at, self.status
        is_pair = own.needs_second_site and own.has_majority and len(own.members) == 2
        peers = (
            member.ask_agents({own.primary: self._others[own.primary]})
            if is_pair and own.primary in self._others
            else {}
        )
        self.partner.update(own, read_at, peers.get(own.primary))
        return BUSY_INTERVAL_S * 2 if own.list_silent() or (is_pair and not own.sole_partner) else QUIET_INTERVAL_S

    def _is_confirmed(self, own: MemberStatus) -> bool:
        online = {name: address for name, address in self._others.items() if own.members.get(name) == group.ONLINE}
        return group.is_confirmed(own, member.ask_agents(online))

    def describe_group(self) -> bytes:
        """Return the line of the check port: a word for the proxies, and the addresses in this member's group."""
        own, addresses = self.status, self._settings.members
        members = [addresses.get(name, name) for name in own.members if own.is_in_group]
        view = ["?"] if own.state == group.STOPPED else members
        return f"{' '.join(['primary' if own.is_serving else 'closed', *view])}\n".encode()

    def run_link_check(self, name: str) -> float:
        """Connect to another member's host. Its kernel answers, so a busy or stopped server is no cut link."""
        began, line = time.monotonic(), b""
        with suppress(OSError):
            try:
                with socket.create_connection((self._others[name], CHECK_PORT), LINK_TIMEOUT_S) as connection:
                    self._heard_at[name] = began
                    line = connection.recv(200)
            except ConnectionRefusedError:
                self._heard_at[name] = began
        is_known = line.endswith(b"\n") and b"?" not in line
        self._has_own[name] = self._settings.members[self._settings.name].encode() in line.split() if is_known else None
        return max(0.0, began + LINK_TIMEOUT_S - time.monotonic())

    def run_routing(self) -> float:
        """Keep MySQL from waiting for a host that is outside its group and does not answer."""
        own = self.status
        if is_due := time.monotonic() - self._routed_at > ROUTE_CHECK_S:
            self._routed_at = time.monotonic()
        for name, address in self._others.items():
            is_blocked = own.is_in_group and name not in own.members and own.silent_s[name] > group.LINK_CUT_S
            if is_blocked != self._is_blocked.get(name) or (is_blocked and is_due):
                member.set_group_route(address, is_blocked=is_blocked)
                self._is_blocked[name] = is_blocked
        return QUIET_INTERVAL_S

    def run_action(self) -> float:
        """Take the member's next action."""
        own = self.status
        situation = (own.members, own.primary, own.is_serving, own.permits, own.is_held, own.list_silent())
        if situation == self._settled:
            return BUSY_INTERVAL_S * 2
        with hold_lock(member.LOCK):
            own = self.status
            if own.state != group.STOPPED:  # the command may have changed things since the last reading
                own = replace(own, **member.read_server(self._actor, self._settings, self._logs.gtids)[0])
                applier.record_failure(self._actor, own)
                own = replace(own, **records.read_records())
            missing = own.list_silent()
            is_stranded = len(own.members) == 1 and group.ALONE not in own.permits
            asked = {name: one for name, one in self._others.items() if name not in missing}
            peers = member.ask_agents(asked) if missing or own.state == group.OFFLINE or is_stranded else {}
            if own.state == group.OFFLINE and any(peer.has_majority for peer in peers.values()):
                records.SAW_GROUP_END.unlink(missing_ok=True)
            if own.is_primary and any(peer.applier_failures for peer in peers.values()):
                set_marker(BASE_WANTED, exists=True, wait_s=0)  # a restore could not replay that transaction either
            decision = group.decide(own, peers, list(self._settings.members))
            if decision.action is Action.COPY and time.monotonic() < self._refusal[1]:
                decision = Decision(Action.WAIT, self._refusal[0])
            self._note_activity(decision)
            if (permits := group.list_current_permits(own)) != own.permits:
                write_record(records.PERMITS, permits)
            self._act(decision, own, peers)
        is_calm = own.state == group.ONLINE and not (missing or is_stranded) and decision.action is Action.WAIT
        self._settled = situation if is_calm and own.is_serving == group.may_serve(own) else None
        return BUSY_INTERVAL_S if missing else QUIET_INTERVAL_S if own.is_in_group else 1.0

    def _act(self, decision: Decision, own: MemberStatus, peers: group.Peers) -> None:
        server = self._actor
        match decision.action:
            case Action.START_GROUP:
                member.start_group(server, own, peers, self._logs)
            case Action.OPEN_EPOCH:
                member.open_epoch(server, self._settings)
            case Action.JOIN:
                member.join_group(server, peers[decision.subject])
            case Action.COPY:
                try:
                    member.copy_from(server, self._settings, own, peers[decision.subject], self._logs)
                    self._notes["has_copy_failed"] = False
                except ERRORS as error:
                    self._notes["has_copy_failed"] = True
                    self._refusal = f"it cannot copy {decision.subject}: {error}", time.monotonic() + COPY_RETRY_S
            case Action.LEAVE:
                server.run("STOP GROUP_REPLICATION")
            case Action.KILL:
                # When a site comes back, the witness can hear it a moment before this member does.
                self.run_link_check(decision.subject)
                if decision.subject in self.status.list_silent():
                    systemctl("kill", "--signal=KILL", UNIT)
            case Action.HAND_OVER:
                member.hand_over(server, self._settings.members[decision.subject])

    def _note_activity(self, decision: Decision) -> None:
        text = decision.subject if decision.action is Action.WAIT else " ".join(decision).strip()
        if decision.action is Action.KILL:
            text = f"it leaves the group, because its link to {decision.subject} is cut"
        if text and text != self._notes.get("activity"):
            print(text, flush=True)
        self._notes["activity"] = text

    def run_tenant_watch(self) -> float:
        """Check the applications' sessions, which only a member that serves has."""
        is_serving = self.status.is_serving
        self._notes["locked_table"] = tenants.describe_table_lock(self._watcher) if is_serving else ""
        if is_serving:
            self._tenants.check()
        self._notes["overuses"] = self._tenants.list_recent()
        return tenants.CHECK_S

    def run_space_check(self) -> float:
        """Kill a server whose volume is full: a replica cannot store the writes, and a primary makes them wait."""
        is_full = space.is_volume_full(was_full=self.status.is_volume_full)
        self._notes |= {"is_volume_full": is_full, "has_room": space.has_room()}
        own = self._status
        # A primary that has freed some space can write again.
        if not own.is_in_group or not (space.is_volume_full(was_full=False) if own.is_writable else is_full):
            self._had_room_at = time.monotonic()
        elif time.monotonic() - self._had_room_at > FULL_S and (
            not own.is_writable or group.has_successor_with_room(own, member.ask_agents(self._others))
        ):
            self._had_room_at = time.monotonic()
            member.kill_server("whose volume is full")
        return 1.0

    def run_upkeep(self) -> float:
        """Admit new members, enforce the size limits, free space, finish a killed put-back, and publish the metrics."""
        own, sizes = self.status, {}
        try:
            self._notes["saved"] = diverged.list_unreviewed()
            member.update_allowlist(self._keeper, self._settings)
            if own.is_serving:
                sizes = accounts.enforce_size_limits(self._keeper, self._settings)
            unwritable = accounts.list_unwritable_tables(self._keeper) if own.is_serving else []
            copied = self._keeper.read_value("SELECT SUM(data) FROM performance_schema.clone_progress")
            self._notes |= {"unwritable": unwritable, "copied": int(copied or 0)}
            if own.state == group.ONLINE:
                commit_time.record_commit_time(own)
            space.purge_stored_logs(self._keeper, self._settings)
            if own.is_serving:
                swap.recover_put_back()
        finally:
            write_metrics(self.status, self._settings, sizes)
        return UPKEEP_INTERVAL_S if own.state == group.ONLINE else 2.0

    def watch_group(self) -> None:
        """Kill a server whose group communication hangs. It would block the group's restart, or keep its clients."""
        if not group.is_contradicted(self.status, self._has_own):
            self._confirmed_at = time.monotonic()
        elif time.monotonic() - self._confirmed_at > HUNG_S:
            self._confirmed_at = time.monotonic()
            member.kill_server("which has not noticed that it is no longer in the group")

    def watch_volume(self) -> None:
        """Kill a server whose volume has stalled. It would stay in the group, and no successor would be elected."""
        self.volume.sample(time.monotonic())
        stall, own = self.volume.stall, self._status
        self._notes["stall"] = stall.cause if stall else ""
        if stall and len(own.last_view) == len(self._settings.members) and not own.list_members(group.UNREACHABLE):
            member.kill_server()


def _repeat(round_: Callable[[], float]) -> None:
    last = ""
    while True:
        try:
            pause, last = round_(), ""
        except ERRORS as error:
            if str(error) != last:
                print(error, flush=True)
            pause, last = 1.0, str(error)
        time.sleep(pause)


def _create_servers(agent: Agent, address: str) -> list[socketserver.BaseServer]:
    def describe(path: str) -> tuple[int, object]:
        status = agent.status
        return 503 if path == "/primary" and not status.is_serving else 200, asdict(status)

    class StatusServer(ThreadingHTTPServer):
        request_queue_size = 64

        def finish_request(self, request: Any, client_address: Any) -> None:
            request.settimeout(REQUEST_TIMEOUT_S)
            agent.partner.note_request(client_address[0], agent.status)
            with suppress(OSError):
                context = get_shared_tls_context(is_server=True)
                with context.wrap_socket(request, server_side=True) as secured:
                    super().finish_request(secured, client_address)

    class CheckHandler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError):
                self.request.sendall(agent.describe_group())

    class CheckServer(socketserver.TCPServer):
        allow_reuse_address, request_queue_size = True, 64

    status = StatusServer((address, STATUS_PORT), create_status_handler(describe))
    return [status, CheckServer((address, CHECK_PORT), CheckHandler)]


def main() -> None:
    """Run until a thread dies; systemd then starts the agent again."""
    settings = load_settings()
    agent = Agent(settings)
    records.WAS_RUNNING.parent.mkdir(exist_ok=True)
    agent.run_reading()  # a restarted agent must not tell the proxies that its primary is closed
    links = (partial(agent.run_link_check, name) for name in settings.members if name != settings.name)
    rounds = [agent.run_reading, agent.run_timing, agent.run_action, agent.run_upkeep, agent.run_routing, *links]
    rounds += [agent.run_tenant_watch, agent.run_space_check, agent.run_partner_check, agent.receiver.run_round]
    threads = [agent.volume.thread, *(threading.Thread(target=_repeat, args=(one,), daemon=True) for one in rounds)]
    servers = _create_servers(agent, settings.members[settings.name])
    threads += [threading.Thread(target=server.serve_forever, daemon=True) for server in servers]
    for thread in threads:
        thread.start()
    notify_ready()
    while all(thread.is_alive() for thread in threads):
        notify_watchdog()
        agent.watch_volume()
        agent.watch_group()
        time.sleep(SAMPLE_SECONDS)
    raise SystemExit(1)


if __name__ == "__main__":
    main()
