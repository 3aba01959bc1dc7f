"""The topology model of a department's application: its dependencies (`needs`), program and probe."""

from collections.abc import Iterator, Mapping
from typing import Annotated, Literal

from pydantic import BeforeValidator, Field, JsonValue, StringConstraints, WithJsonSchema

from topology.model.extensions import Extension
from topology.model.rehearsals import DrillConsent
from topology.model.values import (
    Argument,
    CommandLine,
    Count,
    Duration,
    Login,
    Name,
    Port,
    Positive,
    Schedule,
    Strict,
    TimeZone,
    Titles,
)
from topology.model.whole_servers import Protect, ServerId

MAX_NEEDS = 32
SCRATCH = "scratch"
HTTP_METHODS = ("get", "post", "put", "patch", "delete")
_PATH_PART = r"[A-Za-z0-9_][A-Za-z0-9._@+-]{0,99}"
_LOCAL_PART = r"[A-Za-z0-9_\u4e00-\u9fff][A-Za-z0-9._@+\u4e00-\u9fff-]{0,99}"

ValueName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9_]{0,30}$")]
"""The name of a variable in an application's templates and probes. It has no hyphens, so that Jinja accepts it."""
ApplicationName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9-]{2,62}$")]
StorageName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9_]{2,62}$")]
AbsolutePath = Annotated[str, StringConstraints(pattern=rf"^(/{_PATH_PART}){{2,12}}$")]
RelativePath = Annotated[str, StringConstraints(pattern=rf"^{_LOCAL_PART}(/{_LOCAL_PART}){{0,11}}$")]
PackageName = Annotated[str, StringConstraints(pattern=r"^[a-z0-9][a-z0-9+.-]{1,79}$")]
UnitName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.@-]{0,79}\.service$")]
DomainName = Annotated[str, StringConstraints(pattern=r"^([a-z0-9][a-z0-9-]{0,62}\.){1,8}[a-z][a-z0-9-]{1,62}$")]
UrlPath = Annotated[str, StringConstraints(pattern=r"^/[!-~]{0,999}$")]
ReadinessPath = Annotated[str, StringConstraints(pattern=r"^/[A-Za-z0-9._~/?=&%-]{0,199}$")]
HeaderName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z][A-Za-z0-9-]{0,63}$")]
SingleLine = Annotated[str, StringConstraints(pattern=r"^[^\u0000-\u001f\u007f]{1,1000}$")]
DownloadUrl = Annotated[str, StringConstraints(pattern=r"^https?://[!-~]{1,500}$")]
Checksum = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{64}$")]
FormValue = Annotated[str, StringConstraints(pattern=r"^[^\u0000-\u001f\u007f]{0,1000}$")]
MediaType = Annotated[str, StringConstraints(pattern=r"^[a-z]{1,30}/[A-Za-z0-9.+-]{1,100}$")]
Collation = Annotated[
    str,
    StringConstraints(
        pattern=r"^(C|(C|[a-z]{2,3}_[A-Z]{2})\.(UTF-8|utf8)|icu:[a-z]{2,3}([_-][A-Za-z0-9]{1,8}){0,12})$"
    ),
    Field(examples=["zh_CN.UTF-8", "icu:zh-CN"]),
]
KeyspaceEvents = Annotated[str, StringConstraints(pattern=r"^[KE]{1,2}[Ag$lshzxetmn]{1,12}$")]
ProbeText = Annotated[str, StringConstraints(min_length=1, max_length=10_000)]
UploadFormat = Literal["text", "png", "binary"]
_HOST_NAME = r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}"
_CONTAINER_PATH = r"(/\.?[A-Za-z0-9_][A-Za-z0-9._@+-]{0,99}){1,12}"
ContainerName = Annotated[str, StringConstraints(pattern=r"^[a-z0-9][a-z0-9_-]{0,39}$")]
HostAlias = Annotated[str, StringConstraints(pattern=rf"^{_HOST_NAME}$")]
NeedAddress = Annotated[
    str, StringConstraints(pattern=rf"^{_HOST_NAME}:[1-9][0-9]{{0,4}}$"), Field(examples=["db:5432"])
]
ImageName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._:/-]{0,254}$")]
ContainerPath = Annotated[str, StringConstraints(pattern=rf"^{_CONTAINER_PATH}$")]
ContainerUser = Annotated[
    str,
    StringConstraints(pattern=r"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,31}(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,31})?$"),
    Field(examples=["1000:1000", "www-data"]),
]
ContainerArguments = Annotated[
    tuple[Annotated[str, StringConstraints(pattern=r"^[^\u0000]*$", max_length=10_000)], ...], Field(max_length=100)
]
VariableName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z_][A-Za-z0-9_.-]{0,199}$")]
VariableTemplate = Annotated[
    str,
    StringConstraints(pattern=r"^[^\u0000]*$", max_length=10_000),
    BeforeValidator(lambda value: str(value) if type(value) is int else value),
    WithJsonSchema({"type": ["string", "integer"], "examples": ["{{ db.password }}"]}),
]
VolumeSource = Annotated[
    str,
    StringConstraints(pattern=rf"^([a-z][a-z0-9_]{{0,30}}|{SCRATCH}:[a-z0-9][a-z0-9_-]{{0,39}}|{_CONTAINER_PATH})$"),
    Field(examples=["uploads", SCRATCH, f"{SCRATCH}:static", "/etc/vendor/app.conf"]),
]
"""A folder under `needs`; scratch space, which containers share if it has a name; or a path in `program.files`."""


