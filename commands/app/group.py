"""The commands under `govcloud app`."""

from pathlib import Path
from typing import Annotated

from commands import options as o
from commands.parameters import build_argument, build_option
from commands.registration import command, create_group
from govcloud.console import Console

applications = create_group("app")
Department = Annotated[str, build_argument("DEPARTMENT", "the department that owns the application", "应用所属的部门")]
NewName = Annotated[str, build_argument("NAME", "the application's name within its department", "应用在部门内的名称")]
Name = Annotated[str, build_argument("APP", "DEPARTMENT-NAME, see `app list`", "部门-名称，见 `app list`")]
NeedName = Annotated[str, build_argument("NEED", "a name under the application's `needs`", "应用 `needs` 下的名称")]
Template = Annotated[str | None, build_option("--template", "the server template", "服务器模板", "T")]
Clients = Annotated[
    list[str] | None,
    build_option(
        "--clients",
        "instead of --template, if it runs elsewhere: a zone or external system that it connects from; repeatable",
        "在别处运行时代替 --template：发起连接的网络区或外部系统；可重复",
        "NAME",
    ),
]
Tier = Annotated[str, build_option("--tier", "the service tier", "服务等级", "T")]
SourceFolder = Annotated[
    Path | None,
    build_option(
        "--from",
        "a ready-made application: a folder with application.yaml and files/, an example's name, or a compose file",
        "现成的应用：含 application.yaml 与 files/ 的文件夹、示例的名称，或 compose 文件",
        "PATH",
    ),
]
Archives = Annotated[
    list[Path] | None,
    build_option(
        "--image",
        "an image archive for the compose file, instead of those beside it; repeatable",
        "compose 文件所用的镜像归档，替代其旁边的归档；可重复",
        "FILE",
    ),
]
VolumeAnswers = Annotated[
    list[str] | None,
    build_option(
        "--volume",
        "what a volume of the compose file becomes: folder, scratch or files; repeatable",
        "compose 文件中的卷转换为：folder、scratch 或 files；可重复",
        "NAME=KIND",
    ),
]
ServiceRoles = Annotated[
    list[str] | None,
    build_option(
        "--service",
        "what a compose service becomes: container, migration, skip, postgresql, mysql, redis or minio; repeatable",
        "compose 服务转换为：container、migration、skip、postgresql、mysql、redis 或 minio；可重复",
        "NAME=ROLE",
    ),
]
PublicPort = Annotated[
    int | None,
    build_option(
        "--port",
        "the port in the compose file's containers that serves clients",
        "compose 文件的容器中对客户端提供服务的端口",
        "N",
        min=1,
    ),
]
RunMode = Annotated[
    str | None,
    build_option(
        "--run",
        "where the compose file's containers run: everywhere or one",
        "compose 文件的容器的运行方式：everywhere 或 one",
        "MODE",
    ),
]
Database = Annotated[
    str | None,
    build_option(
        "--database",
        "the service for the application's database",
        "应用数据库所在的服务",
        "SERVICE",
    ),
]
Store = Annotated[
    str | None,
    build_option(
        "--store",
        "the object store for the application's bucket or folder",
        "应用的存储桶或文件夹所在的对象存储",
        "SERVICE",
    ),
]
Dns = Annotated[
    str | None,
    build_option("--dns", "the dns service, if the cloud has several", "有多个 dns 服务时指定其一", "SERVICE"),
]
DrCount = Annotated[
    int | None,
    build_option(
        "--dr-count",
        "servers at each DR site, instead of the template's",
        "每个灾备中心的台数，替代模板的值",
        "N",
        min=0,
    ),
]
Sizes = Annotated[
    list[str] | None,
    build_option(
        "--size-gb",
        "the size limit of each database, bucket and folder, or NEED=GB for one; repeatable",
        "各数据库、存储桶与文件夹的容量上限，或用 需求=GB 指定其一；可重复",
        "GB",
    ),
]
Drills = Annotated[
    list[str] | None,
    build_option(
        "--allow-drills",
        "the drills on production that its owner allows: all, or some of test-failover,service,host,partition,site",
        "其负责人许可的生产环境演练：all，或 test-failover,service,host,partition,site 中的若干项",
        "KINDS",
    ),
]
AccessFolder = Annotated[
    Path | None,
    build_option(
        "--output",
        "write the credentials, the CA and a server certificate to a new directory instead of printing them",
        "不打印，改为写入新目录：连接信息、CA 证书与服务器证书",
        "DIR",
    ),
]
SecretFile = Annotated[
    Path | None,
    build_option(
        "--from-file", "read the value from this file, or - for stdin", "从此文件读取值，- 表示标准输入", "FILE"
    ),
]
Rotate = Annotated[bool, build_option("--rotate", "generate a new value", "生成新的值")]
CertificateFile = Annotated[
    Path,
    build_option("--certificate", "PEM certificate, followed by its intermediates", "PEM 证书，其后为中间证书", "FILE"),
]
KeyFile = Annotated[Path, build_option("--key", "PEM private key, not encrypted", "未加密的 PEM 私钥", "FILE")]
ProbeSource = Annotated[
    Path,
    build_argument(
        "SOURCE",
        "a folder with application.yaml, an example's name, or a topology followed by APP",
        "含 application.yaml 的文件夹、示例的名称，或拓扑文件（其后须写 APP）",
    ),
]
ProbedName = Annotated[str, build_argument("APP", "DEPARTMENT-NAME in the topology", "拓扑中的 部门-名称")]
ProbeUrl = Annotated[str, build_option("--url", "where the application runs", "应用的访问地址", "URL")]
ProbeSecrets = Annotated[
    list[str] | None,
    build_option("--secret", "a file with a secret of the probe; repeatable", "探针密钥文件；可重复", "NAME=FILE"),
]
ProbeCache = Annotated[
    str,
    build_option("--cache", "the Redis server that `cache` steps read", "`cache` 步骤读取的 Redis 服务器", "HOST:PORT"),
]
CaFile = Annotated[
    Path | None,
    build_option("--ca-file", "the CA to trust, instead of this machine's", "要信任的 CA，替代本机的证书库", "FILE"),
]
SourceRoles = Annotated[
    list[str] | None,
    build_option(
        "--source-role",
        "the application's role in a PostgreSQL dump's source; repeat it for the roles that it was a member of",
        "应用在 PostgreSQL 转储文件的源库中所用的角色；该角色所属的角色可重复指定",
        "ROLE",
    ),
]
FilesFolder = Annotated[
    Path, build_option("--from", "the directory with the files, or the dump", "文件所在的目录，或转储文件", "PATH")
]


