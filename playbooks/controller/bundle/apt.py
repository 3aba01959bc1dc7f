"""Downloads Debian packages with this machine's apt sources, keys and proxies, using a separate apt state."""

import os
import re
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from urllib.parse import unquote

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from playbooks.controller.bundle.stanzas import Stanza, parse_stanzas
from topology.model.releases import RELEASES

APT_TIMEOUT_S = 900
APT_CONFIG_DIR = Path("/etc/apt")
_DOWNLOADS = re.compile(r"^'[^']+' ([^_\s]+)_([^_\s]+)_\S+\.deb \d+", re.MULTILINE)
_SUITE = re.compile(rf"(?<= )(?:{'|'.join(RELEASES)})\b")
_ERROR_OR_WARNING = re.compile(r"^[EW]: (.+)$", re.MULTILINE)
_UNMET_DEPENDENCY = re.compile(r"^ (\S+ : .+)$", re.MULTILINE)
# Pin to Debian, so that third-party repositories configured on this machine never reach the cloud.
_PREFERENCES = "".join(
    f"Package: *\nPin: release o=Debian,n={{suite}}{part}\nPin-Priority: 500\n\n"
    for part in ("", "-updates", "-security")
)
_BLOCK_OTHER_ORIGINS = "Package: *\nPin: release o=*\nPin-Priority: -1\n"
_SETTINGS = """\
Dir::Etc "{etc}";
Dir::State "{root}/state";
Dir::State::status "{root}/status";
Dir::Cache "{root}/cache";
Dir::Etc::parts "{root}/none";
Dir::Etc::main "{root}/none.conf";
Dir::Etc::preferences "{root}/preferences";
Dir::Etc::preferencesparts "{root}/none";
APT::Architecture "{architecture}";
APT::Architectures "{architecture}";
APT::Install-Recommends "false";
Acquire::Languages "none";
Acquire::Retries "3";
Acquire::http::Timeout "60";
Acquire::https::Timeout "60";
"""
_PROXIES = ("http_proxy", "https_proxy", "no_proxy")
# Inherit only the machine's Acquire settings, such as proxies, but not its languages, hooks or index targets.
_INHERITED_SETTINGS = re.compile(r"^Acquire::(?!Languages|IndexTargets|Retries).*;$", re.MULTILINE)


class UnresolvablePackages(Exception):
    """A set of packages that apt cannot install together. The message is apt's explanation."""


@dataclass(frozen=True)
class Apt:
    """An isolated apt that uses the sources and keys in `etc` and keeps its state in `root`, not in the system."""

    root: Path
    suite: str
    architecture: str
    etc: Path = APT_CONFIG_DIR

    def prepare(self) -> str:
        """Write the apt settings, update the package lists, and return apt's errors and warnings.

        Raises:
            InputInvalid: the machine has no apt, or none of its sources has the suite.
        """
        for name in ("state/lists/partial", "cache/archives/partial", "none"):
            (self.root / name).mkdir(parents=True, exist_ok=True)
        settings = _SETTINGS.format(root=self.root, etc=self.etc, architecture=self.architecture)
        inherited = "\n".join(_INHERITED_SETTINGS.findall(_run(["apt-config", "dump"]).stdout))
        (self.root / "apt.conf").write_text(f"{inherited}\n{settings}{self._sources()}", encoding="utf-8")
        (self.root / "preferences").write_text(
            _PREFERENCES.format(suite=self.suite) + _BLOCK_OTHER_ORIGINS, encoding="utf-8"
        )
        self.pretend_installed([])
        updated = self._apt("apt-get", "-q", "update")
        warnings = "; ".join(_ERROR_OR_WARNING.findall(updated.stderr))
        if not re.search(rf"o=Debian,.*n={self.suite},", self._apt("apt-cache", "policy").stdout):
            raise _suite_missing_error(self.suite, warnings)
        return warnings

    def _sources(self) -> str:
        """Return the apt settings that select package sources for the wanted Debian suite.

        If this machine's sources already list the suite, return "". Otherwise copy them with the suite name replaced,
        and return settings that point to the copies.
        """
        files = (*self.etc.glob("sources.list"), *self.etc.glob("sources.list.d/*.*"))
        texts = {file.name: file.read_text(encoding="utf-8", errors="replace") for file in files}
        if any(self.suite in _SUITE.findall(text) for text in texts.values()):
            return ""
        (self.root / "sources").mkdir(exist_ok=True)
        for name, text in texts.items():
            (self.root / "sources" / name).write_text(_SUITE.sub(self.suite, text), encoding="utf-8")
        return f'Dir::Etc::sourcelist "/dev/null";\nDir::Etc::sourceparts "{self.root}/sources";\n'

    def available_packages(self) -> set[str]:
        """Return the names of the packages that can be installed."""
        return set(re.findall(r"^Package: (\S+)$", self._available, re.MULTILINE))

    @cached_property
    def _available(self) -> str:
        return self._apt("apt-cache", "dumpavail").stdout

    def pretend_installed(self, stanzas: Iterable[Stanza]) -> None:
        """Make apt resolve dependencies as if exactly these packages were installed."""
        (self.root / "status").write_text("\n".join(s.status_entry() for s in stanzas), encoding="utf-8")

    def required_packages(self) -> list[str]:
        """Return the packages that every Debian system has: essential ones, required ones, and apt itself."""
        every = self._available.split("\n\n")
        always = (part for part in every if "\nEssential: yes\n" in part or "\nPriority: required\n" in part)
        return sorted({"apt", *(stanza.name for stanza in parse_stanzas("\n\n".join(always)))})

    def simulate_install(self, role: str, packages: Iterable[str]) -> list[tuple[str, str]]:
        """Return (name, version) of each package that apt would install for an Ansible role's `packages`.

        Raises:
            OutsideFailed: a package is unknown or its dependencies cannot be met.
        """
        try:
            return self.resolve_packages(packages)
        except UnresolvablePackages as error:
            raise _resolution_error(role, str(error)) from error

    def resolve_packages(self, packages: Iterable[str]) -> list[tuple[str, str]]:
        """Return (name, version) of each package that apt would install for `packages`. Raises UnresolvablePackages."""
        # --simulate would also work out the order of installation, which takes about three times as long.
        simulated = self._apt("apt-get", "-q", "--yes", "--print-uris", "install", *packages)
        if simulated.returncode:
            reasons = [*_UNMET_DEPENDENCY.findall(simulated.stdout)[:5], *_ERROR_OR_WARNING.findall(simulated.stderr)]
            raise UnresolvablePackages("; ".join(reasons) or simulated.stdout.strip())
        return sorted((name, unquote(version)) for name, version in _DOWNLOADS.findall(simulated.stdout))

    def stanzas(self, wanted: Iterable[tuple[str, str]]) -> list[Stanza]:
        """Return the Debian package index entries (stanzas) of the packages given as (name, version)."""
        names = [f"{name}={version}" for name, version in sorted(set(wanted))]
        return list(parse_stanzas(self._apt("apt-cache", "show", *names).stdout)) if names else []

    def download(self, stanzas: Sequence[Stanza], folder: Path) -> None:
        """Fetch the packages into `folder`; apt verifies them by the signed index.

        Raises:
            OutsideFailed: a package could not be fetched.
        """
        names = [f"{s.name}={s.version}" for s in stanzas]
        fetched = self._apt("apt-get", "-q", "download", *names, folder=folder)
        if fetched.returncode:
            raise _download_error(_ERROR_OR_WARNING.findall(fetched.stderr))
        for stanza in stanzas:
            (folder / stanza.download_name).rename(folder / stanza.file)

    def _apt(self, *argv: str, folder: Path | None = None) -> subprocess.CompletedProcess[str]:
        return _run(list(argv), folder, {"APT_CONFIG": str(self.root / "apt.conf")})


