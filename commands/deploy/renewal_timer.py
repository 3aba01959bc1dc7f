"""Installs and tests the controller's daily renewal timer after a deployment, and removes it with the cloud."""

import os
import subprocess
from pathlib import Path

from commands.timers import SECRET_FILES, build_renewal_units
from govcloud.console import Console
from govcloud.errors import GovcloudError
from govcloud.files import write_atomically
from govcloud.text import Text
from topology.model import Cloud

UNITS, SYSTEMD_MARKER = Path("/etc/systemd/system"), Path("/run/systemd/system")
SWITCH_VARIABLE = "GOVCLOUD_RENEWAL_TIMER"
TIMEOUT_S = 900


def install_renewal_timer(console: Console, cloud: Cloud, path: Path) -> None:
    """Enable the timer and run its service once, or say why that is impossible. Labs get no timer.

    A failure does not fail the deployment, which has just renewed the certificates itself.
    """
    from inventories.certificates import RENEW_DAYS

    if not _wants_timer(cloud):
        return
    name = _name_unit(cloud)
    if not os.access(UNITS, os.W_OK) and (UNITS / "timers.target.wants" / f"{name}.timer").exists():
        return  # root has enabled it, and `status --readiness` checks its runs
    try:
        if not (obstacle := _find_obstacle(name)):
            # A unit that exists may have been adapted by the operator.
            for file, text in build_renewal_units(cloud, path).items():
                if not (UNITS / file).exists():
                    write_atomically(UNITS / file, text, 0o644)
                    console.note(Text(f"installed {UNITS / file}", f"已安装：{UNITS / file}"))
            _run_systemctl("daemon-reload")
            _run_systemctl("enable", "--now", f"{name}.timer")
            _run_systemctl("start", f"{name}.service")
    except subprocess.SubprocessError, OSError, GovcloudError:
        obstacle = Text(f"{name} failed: see `journalctl -u {name}`", f"{name} 执行失败：请查看 `journalctl -u {name}`")
    if obstacle:
        console.note(
            Text(
                f"no timer renews the certificates, because {obstacle.en}. They are valid for at least {RENEW_DAYS}"
                " days, and every deployment renews them; `govcloud timers` writes the units",
                f"没有定时器续期证书，因为{obstacle.zh}。证书至少还有 {RENEW_DAYS} 天有效期，且每次部署都会续期；"
                "`govcloud timers` 可生成单元文件",
            )
        )


def remove_renewal_timer(cloud: Cloud) -> None:
    """Remove the timer of a destroyed cloud, if this account may."""
    timer = UNITS / f"{_name_unit(cloud)}.timer"
    if _wants_timer(cloud) and SYSTEMD_MARKER.is_dir() and timer.exists() and os.access(UNITS, os.W_OK):
        _run_systemctl("disable", "--now", timer.name)
        for file in (timer, timer.with_suffix(".service")):
            file.unlink(missing_ok=True)


def _wants_timer(cloud: Cloud) -> bool:
    from stacks.access import read_generations

    is_lab = any(read_generations({name: site.openstack for name, site in cloud.sites.items()}).values())
    return not is_lab and os.environ.get(SWITCH_VARIABLE) != "off"


def _name_unit(cloud: Cloud) -> str:
    return f"govcloud-secrets-{cloud.name}"


def _find_obstacle(name: str) -> Text | None:
    if not SYSTEMD_MARKER.is_dir():
        return Text("this machine does not run systemd", "本机未运行 systemd")
    if not os.access(UNITS, os.W_OK):
        return Text("only root can install one", "只有 root 才能安装")
    secret = next(filter(os.environ.get, SECRET_FILES), None)
    if secret and not (UNITS / f"{name}.service").exists():
        file = SECRET_FILES[secret]
        return Text(f"it could not read {secret}; use {file}", f"定时器无法读取 {secret}，请改用 {file}")
    return None


def _run_systemctl(*argv: str) -> None:
    subprocess.run(["systemctl", *argv], capture_output=True, timeout=TIMEOUT_S, check=True)
