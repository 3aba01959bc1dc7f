"""`govcloud timers`: writes the systemd units of a cloud's routine maintenance, scheduled drills and server copies."""

import os
import pwd
import shlex
import sys
from collections.abc import Collection, Mapping
from itertools import cycle
from pathlib import Path
from typing import TYPE_CHECKING, Any

from govcloud.console import Console
from govcloud.errors import InputInvalid
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.timers import UnitEnvironment
    from govcloud.home import StateDirectory
    from topology.model import Cloud

USAGE_INTERVAL_MINUTES = 15
RESTORE_TEST_DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri")
"""Database services are tested on different days, because their temporary instances share the repository hosts."""
PATH_VARIABLES = (
    *("HOME", "GOVCLOUD_HOME", "GOVCLOUD_CACHE", "GOVCLOUD_LAB_ROOT", "OS_CLIENT_CONFIG_FILE"),
    *("GOVCLOUD_PASSPHRASE_FILE", "PULUMI_CONFIG_PASSPHRASE_FILE", "AWS_SHARED_CREDENTIALS_FILE", "PGPASSFILE"),
    *("OS_CLIENT_SECURE_FILE", "AWS_CONFIG_FILE", "AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE"),
)
"""Environment variables that hold paths. Those that are set are copied into the systemd unit."""
SETTING_VARIABLES = ("AWS_PROFILE", "AWS_REGION", "AWS_ENDPOINT_URL", "PGUSER", "GOVCLOUD_FAULTS")
SECRET_FILES = {
    "PULUMI_CONFIG_PASSPHRASE": "GOVCLOUD_PASSPHRASE_FILE",
    "AWS_SECRET_ACCESS_KEY": "AWS_SHARED_CREDENTIALS_FILE",
    "PGPASSWORD": "PGPASSFILE",
}
"""For each environment variable that holds a secret, the variable that names a file with that secret instead.

Secrets are never written into a systemd unit, so a timer must read them from files.
"""


def write_timers(
    console: Console, path: Path, folder: Path, calendar: str | None = None, every: int | None = None
) -> None:
    """Write all timers to `folder`. `calendar` schedules the restore tests, and `every` the usage readings."""
    from dr_drills.drills.scenarios.catalogue import load_named_scenario
    from dr_drills.drills.timers import needs_approval, render_drill_units
    from govcloud.home import get_state_directory
    from topology.language.drill_requirements import TEST_FAILOVER
    from topology.load import load_cloud

    cloud = load_cloud(path)
    maintenance_units = build_maintenance_units(cloud, path, calendar, every)
    losing = [
        name
        for name, drill in cloud.drills.items()
        if drill.schedule
        and drill.scenario != TEST_FAILOVER
        and needs_approval(drill, load_named_scenario(drill.scenario))
    ]
    home = get_state_directory(cloud.name, os.environ)
    approvals = home.folder / "approvals"
    if losing:
        _prepare_approvals_folder(console, losing, home, approvals)
    drill_units = render_drill_units(
        cloud, path.absolute(), capture_unit_environment(), dict.fromkeys(losing, approvals)
    )
    protection_units = build_protection_units(cloud, path)
    removed = _remove_obsolete_units(console, cloud, drill_units | protection_units, folder)
    if drill_units and not cloud.of_kind("monitoring"):
        console.note(
            Text(
                "the topology has no monitoring service, so no alert will report a missed, refused or failed drill",
                "拓扑中没有监控服务，演练被错过、被拒绝或未通过时不会产生告警",
            )
        )
    _write_units(console, drill_units | protection_units | maintenance_units, folder, approved=losing, removed=removed)