@command(applications, "add", "app")
def add(
    console: Console,
    path: o.Topology,
    department: Department,
    name: NewName,
    tier: Tier,
    template: Template = None,
    clients: Clients = None,
    source: SourceFolder = None,
    database: Database = None,
    store: Store = None,
    dns: Dns = None,
    dr_count: DrCount = None,
    sizes: Sizes = None,
    drills: Drills = None,
    archives: Archives = None,
    volumes: VolumeAnswers = None,
    services: ServiceRoles = None,
    port: PublicPort = None,
    run: RunMode = None,
) -> int:
    from commands.app.compose import read_compose_options
    from commands.app.tables import print_added_application
    from topology.editing.add_application import NewApplication, add_application

    request = NewApplication(
        department,
        name,
        template,
        tier,
        database,
        store,
        dns,
        source,
        dr_count,
        sizes or (),
        drills or (),
        clients or (),
        read_compose_options(
            console,
            archives or (),
            {"--volume": volumes or (), "--service": services or ()},
            {"--port": port, "--run": run},
        ),
    )
    return print_added_application(console, path, add_application(path, request))


@command(applications, "probe", "app")
def probe(
    console: Console,
    source: ProbeSource,
    url: ProbeUrl,
    name: ProbedName = "",
    secrets: ProbeSecrets = None,
    ca_file: CaFile = None,
    cache: ProbeCache = "",
) -> int:
    from commands.app.probe import try_probe

    return try_probe(console, source, name, url, secrets or (), ca_file, cache)


@command(applications, "list", "app")
def listing(console: Console, path: o.Topology) -> None:
    from commands.app.tables import print_applications
    from topology.load import load_cloud

    print_applications(console, load_cloud(path))


@command(applications, "load", "app")
def load(
    console: Console,
    path: o.Topology,
    name: Name,
    need: NeedName,
    source: FilesFolder,
    approval: o.ApprovalFile = None,
    *,
    source_roles: SourceRoles = None,
    yes: o.Yes = False,
) -> int:
    from commands.app.load import load_data

    return load_data(console, path, name, need, source, approval, yes=yes, source_roles=source_roles or ())


@command(applications, "credentials", "app")
def credentials(console: Console, path: o.Topology, name: Name, output: AccessFolder = None) -> None:
    from commands.app.secrets import output_credentials

    output_credentials(console, path, name, output)


@command(applications, "secret", "app")
def secret(
    console: Console,
    path: o.Topology,
    name: Name,
    need: NeedName,
    from_file: SecretFile = None,
    rotate: Rotate = False,
    yes: o.Yes = False,
) -> None:
    from commands.app.secrets import change_secret, read_secret_option

    change_secret(console, path, name, need, read_secret_option(console, from_file, rotate=rotate), yes=yes)


@command(applications, "certificate", "app")
def certificate(console: Console, path: o.Topology, name: Name, chain: CertificateFile, key: KeyFile) -> None:
    from commands.app.secrets import change_certificate

    change_certificate(console, path, name, chain, key)
