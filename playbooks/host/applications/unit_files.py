"""Generates an application host's systemd units: the agent, folder mounts, job timers and the program's drop-ins."""

from __future__ import annotations

from playbooks.host.applications.containers.network import NAMESPACE_FILE
from playbooks.host.applications.containers.runtime import GATEWAY_UNIT, NETWORK_UNIT
from playbooks.host.applications.files import RenderedFile
from playbooks.host.applications.folders import folder_unit_name
from playbooks.host.applications.settings import (
    AGENT_UNIT,
    COMMAND,
    DATA_FOLDER,
    PROGRAM_SLICE,
    Container,
    HostPaths,
    Need,
    Settings,
)

UNITS = "/etc/systemd/system"
FENCE_UNIT = "govcloud-application-fence.service"
HOST = HostPaths()
KILL_PROGRAM = f"rm -f {HOST.permit}; [ ! -d {HOST.cgroup} ] || echo 1 > {HOST.cgroup}/cgroup.kill"
"""The shell command that kills a single-instance program when its agent exits; Python would start too slowly."""


def _build_unit(name: str, *lines: str) -> RenderedFile:
    return RenderedFile(f"{UNITS}/{name}", "\n".join(("# Written by govcloud.", *lines, "")).encode())


def job_timer_name(job: str) -> str:
    return f"govcloud-job-{job}.timer"


def build_agent_units(settings: Settings) -> list[RenderedFile]:
    """Return the systemd unit files for the application agent, HAProxy and, for a single instance, the fence."""
    kill = [f"ExecStopPost=-/bin/sh -c '{KILL_PROGRAM}'"] if settings.is_single_instance else []
    agent = _build_unit(
        AGENT_UNIT,
        *("[Unit]", f"Description=Agent of the application {settings.name}", "StartLimitIntervalSec=0"),
        *("Wants=network-online.target haproxy.service", "After=network-online.target haproxy.service"),
        *("[Service]", "Type=notify", f"ExecStart={COMMAND} agent", *kill),
        *("Restart=always", "RestartSec=1", "TimeoutStopSec=10", "WatchdogSec=30", "WatchdogSignal=SIGKILL"),
        "# A busy program must not keep the agent from renewing its lease or answering health checks.",
        *("CPUWeight=1000", "Nice=-10", "OOMScoreAdjust=-900", "LimitCORE=0"),
        *("[Install]", "WantedBy=multi-user.target"),
    )
    proxy = _build_unit(
        "haproxy.service.d/govcloud.conf",
        *("[Unit]", "StartLimitIntervalSec=0", "[Service]", "RestartSec=1", "CPUWeight=1000", "OOMScoreAdjust=-900"),
    )
    fence = _build_unit(
        FENCE_UNIT,
        *("[Unit]", "Description=Kills the program when its agent dies", "StartLimitIntervalSec=0"),
        *(f"BindsTo={AGENT_UNIT}", f"After={AGENT_UNIT}", "[Service]", "Type=notify", f"ExecStart={COMMAND} fence"),
        *("SuccessExitStatus=143", "CPUWeight=1000", "Nice=-10", "OOMScoreAdjust=-1000", "LimitCORE=0"),
    )
    network = _build_network_units() if settings.program.containers else []
    return [agent, proxy, *([fence] if settings.is_single_instance else []), *network]