def _run(
    argv: list[str], folder: Path | None = None, environ: dict[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
    env |= {name: os.environ[name] for name in _PROXIES if name in os.environ} | (environ or {})
    try:
        return subprocess.run(
            argv, cwd=folder, env=env, capture_output=True, text=True, timeout=APT_TIMEOUT_S, check=False
        )
    except FileNotFoundError as error:
        what = Text(f"{argv[0]} is missing on this machine", f"本机没有 {argv[0]}")
        fix = Text(
            "run this on Debian 12, or copy a bundle folder to this machine",
            "请在 Debian 12 上运行，或把软件包目录拷贝到此处",
        )
        raise InputInvalid(what, code="apt-not-installed", fix=fix) from error
    except subprocess.TimeoutExpired as error:
        what = Text(f"{argv[0]} timed out after {APT_TIMEOUT_S} s", f"{argv[0]} 在 {APT_TIMEOUT_S} 秒内没有结束")
        fix = Text(
            "check the network, then run this again; completed downloads are kept", "请检查网络后重试；已下载的会保留"
        )
        raise OutsideFailed(what, code="apt-timed-out", fix=fix) from error


def _suite_missing_error(suite: str, warnings: str) -> InputInvalid:
    what = Text(f"none of this machine's apt sources provides Debian {suite}", f"本机 apt 源中没有 Debian {suite}")
    detail = f" ({warnings})" if warnings else ""
    fix = Text(
        f"add a Debian {suite} mirror to /etc/apt/sources.list.d, then run this again{detail}",
        f"请在 /etc/apt/sources.list.d 中加入 Debian {suite} 镜像后重试{detail}",
    )
    return InputInvalid(what, code="apt-suite-missing", where="/etc/apt", fix=fix)


def _resolution_error(role: str, detail: str) -> OutsideFailed:
    what = Text(
        f"role {role}: apt cannot install its packages: {detail}", f"角色 {role}：apt 无法安装其软件包：{detail}"
    )
    fix = Text(
        "check the package names in packages.yml, and that the apt sources include main, updates and security",
        "请检查其中的名称，以及本机软件源是否完整（main、updates、security）",
    )
    return OutsideFailed(what, code="apt-resolution-failed", where=f"playbooks/roles/{role}/packages.yml", fix=fix)


def _download_error(warnings: list[str]) -> OutsideFailed:
    detail = "; ".join(warnings[:5])
    fix = Text(
        "check the mirror in /etc/apt, then run this again; completed downloads are kept",
        "请检查 /etc/apt 中的镜像后重试；已下载的会保留",
    )
    return OutsideFailed(
        Text(f"package download failed: {detail}", f"无法下载：{detail}"),
        code="apt-download-failed",
        where="apt",
        fix=fix,
    )
