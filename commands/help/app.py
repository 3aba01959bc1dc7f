"""The help texts of the commands under `govcloud app`."""

from __future__ import annotations

from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from govcloud.text import Text

_ADD = f"govcloud app add {EXAMPLE_TOPOLOGY} justice cases --template small-app --tier standard"
_HOTLINE = f"{EXAMPLE_TOPOLOGY} petitions-hotline"

APP_COMMAND_HELP: dict[str, CommandHelp] = {
    "app add": CommandHelp(
        Text(
            "Add an application to the topology file. Checks quota, site capacity and database connections.",
            "将新应用写入拓扑文件；须通过校验，且配额、中心容量与数据库连接数均足够。",
        ),
        (
            f"{_ADD} --from redmine --dr-count 1 --size-gb attachments=50 --allow-drills all",
            f"{_ADD} --database citizen-db",
        ),
    ),
    "app probe": CommandHelp(
        Text(
            "Try an application's probe against a URL, and show each step. It writes and deletes one test record.",
            "对指定 URL 试运行应用的探针并显示每个步骤；会写入并删除一条测试记录。",
        ),
        (
            "govcloud app probe redmine --url http://127.0.0.1:3000 --secret probe_key=key.txt",
            f"govcloud app probe {_HOTLINE} --url https://hotline.example.org --secret probe_key=key.txt",
        ),
    ),
    "app list": CommandHelp(
        Text(
            "List the applications, who manages each, and whether its data is protected.",
            "列出各应用、其运行方式及数据是否受到保护。",
        ),
        (f"govcloud app list {EXAMPLE_TOPOLOGY}",),
    ),
    "app load": CommandHelp(
        Text(
            "Load existing data into a managed application. Files go into a folder or bucket, a dump into a database.",
            "将现有文件复制到托管应用的文件夹或存储桶，或将转储文件载入数据库。",
        ),
        (
            f"govcloud app load {_HOTLINE} attachments --from old-server/files",
            "govcloud app load city.yaml news-site db --from site.sql.gz",
            "govcloud app load city.yaml cases db --from cases.dump --source-role web",
        ),
    ),
    "app credentials": CommandHelp(
        Text(
            "Print an application's connection details, including its passwords and secrets.",
            "输出应用的连接信息，包括口令与密钥。",
        ),
        (f"govcloud app credentials {_HOTLINE}", f"govcloud app credentials {_HOTLINE} --output hotline-access"),
    ),
    "app secret": CommandHelp(
        Text(
            "Set or rotate an application's secret, database password or S3 key. The next deploy applies it.",
            "设置或轮换应用的某个密钥、数据库口令或 S3 密钥；下次部署时生效。",
        ),
        (
            f"govcloud app secret {_HOTLINE} sms_token --from-file token.txt",
            f"govcloud app secret {_HOTLINE} db --rotate",
        ),
    ),
    "app certificate": CommandHelp(
        Text(
            "Set the TLS certificate for a managed application's own domain. The next deploy applies it.",
            "设置托管应用自有域名的 TLS 证书；下次部署时生效。",
        ),
        (f"govcloud app certificate {_HOTLINE} --certificate chain.pem --key key.pem",),
    ),
}