def _remove_obsolete_units(console: Console, cloud: Cloud, current: Collection[str], folder: Path) -> list[str]:
    """Delete and return the units of drills and copies that the topology lacks, so that nobody installs them."""
    from dr_drills.drills.timers import is_drill_unit_of

    obsolete = [
        file
        for file in sorted(folder.glob("govcloud-*"))
        if file.suffix in {".service", ".timer"}
        and file.name not in current
        and is_drill_unit_of(cloud, file.read_text(encoding="utf-8", errors="replace"))
    ]
    for file in obsolete:
        file.unlink()
    if enabled := _select_enabled([file.name for file in obsolete]):
        disable = shlex.join(["systemctl", "disable", "--now", *enabled])
        console.note(
            Text(
                f"the topology no longer needs some units; to stop them, run as root: {disable}",
                f"拓扑已不再需要部分单元；请以 root 停用：{disable}",
            )
        )
    return [str(file) for file in obsolete]


def _select_enabled(units: Collection[str]) -> list[str]:
    """Return the units that root enables: the timers, and the services that no timer starts."""
    return [name for name in units if name.endswith(".timer") or f"{name.removesuffix('.service')}.timer" not in units]


def _prepare_approvals_folder(console: Console, drills: list[str], home: StateDirectory, folder: Path) -> None:
    home.make()
    folder.mkdir(mode=0o700, exist_ok=True)
    names = ", ".join(drills)
    console.note(
        Text(
            f"{names}: may lose data, so each run needs a second person's approval of its plan, at most 24 hours old."
            f" Run govcloud drill plan, then govcloud approve ... --output {folder}",
            f"{names}：可能丢失数据，每次须由第二人在此前 24 小时内对计划签名，否则拒绝执行："
            f"govcloud drill plan，再 govcloud approve ... --output {folder}",
        )
    )


def build_maintenance_units(cloud: Cloud, path: Path, calendar: str | None, every: int | None) -> dict[str, str]:
    """Return the units for certificate renewal, readiness checks, restore tests and usage readings, by file name."""
    from topology.derived.service_kind import list_databases

    units = build_renewal_units(cloud, path) | build_readiness_units(cloud, path)
    if cloud.of_kind("object-store"):  # Without one there are no backups.
        for service, day in zip(list_databases(cloud), cycle(RESTORE_TEST_DAYS)):
            units |= build_restore_units(cloud, path, service, calendar or f"{day} 05:00 {cloud.time_zone or 'UTC'}")
    if cloud.billing or every:
        units |= build_usage_units(cloud, path, every)
    return units


def build_protection_units(cloud: Cloud, path: Path) -> dict[str, str]:
    """Return the service that copies whole servers and the timer of their test boots, if the cloud has any."""
    from dr_drills.drills.timers import render_service_unit, render_timer_unit
    from topology.derived.whole_servers import list_protected_applications

    if not list_protected_applications(cloud):
        return {}
    name, caller, topology = cloud.name, capture_unit_environment(), str(path.absolute())
    copies, tests = f"server copies of {name}", f"test boots of {name}"
    run, test = ["protect", "run", topology, "--forever"], ["protect", "test", topology, "--due"]
    return {
        f"govcloud-protect-{name}.service": render_service_unit(copies, run, caller, is_daemon=True),
        f"govcloud-test-boot-{name}.service": render_service_unit(tests, test, caller, timeout="23h"),
        f"govcloud-test-boot-{name}.timer": render_timer_unit(tests, f"*-*-* 01:00 {cloud.time_zone or 'UTC'}"),
    }


def build_renewal_units(cloud: Cloud, path: Path) -> dict[str, str]:
    argv = ["secrets", "renew", str(path.absolute()), "--due", "--yes"]
    return _render_units(f"secrets-{cloud.name}", f"renewal of {cloud.name}", argv, "*-*-* 04:00")


def build_readiness_units(cloud: Cloud, path: Path) -> dict[str, str]:
    argv = ["status", str(path.absolute()), "--readiness", "--publish"]
    return _render_units(f"readiness-{cloud.name}", f"readiness of {cloud.name}", argv, "hourly", timeout="15min")


def build_usage_units(cloud: Cloud, path: Path, every: int | None) -> dict[str, str]:
    minutes = every or USAGE_INTERVAL_MINUTES
    argv, calendar = ["usage", "record", str(path.absolute())], "hourly" if minutes == 60 else f"*:0/{minutes}"
    return _render_units(f"usage-{cloud.name}", f"usage reading of {cloud.name}", argv, calendar, timeout="1h")