def _build_network_units() -> list[RenderedFile]:
    network = _build_unit(
        NETWORK_UNIT,
        *("[Unit]", "Description=Network of the application's containers", "StartLimitIntervalSec=0"),
        "# A restart of nftables deletes all rules.",
        *("After=nftables.service", "PartOf=nftables.service"),
        *("[Service]", "Type=oneshot", "RemainAfterExit=yes", f"ExecStart={COMMAND} network"),
    )
    gateway = _build_unit(
        GATEWAY_UNIT,
        *("[Unit]", "Description=Addresses of the containers' needs", "StartLimitIntervalSec=0"),
        *(f"Wants={NETWORK_UNIT}", f"After={NETWORK_UNIT}"),
        *("[Service]", "Type=notify", f"ExecStart={COMMAND} gateway", f"NetworkNamespacePath={NAMESPACE_FILE}"),
        *("Restart=always", "RestartSec=1", "SuccessExitStatus=143", "CPUWeight=1000", "OOMScoreAdjust=-900"),
        *("LimitCORE=0", "TasksMax=infinity"),
    )
    order = ("[Unit]", f"Wants={NETWORK_UNIT} {GATEWAY_UNIT}", f"After={NETWORK_UNIT} {GATEWAY_UNIT}")
    return [network, gateway, _build_unit("haproxy.service.d/govcloud-containers.conf", *order)]


def _build_container_unit(name: str, container: Container) -> RenderedFile:
    return _build_unit(
        container.unit,
        *("[Unit]", f"Description=Container {name}", *(f"After={unit}" for unit in container.after)),
        *("[Service]", "Type=notify", "NotifyAccess=all", f"ExecStart={COMMAND} container {name}"),
        f"ExecStop=-/usr/bin/podman stop --ignore {name}",
        f"ExecStopPost=-/usr/bin/podman rm --force --ignore --time=0 {name}",
        *("KillMode=mixed", f"TimeoutStopSec={container.stop_timeout + 5}", "SuccessExitStatus=143", "TasksMax=80%"),
        "# The container writes to the journal itself. Podman would only add its ID.",
        *("StandardOutput=null", "StandardError=journal", "SyslogIdentifier=podman"),
    )


def build_program_units(settings: Settings) -> list[RenderedFile]:
    folders = settings.list_needs("folder")
    # A unit with a private view of the file system keeps a dead mount, so it must restart with the mount.
    mounts = map(folder_unit_name, folders)
    bound = " ".join([*([AGENT_UNIT, FENCE_UNIT] if settings.is_single_instance else []), *mounts])
    units = [_build_folder_unit(need) for need in folders]
    units += [_build_container_unit(name, one) for name, one in settings.program.containers.items() if one.unit]
    units += [
        _build_unit(
            f"{unit}.d/zz-govcloud.conf",
            *("[Unit]", f"AssertPathExists={HOST.permit}", "StartLimitIntervalSec=0", "After=haproxy.service"),
            *([f"BindsTo={bound}", f"After={bound}"] if bound else []),
            f"RequiresMountsFor={DATA_FOLDER}",
            *("[Service]", f"Slice={PROGRAM_SLICE}", "Restart=no", "RestartForceExitStatus="),
        )
        for unit in settings.program.units
    ]
    for name, job in settings.program.jobs.items():
        description = f"Description=Job {name} of the application {settings.name}"
        units.append(
            _build_unit(
                f"govcloud-job-{name}.service",
                *("[Unit]", description, "StartLimitIntervalSec=0"),
                *("[Service]", "Type=oneshot", f"ExecStart={COMMAND} job {name}"),
            )
        )
        timer = ("[Timer]", f"OnCalendar={job.schedule}", "AccuracySec=100ms", "[Install]", "WantedBy=timers.target")
        units.append(_build_unit(job_timer_name(name), "[Unit]", description, *timer))
    return units


def _build_folder_unit(need: Need) -> RenderedFile:
    return _build_unit(
        folder_unit_name(need),
        *("[Unit]", f"Description=Replicated folder {need.path}", "After=haproxy.service", "StartLimitIntervalSec=0"),
        f"RequiresMountsFor={need.path.rpartition('/')[0]}",
        *("[Service]", "Type=notify", f"ExecStart={COMMAND} mount {need.key}", "SuccessExitStatus=143"),
        f"ExecStopPost=-/bin/umount --lazy --quiet --no-canonicalize --types fuse.s3fs {need.path}",
        *("TimeoutStartSec=60", "TimeoutStopSec=20", "LimitCORE=0", "LimitNOFILE=16384"),
    )