class Need(Strict):
    """A resource that the cloud provides to an application: one entry under the application's `needs`.

    Exactly one of `database`, `bucket`, `folder`, `cache`, `secret` and `application` is set. `database`, `bucket` and
    `store` name the service that holds the data. `name` replaces the derived name of the database or S3 account, so
    that a renamed entry keeps its data.
    """

    database: Name | None = None
    bucket: Name | None = None
    folder: AbsolutePath | None = None
    cache: Name | None = None
    secret: Literal["generated", "given"] | None = None
    application: ApplicationName | None = None
    store: Name | None = None
    connections: Annotated[int, Field(ge=1, le=10_000, strict=True)] = 20
    size_gb: Positive | None = None
    history_gb: Annotated[int, Field(ge=0, le=10_000_000, strict=True)] | None = None
    memory_mb: Annotated[int, Field(ge=16, le=1_000_000, strict=True)] = 256
    extensions: Annotated[tuple[Extension, ...], Field(max_length=20)] = ()
    collation: Collation | None = None
    time_zone: TimeZone | None = None
    name: StorageName | None = None
    sql_files: Annotated[tuple[AbsolutePath, ...], Field(max_length=100)] = ()
    sql_files_applied: Mapping[AbsolutePath, Annotated[bool, Field(strict=True)]] = {}
    generated_keys: Annotated[bool, Field(strict=True)] = True
    keyspace_events: KeyspaceEvents | None = None
    length: Annotated[int, Field(ge=8, le=1024, strict=True)] | None = None
    address: NeedAddress | None = None
    owner: Annotated[int, Field(ge=0, le=2**31 - 1, strict=True)] | None = None

    @property
    def service(self) -> str | None:
        """The name of the database or object store service that provides this resource."""
        return self.database or self.bucket or self.store

    @property
    def provider(self) -> str | None:
        """The name of the service that the application logs in to. Unlike `service`, it can be that of a cache."""
        return self.service or self.cache


class Artifact(Strict):
    """A file that a managed application installs outside Debian packages, such as a Java archive.

    The offline bundle takes the file from `url`, or from `file` (relative to the topology). An archive is unpacked into
    the folder `to`; any other file is installed as `to`.
    """

    url: DownloadUrl | None = None
    file: RelativePath | None = None
    sha256: Checksum
    to: AbsolutePath
    unpack: Annotated[bool, Field(strict=True)] = False


class ContainerImage(Strict):
    """An image in a Docker or OCI archive, whose `file` is relative to the topology. `name` selects among several."""

    file: RelativePath
    sha256: Checksum
    name: ImageName | None = None


class Container(Strict):
    """A container of a managed application. An omitted `entrypoint`, `command`, `user` or `working_dir` is the image's.

    With `start: false` it runs only for the hooks and jobs that name it.
    """

    image: ContainerImage
    entrypoint: ContainerArguments | None = None
    command: ContainerArguments = ()
    environment: Annotated[Mapping[VariableName, VariableTemplate], Field(max_length=300)] = {}
    user: ContainerUser | None = None
    working_dir: ContainerPath | None = None
    aliases: Annotated[tuple[HostAlias, ...], Field(max_length=16)] = ()
    after: Annotated[tuple[ContainerName, ...], Field(max_length=16)] = ()
    start: Annotated[bool, Field(strict=True)] = True
    stop_timeout: Duration = 10
    volumes: Annotated[Mapping[ContainerPath, VolumeSource], Field(max_length=32)] = {}


class Hook(Strict):
    """A command that runs on an application's host or in a new `container`, and is stopped after `timeout`.

    Only a hook with a `container` may omit `command`, and then runs the container's own.
    """

    command: Annotated[tuple[Argument, ...], Field(max_length=32)] = ()
    container: ContainerName | None = None
    timeout: Duration = 600


class Hooks(Strict):
    """A program's deployment hooks: `install` runs as root on every host; `migrate` runs once in the whole cloud."""

    install: Hook | None = None
    migrate: Hook | None = None


class Job(Hook):
    """A scheduled command of an application, like a cron job, that runs on only one of its hosts."""

    schedule: Schedule


