"""Builds an application's topology entry from the services of a compose file."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from govcloud.text import Text
from topology.checks.application_needs import RESERVED_NEED_NAMES
from topology.diagnostics.findings import Place
from topology.diagnostics.rules import Path as KeyPath
from topology.diagnostics.secrets import has_secret
from topology.editing.compose.backends import Backend
from topology.editing.compose.document import Entry
from topology.editing.compose.environment import EnvironmentTranslator
from topology.editing.compose.images import DeliveredImages, FoundImage
from topology.editing.compose.report import Origin, Question
from topology.editing.compose.services import CONTAINER, MIGRATION, SKIP, Service, read_seconds
from topology.editing.compose.volumes import VolumeMapper, check_backend_mounts
from topology.model.applications import SCRATCH, Hook

_MAPPED_KEYS = (
    "image", "command", "entrypoint", "environment", "env_file", "user", "working_dir", "depends_on", "healthcheck",
    "ports", "expose", "stop_grace_period", "volumes", "tmpfs", "container_name", "hostname", "profiles",
)  # fmt: skip
_IGNORED_KEYS = (
    "annotations", "attach", "build", "develop", "init", "labels", "logging", "networks", "platform", "pull_policy",
    "restart", "stdin_open", "tty",
)  # fmt: skip
_RESERVED_NAMES = RESERVED_NEED_NAMES | {SCRATCH}
_SCHEDULER = re.compile(r"cron|schedul|(?<![a-z])(?:celery)?beat")
_HEALTH_URL = re.compile(r"https?://(?:localhost|127\.0\.0\.1)(?::(\d+))?(/[\w.~/?=&%-]*)?")
_IGNORED = Text("ignored", "已忽略")


def _name_container(service: str) -> str:
    return re.sub(r"[^a-z0-9_-]", "-", service.lower()).lstrip("_-")[:40]


@dataclass
class Draft:
    """An entry in the making. `places` has the origin of its keys, and `archives` the image files that it names."""

    services: Sequence[Service]
    images: DeliveredImages
    needs: dict[str, dict[str, Any]] = field(default_factory=dict)
    places: dict[KeyPath, Place] = field(default_factory=dict)
    archives: dict[Path, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._clients = [one for one in self.services if one.role in {CONTAINER, MIGRATION}]
        self._started = [one for one in self._clients if one.role == CONTAINER]
        self._found = {one.name: self.images.find(one) for one in self._clients}
        self._backends = [
            Backend(one, one.engine, self._add_need(one.name, {}, one.entry), self._clients)
            for one in self.services
            if one.engine
        ]
        self._variables = EnvironmentTranslator(self._clients, self._backends, self._add_secret)
        self.volumes = VolumeMapper(self._add_folder, self._variables.has_vendor_secret)

    def build_entry(self, top: Entry) -> dict[str, Any]:
        """Return the entry. It is complete only if nothing was refused and no question is open."""
        containers = {_name_container(one.name): self._build_container(one) for one in self._clients}
        if len(containers) < len(self._clients):
            what = Text(
                "the names of two services differ only in case or punctuation", "有两个服务的名称仅大小写或标点不同"
            )
            top.get("services").refuse(what, Text("rename one of them", "请为其中之一改名"))
        templates = " ".join(text for one in containers.values() for text in one.get("environment", {}).values())
        for backend in self._backends:
            self._describe_backend(backend, templates)
        for service in (one for one in self.services if one.role == SKIP):
            service.entry.record(f"services.{service.name}", Text("left out", "已略过"))
        program = {
            "files": "files" if self.volumes.files else None,
            "containers": containers,
            "hooks": self._build_hooks(containers),
        }
        entry = {"run": self._choose_run(), **self._choose_port(), "needs": self.needs, "program": _drop_unset(program)}
        return _drop_unset(entry | {"probe": self._build_probe(entry.get("port"))})

    def _add_need(self, name: str, need: dict[str, Any], origin: Origin) -> str:
        stem = re.sub(r"[^a-z0-9]+", "_", name.lower()).strip("_")
        while len(stem) > 28 and "_" in stem:  # the end of a variable's name says most
            stem = stem.partition("_")[2]
        stem = (stem if stem[:1].isalpha() else f"n{stem}")[:28]
        names = (f"{stem}{number if number > 1 else ''}" for number in range(1, len(self.needs) + 3))
        key = next(one for one in names if one not in self.needs and one not in _RESERVED_NAMES)
        self.needs[key], self.places["needs", key] = need, origin.place
        return key

    def _add_secret(self, name: str, kind: str, origin: Origin) -> str:
        key = self._add_need(name, {"secret": kind}, origin)
        origin.record(name, f"needs.{key} (secret: {kind})")
        return key

    def _add_folder(self, name: str, origin: Origin) -> str:
        key = self._add_need(name, {}, origin)
        self.needs[key] |= {"folder": f"/srv/volumes/{key}", "store": "object-store"}
        return key

    def _describe_backend(self, backend: Backend, templates: str) -> None:
        service, address = backend.service, "{}:{}".format(*backend.address)
        self.needs[backend.key] |= {backend.engine.need: backend.engine.kind, "address": address}
        if service.product == "postgis":
            self.needs[backend.key]["extensions"] = ["postgis"]
        service.entry.record(f"services.{service.name}", f"needs.{backend.key} ({backend.engine.need}, {address})")
        if build := service.entry.get("build"):
            what = Text(
                "the scripts and settings in this server's image are not used", "该服务器镜像中的脚本和设置不会生效"
            )
            build.warn(what, Text("run its SQL with the need's `sql_files`", "请用该需求的 `sql_files` 执行其中的 SQL"))
        backend.report_gaps(templates)
        check_backend_mounts(service)

    def _build_container(self, service: Service) -> dict[str, Any]:
        entry, name, found = service.entry, _name_container(service.name), self._found[service.name]
        entry.refuse_other_keys((*_MAPPED_KEYS, *_IGNORED_KEYS))
        entry.record(f"services.{service.name}", f"program.containers.{name}")
        for key in (one for one in entry.read_mapping() if one in _IGNORED_KEYS):
            entry.record(key, _IGNORED)
        path, grace = ("program", "containers", name), entry.get("stop_grace_period")
        self.places |= {
            path: entry.place,
            (*path, "stop_timeout"): grace.place,
            (*path, "after"): entry.get("depends_on").place,
        }
        self.places |= {(*path, key): one.place for key, one in entry.read_mapping().items()}
        self.places |= {(*path, "environment", key): one.origin.place for key, one in service.environment.items()}
        mounts = list(self.volumes.map_volumes(service, found.image.volumes if found else ()))
        self.places |= {(*path, "volumes", mount.target): mount.origin.place for mount, _ in mounts}
        entrypoint, command = self._read_words(service, "entrypoint"), self._read_words(service, "command")
        if command == [] and entrypoint is None and found:  # only an entrypoint discards the image's command
            entrypoint = list(found.image.entrypoint)
        container = {
            "image": self._describe_image(service, found),
            "start": False if service.role == MIGRATION else None,
            "entrypoint": entrypoint,
            "command": command or None,
            "user": entry.get("user").read_text() or None,
            "working_dir": entry.get("working_dir").read_text().rstrip("/") or None,
            "aliases": [one for one in service.host_names if one != name] or None,
            "after": self._list_predecessors(service) or None,
            "stop_timeout": f"{read_seconds(grace)}s" if grace else None,
            "environment": self._variables.translate(service),
            "volumes": {mount.target: source for mount, source in mounts},
        }
        return _drop_unset(container)

    def _describe_image(self, service: Service, found: FoundImage | None) -> dict[str, str]:
        if found is None:  # a placeholder, so that the other keys are still checked
            return {"file": "missing", "sha256": "0" * 64}
        if found.archive not in self.archives:
            name = re.sub(r"[^A-Za-z0-9_.-]", "_", found.archive.name).lstrip(".-")[-90:]
            self.archives[found.archive] = f"{len(self.archives)}-{name}" if name in self.archives.values() else name
        checksum = self.images.compute_checksum(found.archive)
        return {"file": self.archives[found.archive], "name": service.image, "sha256": checksum}

    def _read_words(self, service: Service, key: str) -> list[str] | None:
        words = service.read_words(key)
        if not words or not (has_secret(" ".join(words)) or self._variables.has_vendor_secret(" ".join(words))):
            return words
        what = Text(
            f"this {key} has a secret, which every process list would show", f"此 {key} 含有密钥，会出现在进程列表中"
        )
        fix = Text(
            "pass the secret in `environment`, and let the program read it there",
            "请通过 `environment` 传递该密钥，由程序从中读取",
        )
        service.entry.get(key).refuse(what, fix)
        return None

    def _list_predecessors(self, service: Service) -> list[str]:
        roles, names = {one.name: one.role for one in self.services}, list[str]()
        for name, entry in service.dependencies.items():
            if name not in roles and not (entry.is_mapping and entry.get("required").read_text() == "false"):
                what = Text(f"there is no service {name}", f"没有名为 {name} 的服务")
                entry.refuse(what, Text("correct the name, or remove it", "请修正名称，或将其删除"))
            elif roles.get(name) == CONTAINER and service.role == MIGRATION:
                what = Text(f"the migration runs while {name} is stopped", f"执行迁移时 {name} 处于停止状态")
                entry.warn(what, Text("check that the migration does not connect to it", "请确认迁移不会连接该服务"))
            elif roles.get(name) == CONTAINER:
                names.append(_name_container(name))
        return names

    def _build_hooks(self, containers: Mapping[str, dict[str, Any]]) -> dict[str, Any]:
        migrations = [one for one in self._clients if one.role == MIGRATION]
        for service in migrations[1:]:
            what = Text(
                f"{migrations[0].name} and {service.name} both run once, but an application has one migration",
                f"{migrations[0].name} 和 {service.name} 都是一次性服务，而每个应用只有一个迁移",
            )
            fix = Text(
                "join their commands in one service, or use --service NAME=skip or --service NAME=container",
                "请将其命令合并到一个服务中，或使用 --service 名称=skip、--service 名称=container",
            )
            service.entry.refuse(what, fix)
        if not migrations:
            return {}
        self.places["program", "hooks"] = migrations[0].entry.place
        migrations[0].entry.record(f"services.{migrations[0].name}", "program.hooks.migrate")
        hook = {"container": (name := _name_container(migrations[0].name))}
        # The review rules judge a hook's command. A script of several lines fits only the container's.
        with suppress(KeyError, ValidationError):
            Hook(command=containers[name]["command"])
            hook["command"] = containers[name].pop("command")
        return {"migrate": hook}

    def _choose_run(self) -> str | None:
        """Ask if a service looks like a scheduler, whose work would otherwise be done once on each host."""
        texts = ((one, " ".join([one.name, *(one.read_words("command") or ())]).lower()) for one in self._started)
        chosen = [one for one, text in texts if _SCHEDULER.search(text) or ("--run", "") in one.entry.report.answers]
        if not chosen:
            return None
        text = Text(
            f"May {chosen[0].name} run on all hosts at once (everywhere), or must the application run on one (one)?",
            f"{chosen[0].name} 可以同时在所有主机上运行（everywhere），还是该应用只能在一台主机上运行（one）？",
        )
        self.places["run",] = chosen[0].entry.place
        return chosen[0].entry.ask(Question("--run", "", text, ("everywhere", "one")))

    def _list_ports(self, service: Service) -> dict[int, Origin]:
        """Return the ports on which a container listens. With another command, it may not use those of its image."""
        found, is_default = self._found[service.name], not any(map(service.entry.get, ("command", "entrypoint")))
        own = dict.fromkeys(found.image.ports if found and is_default else (), service.entry.get("image"))
        return {**own, **service.read_ports("expose"), **service.read_ports("ports")}

    def _choose_port(self) -> dict[str, Any]:
        listeners, origins = dict[int, str](), dict[int, Origin]()
        for service in self._started:
            for port, origin in self._list_ports(service).items():
                if listeners.setdefault(port, service.name) != service.name:
                    what = Text(
                        f"{listeners[port]} also listens on port {port}, and the containers share one network",
                        f"{listeners[port]} 也监听端口 {port}，而同一应用的容器共用一个网络",
                    )
                    fix = Text(
                        "import one of them as a separate application, or leave it out with --service NAME=skip",
                        "请将其中之一作为另一个应用导入，或用 --service 名称=skip 略过",
                    )
                    origin.refuse(what, fix)
                origins.setdefault(port, origin)
        published = {port: origin for one in self._started for port, origin in one.read_ports("ports").items()}
        given = self._started[0].entry.report.answers.get(("--port", "")) if self._started else None
        if given:
            self._started[0].entry.report.asked.add(("--port", ""))
            candidates: Mapping[int, Origin] = {int(given): origins.get(int(given), self._started[0].entry)}
        elif not (candidates := published or origins):
            return {}
        text = Text("Which port in the containers serves the clients?", "容器中的哪个端口对客户端提供服务？")
        port, origin = next(iter(candidates.items()))
        if len(candidates) > 1 or not (given or published):
            port = int(origin.ask(Question("--port", "", text, tuple(map(str, candidates)))) or port)
        for other in published.keys() - {port} if given else ():
            published[other].warn(Text(f"clients cannot reach port {other}", f"客户端无法访问端口 {other}"))
        self.places["port",] = origin.place
        origin.record("ports", f"port: {port}")
        return {"port": port, "tls": True if port in {443, 8443} else None}

    def _build_probe(self, port: int | None) -> dict[str, str]:
        """Take `ready` from a health check that fetches a URL from the application's port."""
        for service in self._started:
            test = service.entry.get("healthcheck").get("test")
            command = " ".join(word.read_text() for word in (test.read_list() if test.is_list else [test]))
            url = _HEALTH_URL.search(command)
            if (
                url
                and (url[1] or "80") == str(port)
                and not has_secret(url[0])
                and not self._variables.has_vendor_secret(url[0])
            ):
                self.places["probe",] = test.place
                test.record(f"services.{service.name}.healthcheck", "probe.ready")
                return {"ready": url[2] or "/"}
            if test:
                test.record(f"services.{service.name}.healthcheck", _IGNORED)
        return {}


def _drop_unset(values: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value is not None and value != {}}
