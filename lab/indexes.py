"""Translates this machine's pip index settings into uv environment variables; as a script, prints shell exports."""

import configparser
import os
import shlex
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple


class IndexSetting(NamedTuple):
    """A pip setting and the equivalent uv variable; `separator` joins multiple values for uv."""

    pip: str
    uv: str
    separator: str = ""


# uv does not read pip's settings, and a machine behind a mirror usually has only those.
SETTINGS = (
    IndexSetting("index-url", "UV_DEFAULT_INDEX"),
    IndexSetting("extra-index-url", "UV_INDEX", " "),
    IndexSetting("find-links", "UV_FIND_LINKS", ","),
    IndexSetting("trusted-host", "UV_INSECURE_HOST", " "),
    IndexSetting("cert", "SSL_CERT_FILE"),
)
SECTIONS = ("install", "global")


def uv_settings(environ: Mapping[str, str], root: Path = Path("/")) -> dict[str, str]:
    """Return the uv variables equivalent to pip's settings, except those already set in `environ`."""
    files = [_read(path) for path in _pip_config_files(environ, root)]
    found = {s: _pip_values(s.pip, environ, files) for s in SETTINGS if not environ.get(s.uv)}
    variables = {s.uv: s.separator.join(values) if s.separator else values[-1] for s, values in found.items() if values}
    # Versions and hashes are pinned, so it is safe to take a package from any of the indexes.
    return {**variables, "UV_INDEX_STRATEGY": "unsafe-best-match"} if "UV_INDEX" in variables else variables


def _pip_values(name: str, environ: Mapping[str, str], files: list[configparser.RawConfigParser]) -> list[str]:
    """Return the values that pip would use: from the environment, else from the first file that sets them."""
    from_environment = environ.get(f"PIP_{name.upper().replace('-', '_')}")
    if from_environment:
        return from_environment.split()
    values = (file.get(section, name, fallback="") for file in files for section in SECTIONS)
    return next((value.split() for value in values if value.strip()), [])


def _pip_config_files(environ: Mapping[str, str], root: Path) -> Iterator[Path]:
    """Yield pip's configuration files, highest precedence first."""
    home = Path(environ.get("HOME") or "/root")
    if environ.get("PIP_CONFIG_FILE"):
        yield Path(environ["PIP_CONFIG_FILE"])
    yield Path(environ.get("XDG_CONFIG_HOME") or home / ".config") / "pip/pip.conf"
    yield home / ".pip/pip.conf"
    yield root / "etc/pip.conf"
    yield root / "etc/xdg/pip/pip.conf"


def _read(path: Path) -> configparser.RawConfigParser:
    parser = configparser.RawConfigParser()
    try:
        parser.read(path, encoding="utf-8")
    except configparser.Error, UnicodeDecodeError:
        print(f"{path}: cannot be parsed; ignoring it", file=sys.stderr)
    return parser


if __name__ == "__main__":
    for key, value in uv_settings(os.environ).items():
        print(f"export {key}={shlex.quote(value)}")