class Program(Strict):
    """The software of a managed application: the packages, files, systemd units and containers that govcloud runs.

    `files` is a folder (relative to the topology) that mirrors the host's root directory.
    """

    packages: Annotated[tuple[PackageName, ...], Field(max_length=100)] = ()
    debconf: Annotated[tuple[SingleLine, ...], Field(max_length=50)] = ()
    artifacts: Annotated[tuple[Artifact, ...], Field(max_length=20)] = ()
    files: RelativePath | None = None
    user: Login = "application"
    units: Annotated[tuple[UnitName, ...], Field(max_length=16)] = ()
    containers: Annotated[Mapping[ContainerName, Container], Field(max_length=16)] = {}
    start_timeout: Duration = 180
    hooks: Hooks = Hooks()
    jobs: Annotated[Mapping[Name, Job], Field(max_length=32)] = {}


class ProbeUpload(Strict):
    """A file in a probe's multipart form. `format` is the kind of file that carries `content`."""

    name: SingleLine
    content: ProbeText
    format: UploadFormat = "text"
    type: MediaType | None = None


class ProbeStep(Strict):
    """One HTTP request, SQL statement or command of an application's probe. `{name}` is replaced by a variable.

    Exactly one of `get`, `post`, `put`, `patch`, `delete`, `sql`, `command` and `cache` is set. `keep` saves values
    for later steps: it maps a variable name to a location in the response.
    """

    get: UrlPath | None = None
    post: UrlPath | None = None
    put: UrlPath | None = None
    patch: UrlPath | None = None
    delete: UrlPath | None = None
    sql: ProbeText | None = None
    command: CommandLine | None = None
    cache: SingleLine | None = None
    headers: Mapping[HeaderName, SingleLine] = {}
    body: ProbeText | None = None
    body_format: UploadFormat = "text"
    json_body: JsonValue = None
    form: Mapping[SingleLine, FormValue] = {}
    files: Mapping[SingleLine, ProbeUpload] = {}
    keep: Mapping[ValueName, SingleLine] = {}
    contains: SingleLine | None = None
    missing: SingleLine | None = None
    counts: Literal["record", "file"] = "record"

    @property
    def is_http(self) -> bool:
        return not (self.sql or self.command or self.cache)


ProbeSteps = Annotated[tuple[ProbeStep, ...], Field(max_length=16)]


class Probe(Strict):
    """An application's end-to-end test: a readiness URL path, and steps that write a record and read it back."""

    ready: ReadinessPath | None = None
    headers: Mapping[HeaderName, SingleLine] = {}
    login: ProbeSteps = ()
    write: ProbeSteps = ()
    read: ProbeSteps = ()
    cleanup: ProbeSteps = ()
    timeout: Duration = 5
    encoding: Literal["utf-8", "gbk", "gb18030", "big5"] = "utf-8"

    def list_steps(self) -> Iterator[tuple[str, int, ProbeStep]]:
        """Yield each step with its phase and its index in that phase, in the order in which the steps run."""
        for phase in ("login", "write", "read", "cleanup"):
            yield from ((phase, index, step) for index, step in enumerate(getattr(self, phase)))


class Application(Strict):
    """An application that a department runs, on servers built from a template.

    `count` (servers per active site) and `dr_count` (servers per DR site) override the template's values if set.
    With a `program` the application is managed: govcloud installs and runs it. Without one it is self-managed.
    An application that runs elsewhere has no template. Its `clients` are the zones and external systems that it
    connects from. `servers` are the IDs of existing servers at `site`, in boot order.
    """

    template: Name | None = None
    clients: Annotated[tuple[Name, ...], Field(max_length=16)] = ()
    tier: Name
    title: Titles = Titles()
    renamed_from: Name | None = None
    count: Count | None = None
    dr_count: Count | None = None
    data: Literal["needs", "none", "own-replication"] | None = None
    needs: Annotated[Mapping[ValueName, Need], Field(max_length=MAX_NEEDS)] = {}
    run: Literal["everywhere", "one"] = "everywhere"
    port: Port | None = None
    tls: Annotated[bool, Field(strict=True)] = False
    domain: DomainName | None = None
    dns: Name | None = None
    program: Program | None = None
    probe: Probe | None = None
    drills: DrillConsent | None = None
    servers: Annotated[tuple[ServerId, ...], Field(max_length=100)] = ()
    site: Name | None = None
    protect: Protect | None = None

    @property
    def needed_applications(self) -> tuple[str, ...]:
        """The full names (DEPARTMENT-APPLICATION) of the applications that this application depends on."""
        return tuple(need.application for need in self.needs.values() if need.application)


def sort_by_dependencies(applications: Mapping[str, Application]) -> list[str]:
    """Return application names in start order: dependencies first, and otherwise in the given order.

    Unknown names are ignored. In a cycle, one application necessarily comes before an application that it needs.
    """
    ordered: list[str] = []
    visited: set[str] = set()
    # An explicit stack, because a long chain of needs would exceed the recursion limit.
    pending = [(name, False) for name in reversed(list(applications))]
    while pending:
        name, are_needs_listed = pending.pop()
        if are_needs_listed:
            ordered.append(name)
        elif name in applications and name not in visited:
            visited.add(name)
            pending.append((name, True))
            pending += ((other, False) for other in reversed(applications[name].needed_applications))
    return ordered
