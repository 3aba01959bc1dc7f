"""English and Chinese descriptions of the objects and keys that describe a department's application."""

from govcloud.text import Text
from topology.language.rehearsal_descriptions import CONSENT_KEY_DESCRIPTION

APPLICATION_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "Application": Text(
        "A department's application: run by govcloud if it has a `program`, and otherwise by the department.",
        "部门的一个应用。有 `program` 时由 govcloud 托管运行，否则由部门自行管理。",
    ),
    "Need": Text(
        "A resource that the cloud provides to an application. "
        "Set exactly one of `database`, `cache`, `bucket`, `folder`, `secret` and `application`.",
        "云平台提供给应用的一项资源；"
        "`database`、`cache`、`bucket`、`folder`、`secret`、`application` 须且只能填写一个。",
    ),
    "Program": Text(
        "What govcloud installs and runs on the hosts of a managed application.",
        "govcloud 在托管应用的主机上安装并运行的内容。",
    ),
    "Artifact": Text(
        "A file that is not a Debian package, such as a Java archive. Set exactly one of `url` and `file`.",
        "Debian 软件包之外的制品，如 Java 归档；`url` 与 `file` 须且只能填写一个。",
    ),
    "Container": Text(
        "A container that runs on each host of a managed application.", "在托管应用的每台主机上运行的容器。"
    ),
    "ContainerImage": Text(
        "An image in a Docker or OCI archive. Images are never pulled from a registry.",
        "Docker 或 OCI 归档中的镜像；不会从镜像仓库拉取。",
    ),
    "Hooks": Text("Commands that run while a program is installed or updated.", "安装或更新程序时执行的命令。"),
    "Hook": Text("A command that runs on an application's host.", "在应用主机上执行的一条命令。"),
    "Job": Text(
        "A scheduled command that runs on one host in the whole cloud.", "定时任务；每次只在全云的一台主机上执行。"
    ),
    "Probe": Text(
        "An application's end-to-end test: a readiness path, and steps that write a record and read it back.",
        "判断应用是否正常的方法：就绪检查路径，以及写入记录并读回的步骤。",
    ),
    "ProbeUpload": Text("A file that a probe step uploads.", "探针步骤上传的文件。"),
    "ProbeStep": Text(
        "One HTTP request, SQL statement or command. `{mark}`, `{SECRET}` and `{KEPT_NAME}` are replaced by values.",
        "一次 HTTP 请求、一条 SQL 语句或一条命令；其中的 `{mark}`、`{密钥名}` 与 `{保留值名}` 会被替换为相应的值。",
    ),
}

_COMMAND = Text("The program and its arguments. It runs without a shell.", "程序及其参数，不经过 shell 执行。")
_CONTAINER = Text(
    "Runs the command in a new container with the settings of this one of `containers`. "
    "Without `command`, it runs the container's own.",
    "按 `containers` 中该容器的设置新建一个容器来执行命令；省略 `command` 时执行容器自身的命令。",
)
_TIMEOUT = Text("The time after which the command is stopped and counts as failed.", "超过该时长即终止命令并视为失败。")


def _describe_method(method: str) -> Text:
    return Text(f"The path of an HTTP {method} request.", f"HTTP {method} 请求的路径。")