def build_restore_units(cloud: Cloud, path: Path, service: str, calendar: str) -> dict[str, str]:
    from operations.restore.timer import build_rehearsal_units
    from topology.language.time_zones import add_time_zone

    argv = ["restore", str(path.absolute()), "--service", service, "--rehearse"]
    return build_rehearsal_units(
        f"{cloud.name}-{service}", add_time_zone(cloud, calendar), argv, capture_unit_environment()
    )


def _render_units(name: str, title: str, argv: list[str], calendar: str, **settings: Any) -> dict[str, str]:
    from dr_drills.drills.timers import render_service_unit, render_timer_unit
    from operations.restore.timer import UNIT_HEADER

    service = render_service_unit(title, argv, capture_unit_environment(), UNIT_HEADER, **settings)
    return {
        f"govcloud-{name}.service": service,
        f"govcloud-{name}.timer": render_timer_unit(title, calendar, UNIT_HEADER),
    }


def capture_unit_environment() -> UnitEnvironment:
    """Return the executable, user, directory and environment of this command, for a systemd timer to reuse."""
    from dr_drills.drills.timers import UnitEnvironment
    from dr_drills.evidence.approvals.operator_identity import get_operator_name

    beside = Path(sys.executable).with_name("govcloud")
    environ = {name: str(Path(os.environ[name]).absolute()) for name in PATH_VARIABLES if os.environ.get(name)}
    environ |= {name: os.environ[name] for name in SETTING_VARIABLES if os.environ.get(name)}
    # Programs such as pulumi and a site's power-off command may be outside the PATH that systemd sets.
    if folders := [folder for folder in os.environ.get("PATH", "").split(os.pathsep) if folder.startswith("/")]:
        environ["PATH"] = os.pathsep.join(dict.fromkeys(folders))
    if not str(Path.cwd()).isprintable() or str(Path.cwd()).endswith(("\\", " ")):
        raise InputInvalid(
            Text(
                "the working directory's path has characters that a systemd unit cannot contain",
                "工作目录的路径含有 systemd 单元不支持的字符",
            ),
            code="timer-directory-unsupported",
            where=repr(str(Path.cwd())),
            fix=Text("run the command in another directory", "请在其他目录执行本命令"),
        )
    return UnitEnvironment(
        beside if beside.exists() else Path(sys.argv[0]).absolute(),
        pwd.getpwuid(os.getuid()).pw_name,
        Path.cwd(),
        environ | {"LOGNAME": get_operator_name()},
    )


def _write_units(console: Console, texts: Mapping[str, str], folder: Path, **answer: object) -> None:
    """Write systemd unit files to `folder` and print how to enable them. `answer` is added to the --json output.

    Warn about secrets in the environment, because they are not passed on to the units.
    """
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (folder / name).write_text(text, encoding="utf-8")
        console.say(Text(f"created {folder / name}", f"已生成：{folder / name}"))
    console.print_document({"ok": True, "exit_code": 0, "written": [str(folder / name) for name in texts], **answer})
    for secret, file in SECRET_FILES.items():
        if os.environ.get(secret):
            console.note(
                Text(
                    f"{secret} is not passed to the timer: store it in a file, set {file} and repeat this command",
                    f"{secret} 不会传给定时器：请存入文件、设置 {file} 后重新执行本命令",
                )
            )
    # Copy rather than link: whoever can edit a unit can become root, and /home may not be mounted when systemd starts.
    copy = f"install -m 644 {shlex.quote(str(folder.absolute()))}/govcloud-*.{{service,timer}} /etc/systemd/system"
    if timers := " ".join(_select_enabled(texts)):
        enable = f"{copy} && systemctl enable --now {timers}"
        console.note(Text(f"to enable the timers, run as root: {enable}", f"以 root 启用：{enable}"))
