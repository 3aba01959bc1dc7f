"""The arguments and options of the commands under `govcloud app`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from commands.registration import LANG
from govcloud.text import Text


def _option(name: str, en: str, zh: str, metavar: str | None = None) -> Any:
    return typer.Option(name, metavar=metavar, help=Text(en, zh).say(LANG))


def _argument(metavar: str, en: str, zh: str) -> Any:
    return typer.Argument(metavar=metavar, help=Text(en, zh).say(LANG))


Department = Annotated[str, _argument("DEPARTMENT", "the department that owns the application", "应用所属的部门")]
NewName = Annotated[str, _argument("NAME", "the application's name within its department", "应用在部门内的名称")]
Name = Annotated[str, _argument("APP", "DEPARTMENT-NAME, see `app list`", "部门-名称，见 `app list`")]
NeedName = Annotated[str, _argument("NEED", "a name under the application's `needs`", "应用 `needs` 下的名称")]
Template = Annotated[str, _option("--template", "the server template", "服务器模板", "T")]
Tier = Annotated[str, _option("--tier", "the service tier", "服务等级", "T")]
SourceFolder = Annotated[
    Path | None,
    _option(
        "--from",
        "a ready-made application: a folder with application.yaml and files/, or an example's name",
        "现成的应用：含 application.yaml 与 files/ 的文件夹，或示例的名称",
        "FOLDER",
    ),
]
Database = Annotated[
    str | None,
    _option(
        "--database",
        "the postgresql service for the application's database",
        "应用数据库所在的 postgresql 服务",
        "SERVICE",
    ),
]
Store = Annotated[
    str | None,
    _option(
        "--store",
        "the object store for the application's bucket or folder",
        "应用的存储桶或文件夹所在的对象存储",
        "SERVICE",
    ),
]
Dns = Annotated[
    str | None, _option("--dns", "the dns service, if the cloud has several", "有多个 dns 服务时指定其一", "SERVICE")
]
AccessFolder = Annotated[
    Path | None,
    _option(
        "--output",
        "write the credentials, the CA and a server certificate to a new directory instead of printing them",
        "不打印，改为写入新目录：连接信息、CA 证书与服务器证书",
        "DIR",
    ),
]
SecretFile = Annotated[
    Path | None,
    _option("--from-file", "read the value from this file, or - for stdin", "从此文件读取值，- 表示标准输入", "FILE"),
]
Rotate = Annotated[bool, _option("--rotate", "generate a new value", "生成新的值")]
CertificateFile = Annotated[
    Path, _option("--certificate", "PEM certificate, followed by its intermediates", "PEM 证书，其后为中间证书", "FILE")
]
KeyFile = Annotated[Path, _option("--key", "PEM private key, not encrypted", "未加密的 PEM 私钥", "FILE")]