APPLICATION_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Application": {
        "drills": CONSENT_KEY_DESCRIPTION,
        "renamed_from": Text(
            "The name in this department that the application was first deployed with. "
            "Its servers, data and DNS name keep that name, so keep this key.",
            "应用在本部门首次部署时的名称。其服务器、数据和域名沿用该名称，因此须一直保留此键。",
        ),
        "template": Text("The server template, one of `templates`.", "所用模板，取自 `templates`。"),
        "clients": Text(
            "For an application that has no `template`: the tenant zones and `external_systems` "
            "from which it connects to its databases and buckets.",
            "用于没有 `template` 的应用：它从哪些租户网络区和 `external_systems` 连接其数据库和存储桶。",
        ),
        "servers": Text(
            "Instead of `template`: the IDs of servers in the department's `existing` project, in boot order. "
            "They get no DNS name; `port` and `probe` check their test boots.",
            "以此代替 `template`：部门 `existing` 项目中已有服务器的 ID，按启动顺序排列。"
            "它们没有域名；`port` 与 `probe` 用于检查其启动测试。",
        ),
        "site": Text(
            "The site of `servers`; required only if the department has several `existing` sites.",
            "`servers` 所在的中心；部门有多个 `existing` 中心时才须填写。",
        ),
        "protect": Text(
            "Copies the servers of a self-managed application to another site, whatever runs in them.",
            "将自管应用的服务器整机复制到另一个中心，不论其中运行什么。",
        ),
        "tier": Text("The service tier, one of `tiers`.", "服务等级，取自 `tiers`。"),
        "title": Text("The display name.", "显示名称。"),
        "count": Text("Servers at each active site; overrides the template.", "每个生产中心的台数，替代模板的值。"),
        "dr_count": Text("Servers at each DR site; overrides the template.", "每个灾备中心的台数，替代模板的值。"),
        "data": Text(
            "Where the application keeps data: `needs` (default with a database, bucket or folder and no volume), "
            "`none`, "
            "or replicated by the department (`own-replication`).",
            "持久数据的位置：全部在 `needs` 中（有数据类需求且无数据卷时的默认值）、没有数据（`none`），"
            "或由部门自行复制（`own-replication`）。",
        ),
        "needs": Text(
            "The resources that the application depends on, keyed by the names that templates and probes use.",
            "云平台提供的资源；模板与探针按名称引用。",
        ),
        "run": Text(
            "`everywhere` runs the program on all hosts; `one` runs a single instance, and needs a database.",
            "`everywhere` 在所有主机上运行；`one` 只运行一个实例，且需要数据库。",
        ),
        "port": Text(
            "The application's HTTP port. With a port it gets the DNS name APPLICATION.DEPARTMENT.CLOUD.internal.",
            "提供 HTTP 服务的端口；填写后即获得域名 应用.部门.云.internal。",
        ),
        "tls": Text("Whether the application itself serves HTTPS on `port`.", "应用自身是否在 `port` 上提供 HTTPS。"),
        "domain": Text(
            "A custom domain name, which the department points at the application's DNS name with a CNAME record.",
            "部门自有的域名，由部门用 CNAME 记录指向应用的域名。",
        ),
        "dns": Text(
            "The `dns` service for the application's DNS name and database proxy; required only if there are several.",
            "为其解析域名并代理数据库的 `dns` 服务；有多个时才须填写。",
        ),
        "program": Text("What govcloud installs and runs on its hosts.", "govcloud 在其主机上安装并运行的内容。"),
        "probe": Text(
            "The end-to-end test that `status` and drills run against the application.",
            "`status` 与演练检测该应用的方法。",
        ),
    },
    "Need": {
        "database": Text(
            "The `postgresql` or `mysql` service in which the application gets its own database and account.",
            "在该 `postgresql` 或 `mysql` 服务中独享的数据库与账户。",
        ),
        "cache": Text(
            "The `redis` service in which a managed application gets its own server. It is not protected data.",
            "托管应用在该 `redis` 服务中独享的实例；其中的数据不受保护。",
        ),
        "memory_mb": Text("The memory limit of a cache, in MiB.", "缓存的内存上限（MiB）。"),
        "bucket": Text(
            "The `object-store` service in which the application gets its own S3 account and bucket.",
            "在该 `object-store` 服务中独享的 S3 账户与存储桶。",
        ),
        "folder": Text(
            "A folder shared by all of the application's hosts, kept in `store`. For managed applications only.",
            "其所有主机共享的文件夹，保存在 `store` 中；仅限托管应用。",
        ),
        "secret": Text(
            "A secret that is the same at all sites: `generated` by govcloud, or `given` with `govcloud app secret`.",
            "各中心相同的密钥：由 govcloud 生成（`generated`），或用 `govcloud app secret` 设置（`given`）。",
        ),
        "application": Text(
            "Another application that has a `port` and starts first, as DEPARTMENT-APPLICATION.",
            "须先启动且有 `port` 的另一应用，写作 部门-应用。",
        ),
        "store": Text("The `object-store` service that holds the `folder`.", "保存 `folder` 的 `object-store` 服务。"),
        "connections": Text(
            "How many connections all instances together may open to the `database`.",
            "所有实例合计可向 `database` 建立的连接数。",
        ),
        "size_gb": Text(
            "The size limit in GiB of the database, bucket or folder. "
            "Default: half of a database service's volume, or a quarter of an object store.",
            "数据库、存储桶或文件夹的容量上限（GiB）。默认为数据库服务数据卷的一半，或对象存储容量的四分之一。",
        ),
        "history_gb": Text(
            "The limit in GiB for the overwritten and deleted files of a bucket or folder; 0 keeps no history. "
            "Default: `size_gb`, or else a share of 10% of the object store.",
            "存储桶或文件夹中被覆盖、被删除文件的容量上限（GiB）；0 表示不保留历史版本。"
            "默认等于 `size_gb`，未设置时分享对象存储容量的 10%。",
        ),
        "extensions": Text(
            "The PostgreSQL extensions to create in `database`. Their packages are installed too.",
            "要在 `database` 中创建的 PostgreSQL 扩展；其软件包一并安装。",
        ),
        "collation": Text(
            "The sort order of a PostgreSQL `database`: a UTF-8 locale such as `zh_CN.UTF-8`, or an ICU locale such as "
            "`icu:zh-CN`; default: `C.UTF-8`. It can change only while the database is empty.",
            "PostgreSQL `database` 的排序规则：UTF-8 区域设置（如 `zh_CN.UTF-8`）或 ICU 区域设置（如 `icu:zh-CN`），"
            "默认为 `C.UTF-8`；仅在数据库为空时可以更改。",
        ),
        "time_zone": Text(
            "The time zone of a PostgreSQL `database`. If it is omitted, a new database gets the cloud's, and a "
            "deployed one keeps its own.",
            "PostgreSQL `database` 的时区；省略时，新建数据库使用云的时区，已部署的数据库保持不变。",
        ),
        "sql_files": Text(
            "SQL files on the hosts of a managed application. Each runs once in `database`, in this order, before "
            "the `migrate` hook.",
            "托管应用主机上的 SQL 文件；每个文件在 `migrate` 钩子之前按顺序在 `database` 中只执行一次。",
        ),
        "sql_files_applied": Text(
            "For a database that had tables before its `sql_files` were first deployed, as after `app load`: whether "
            "each file has already been applied to them (`true`) or must run (`false`). `deploy` stops until this "
            "is set.",
            "数据库在首次部署 `sql_files` 之前已有表时（如 `app load` 之后），逐个说明文件已执行过（`true`）"
            "还是需要执行（`false`）；未说明时 `deploy` 将停止。",
        ),
        "generated_keys": Text(
            "Whether a new MySQL table without a primary key gets an invisible one. Turn it off for migrations that "
            "add or drop a primary key in a separate statement.",
            "没有主键的新建 MySQL 表是否自动获得不可见主键；若迁移脚本用单独的语句添加或删除主键，请将其关闭。",
        ),
        "keyspace_events": Text(
            "The events that a `cache` publishes, as for Redis's `notify-keyspace-events`. Spring Session needs `Egx`.",
            "`cache` 发布的事件，格式同 Redis 的 `notify-keyspace-events`；Spring Session 需要 `Egx`。",
        ),
        "address": Text(
            "The name and port, such as `db:5432`, at which containers reach a `database`, `cache` or `bucket` "
            "without needing TLS. The host adds it.",
            "容器访问 `database`、`cache` 或 `bucket` 所用的名称与端口（如 `db:5432`）；容器无须使用 TLS，由主机加密。",
        ),
        "owner": Text(
            "The numeric user that owns a `folder` in containers. Default: their user or, if that is root, "
            "the owner of the volume's path in the image.",
            "`folder` 在容器中的属主（数字 UID）。默认为容器的用户；该用户为 root 时，取镜像中卷路径的属主。",
        ),
        "length": Text(
            "The number of letters and digits in a generated `secret`; default: 64 hexadecimal digits.",
            "生成的 `secret` 所含字母与数字的个数，默认为 64 位十六进制数字。",
        ),
        "name": Text(
            "The name of the database, S3 account or secret; default: DEPARTMENT_APPLICATION_NEED. "
            "Set it to the old name to keep the data after renaming the need.",
            "数据库、S3 账户或密钥的名称，默认为 部门_应用_需求；改名后填写原名称即可保留数据。",
        ),
    },
    "Program": {
        "packages": Text("The Debian packages to install.", "要安装的 Debian 软件包。"),
        "debconf": Text(
            "Answers to the packages' questions, as lines for `debconf-set-selections`.",
            "软件包安装问题的答案，格式同 `debconf-set-selections`。",
        ),
        "artifacts": Text("Other files to install from the offline bundle.", "从离线软件包安装的其他制品。"),
        "files": Text(
            "A folder, relative to the topology, that mirrors the host's root directory. `*.j2` files are templates.",
            "与主机根目录结构相同的文件夹，路径相对于拓扑文件；`*.j2` 为模板。",
        ),
        "user": Text(
            "The system user that reads the rendered templates and runs the migration, jobs and command probes.",
            "读取渲染后的模板，并执行迁移、定时任务与命令探针的系统用户。",
        ),
        "units": Text("The systemd services that make up the program.", "构成该程序的 systemd 服务。"),
        "containers": Text(
            "The program's containers, by name. A program needs `units`, `containers` or both.",
            "程序的容器，按名称列出；`units` 与 `containers` 至少填写一项。",
        ),
        "start_timeout": Text("How long the program may take to become ready.", "等待程序就绪的超时时间。"),
        "hooks": Text("Commands that run during installation and updates.", "安装与更新时执行的命令。"),
        "jobs": Text("Scheduled commands. They need a database.", "定时任务；需要数据库。"),
    },
    "Artifact": {
        "url": Text(
            "The URL from which `govcloud bundle` downloads the artifact.", "`govcloud bundle` 下载该制品的 URL。"
        ),
        "file": Text("The artifact's path, relative to the topology.", "相对于拓扑文件的路径。"),
        "sha256": Text("The SHA-256 checksum of the artifact.", "内容的 SHA-256 校验和。"),
        "to": Text(
            "The installation path on the host; with `unpack`, a folder.", "在主机上的路径；有 `unpack` 时为文件夹。"
        ),
        "unpack": Text("Whether the artifact is an archive to unpack into `to`.", "是否为须解压到 `to` 的归档文件。"),
    },
    "Container": {
        "image": Text("The container's image.", "容器的镜像。"),
        "entrypoint": Text(
            "Replaces the image's entrypoint, and discards the image's command.", "替代镜像的入口点，并忽略镜像的命令。"
        ),
        "command": Text("Replaces the image's command. It is not a template.", "替代镜像的命令；它不是模板。"),
        "environment": Text(
            "Environment variables. Each value is a template, such as `{{ db.password }}`.",
            "环境变量；每个值都是模板，如 `{{ db.password }}`。",
        ),
        "user": Text(
            "Replaces the image's user, as USER or USER:GROUP.", "替代镜像的用户，写作 `USER` 或 `USER:GROUP`。"
        ),
        "working_dir": Text("Replaces the image's working directory.", "替代镜像的工作目录。"),
        "aliases": Text(
            "Other host names, besides its own, at which the application's containers reach this one.",
            "除容器名之外，本应用的其他容器访问该容器所用的主机名。",
        ),
        "after": Text("The containers that start before this one.", "先于该容器启动的容器。"),
        "start": Text(
            "`false` for a container that only hooks and jobs use.", "仅供钩子和定时任务使用的容器请设为 `false`。"
        ),
        "stop_timeout": Text(
            "How long the container may take to stop before it is killed.", "等待容器停止的时间，超时即强制终止。"
        ),
        "volumes": Text(
            "For each path in the container: a `folder` under `needs`; `scratch` for local files that may be lost, "
            "or `scratch:NAME` to share them among containers; or a read-only path of `program.files`.",
            "容器内各路径的来源：`needs` 中的 `folder`；可以丢失的本地文件 `scratch`"
            "（写作 `scratch:NAME` 可在容器间共享）；或 `program.files` 中的只读路径。",
        ),
    },
    "ContainerImage": {
        "file": Text(
            "The path of the archive, relative to the topology. It may be compressed with gzip.",
            "归档相对于拓扑文件的路径；可以用 gzip 压缩。",
        ),
        "sha256": Text("The SHA-256 checksum of the archive.", "归档的 SHA-256 校验和。"),
        "name": Text(
            "The image's name, such as `vendor/app:1.2`; required only if the archive has several images.",
            "镜像名称（如 `vendor/app:1.2`）；归档中有多个镜像时才须填写。",
        ),
    },
    "Hooks": {
        "install": Text(
            "Runs as root on each host when the program changes.", "程序变更时，在每台主机上以 root 执行。"
        ),
        "migrate": Text(
            "Runs as `user`, once in the whole cloud for each version of the program. It needs a database.",
            "程序的每个版本在全云只以 `user` 执行一次；需要数据库。",
        ),
    },
    "Hook": {"command": _COMMAND, "container": _CONTAINER, "timeout": _TIMEOUT},
    "Job": {
        "command": _COMMAND,
        "container": _CONTAINER,
        "timeout": _TIMEOUT,
        "schedule": Text("When the job runs, as a systemd calendar expression.", "执行时间，systemd 日历表达式。"),
    },
    "Probe": {
        "ready": Text(
            "A path that answers 2xx, with no error in a JSON body, while an instance can serve clients.",
            "实例可对外服务时返回 2xx 且 JSON 响应体不含错误的路径。",
        ),
        "headers": Text("Headers for every HTTP step.", "每个 HTTP 步骤都发送的请求头。"),
        "login": Text(
            "Steps that run first, and again when the session has expired.", "最先执行的步骤；会话过期后再次执行。"
        ),
        "write": Text("Steps that write a record that contains `{mark}`.", "写入一条含 `{mark}` 的记录的步骤。"),
        "read": Text(
            "Steps that read the record back. One must have `{mark}` in `contains`.",
            "读回该记录的步骤；须有一步的 `contains` 含 `{mark}`。",
        ),
        "cleanup": Text("Steps that delete the record.", "删除该记录的步骤。"),
        "timeout": Text("Timeout for one step.", "单个步骤的超时时间。"),
        "encoding": Text(
            "The encoding in which the application expects paths, forms and `body`.",
            "应用要求路径、表单与 `body` 使用的编码。",
        ),
    },
    "ProbeUpload": {
        "name": Text("The file's name.", "文件名。"),
        "content": Text("The file's content, as text.", "文本形式的文件内容。"),
        "format": Text(
            "Sends `content` as it is, in the comment of a small PNG image, or between bytes that are not text.",
            "`content` 的发送方式：原样发送、写入小型 PNG 图片的注释，或夹在非文本字节之间。",
        ),
        "type": Text("The file's media type, if not that of its `format`.", "文件的媒体类型，默认由 `format` 决定。"),
    },
    "ProbeStep": {
        "get": _describe_method("GET"),
        "post": _describe_method("POST"),
        "put": _describe_method("PUT"),
        "patch": _describe_method("PATCH"),
        "delete": _describe_method("DELETE"),
        "sql": Text(
            "A statement for the application's first database. Values are bound as parameters.",
            "在应用的第一个数据库中执行的语句；值以参数形式绑定。",
        ),
        "command": Text(
            "A program and its arguments, run without a shell on a host of a managed application.",
            "在托管应用的主机上执行的程序及其参数，不经过 shell。",
        ),
        "cache": Text(
            "In a login step, a key to read from the application's first cache, such as the answer to a CAPTCHA.",
            "在登录步骤中，从应用的第一个缓存读取的键，如验证码的答案。",
        ),
        "headers": Text("Headers for this HTTP request.", "本次 HTTP 请求的请求头。"),
        "body": Text("The request body, as text.", "文本形式的请求体。"),
        "body_format": Text(
            "Sends `body` as it is, in the comment of a small PNG image, or between bytes that are not text.",
            "`body` 的发送方式：原样发送、写入小型 PNG 图片的注释，或夹在非文本字节之间。",
        ),
        "json_body": Text("The request body, sent as JSON.", "以 JSON 发送的请求体。"),
        "form": Text("The request body, sent as URL-encoded form fields.", "以 URL 编码表单发送的请求体。"),
        "files": Text(
            "Files to upload, by form field. They are sent with `form` as a multipart form.",
            "按表单字段列出的上传文件，与 `form` 一起以 multipart 表单发送。",
        ),
        "keep": Text(
            "Response values to save for later steps, each from a dotted JSON path, `header:NAME`, "
            "`header:NAME:last`, `header:NAME:query.KEY`, `cookie:NAME`, `html:NAME`, `after:TEXT` or `body`.",
            "供后续步骤使用的值，取自以点分隔的 JSON 路径、`header:名称`、`header:名称:last`、`header:名称:query.键`、"
            "`cookie:名称`、`html:名称`、`after:文本` 或 `body`。",
        ),
        "contains": Text("Text that the response must contain.", "响应须包含的文本。"),
        "missing": Text(
            "In a read step, the text with which a successful response says that the record does not exist. Any "
            "other response without the `contains` text is then unknown.",
            "读取步骤中，成功响应用以表示记录不存在的文本。设置后，其他不含 `contains` 文本的响应均视为未知。",
        ),
        "counts": Text(
            "Whether a read step checks the test record or the file attached to it.", "读取步骤检查的是记录还是其文件。"
        ),
    },
}
