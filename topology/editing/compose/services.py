"""Reads the services of a compose file in their short and long syntaxes, and decides what each becomes."""

import math
import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from govcloud.text import Text
from topology.editing.compose.document import Entry
from topology.editing.compose.engines import ENGINES, Engine
from topology.editing.compose.report import Question
from topology.editing.compose.variables import Setting, read_env_file, require_inside

CONTAINER, MIGRATION, SKIP = "container", "migration", "skip"
ROLES = (CONTAINER, MIGRATION, SKIP, *ENGINES)
_ONE_SHOT_NAME = re.compile(r"(?<![a-z])(?:migrat\w*|seed(?:er)?|init|setup|install|upgrade)(?![a-z])")
_PORT = re.compile(r"(?:.*:)?(\d{1,5})(?:/tcp)?", re.ASCII)
_DURATION_PART = re.compile(r"(\d{1,9}(?:\.\d{1,9})?)(us|ms|s|m|h)", re.ASCII)
_SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}


@dataclass(frozen=True)
class Service:
    """A service of a compose file. `role` is one of `ROLES`, and `folder` is that of the file."""

    name: str
    entry: Entry
    folder: Path
    role: str = CONTAINER

    @property
    def engine(self) -> Engine | None:
        return ENGINES.get(self.role)

    @cached_property
    def image(self) -> str:
        """The image's name without a digest, which an archive does not record."""
        return self.entry.get("image").read_text().partition("@")[0]

    @property
    def product(self) -> str:
        """The image's name without its registry, owner and tag."""
        return self.image.rpartition("/")[2].partition(":")[0]

    @cached_property
    def environment(self) -> dict[str, Setting]:
        settings: dict[str, Setting] = {}
        files, listed, variables = self.entry.get("env_file"), self.entry.get("environment"), self.entry.variables
        for item in files.read_list() if files.is_list else filter(None, [files]):
            file = require_inside(self.folder, (item.get("path") if item.is_mapping else item).read_text(), item)
            is_optional = item.is_mapping and item.get("required").read_text().lower() == "false"
            if file and (file.exists() or not is_optional):
                is_raw = item.is_mapping and item.get("format").read_text() == "raw"
                settings = read_env_file(file, item, variables, settings, is_raw=is_raw)
        for name, value, origin in _list_variables(listed):
            settings.pop(name, None)
            if (text := variables.values.get(name) if value is None else value) is not None:
                settings[name] = Setting(text, origin)
        return settings

    @cached_property
    def dependencies(self) -> dict[str, Entry]:
        """The entries of `depends_on`, by the name of the service."""
        listed = self.entry.get("depends_on")
        return {item.read_text(): item for item in listed.read_list()} if listed.is_list else listed.read_mapping()

    @cached_property
    def host_names(self) -> tuple[str, ...]:
        """The names by which other services can reach this one, beginning with its own."""
        networks = self.entry.get("networks")
        attached = networks.read_mapping().values() if networks.is_mapping else ()
        entries = [self.entry.get("container_name"), self.entry.get("hostname")]
        entries += (alias for network in attached for alias in network.get("aliases").read_list())
        names = (entry.read_text() for entry in entries)
        usable = (name for name in names if re.fullmatch(r"\w[\w.-]*", name) and name != "localhost")
        return tuple(dict.fromkeys((self.name, *usable)))

    def read_words(self, key: str) -> list[str] | None:
        """Return `command` or `entrypoint`, or None if the image's applies."""
        entry = self.entry.get(key)
        try:
            if entry.is_list:
                return [word.read_text() for word in entry.read_list()]
            return shlex.split(entry.read_text()) if entry else None
        except ValueError:
            entry.refuse_syntax()
            return None

    def read_ports(self, key: str) -> dict[int, Entry]:
        """Return the ports in the container that `ports` or `expose` lists."""
        ports = {}
        for item in self.entry.get(key).read_list():
            parts = (item.get("target"), item.get("protocol")) if item.is_mapping else (item,)
            if found := _PORT.fullmatch("/".join(part.read_text() for part in parts if part)):
                ports[int(found[1])] = item
            elif key == "ports":
                what = Text("only a single TCP port can be published", "只能发布单个 TCP 端口")
                item.refuse(
                    what, Text("write HOST:CONTAINER, or remove this entry", "请写作 HOST:CONTAINER，或删除此项")
                )
        return ports


def read_seconds(entry: Entry) -> int:
    """Return a duration such as `1m30s`, rounded up to at least a second."""
    text = entry.read_text()
    if _DURATION_PART.sub("", text):
        entry.refuse_syntax()
    return max(1, math.ceil(sum(float(number) * _SECONDS[unit] for number, unit in _DURATION_PART.findall(text))))


def _list_variables(listed: Entry) -> Iterator[tuple[str, str | None, Entry]]:
    """Yield each variable of `environment`. One without a value takes that of the project."""
    if not listed.is_list:
        yield from ((name, one.read_text() if one else None, one) for name, one in listed.read_mapping().items())
        return
    for item in listed.read_list():
        name, equals, value = item.read_text().partition("=")
        if re.fullmatch(r"[\w.-]+", name):
            yield name, value if equals else None, replace(item, path=(*listed.path, name))
        else:
            item.refuse_syntax()


def read_services(top: Entry, folder: Path) -> list[Service]:
    """Return the services with their roles, which `--service` overrides."""
    services = [Service(name, entry, folder) for name, entry in top.get("services").read_mapping().items()]
    awaited = {
        name
        for service in services
        for name, entry in service.dependencies.items()
        if entry.is_mapping and entry.get("condition").read_text() == "service_completed_successfully"
    }
    return [replace(one, role=_choose_role(one, is_awaited=one.name in awaited)) for one in services]


def _choose_role(service: Service, *, is_awaited: bool) -> str:
    entry, report = service.entry, service.entry.report
    if ("--service", service.name) in report.answers:
        text = Text(f"What should {service.name} become?", f"{service.name} 应转换为什么？")
        return entry.ask(Question("--service", service.name, text, ROLES)) or SKIP
    report.asked.add(("--service", service.name))
    profiles = {profile.read_text() for profile in entry.get("profiles").read_list()}
    active = set(entry.variables.values.get("COMPOSE_PROFILES", "").replace(" ", "").split(","))
    if profiles and active.isdisjoint({*profiles, "*"}):
        return SKIP
    may_end = entry.get("restart").read_text() not in {"always", "unless-stopped"} and not entry.get("ports")
    is_one_shot = is_awaited or (may_end and bool(_ONE_SHOT_NAME.search(service.name.lower())))
    for role, engine in ENGINES.items():
        if service.product in engine.clients:
            return SKIP
        if service.product in engine.images and not is_one_shot:
            return role
        if service.product in engine.similar_images and not is_one_shot:
            text = Text(
                f"The cloud has no {service.product}. Does the application also support {role}?",
                f"本云不提供 {service.product}。该应用是否也支持 {role}？",
            )
            return entry.ask(Question("--service", service.name, text, (role,))) or role
    return MIGRATION if is_one_shot else CONTAINER
