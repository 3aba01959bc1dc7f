"""Loads a pg_dump file. One call on the primary tries it in a staging database, and then waits for the decision."""

import json
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from functools import partial
from hashlib import sha256
from typing import get_args

from govcloud.errors import InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from operations.restore.dump_files import DumpOptions, find_size_limit
from operations.restore.dump_obstacles import build_obstacles_error, describe_obstacle
from operations.restore.postgresql_hosts import (
    require_primary,
)
from operations.restore.postgresql_transfer import build_stamp, build_unchanged_error
from operations.restore.progress import ProgressPrinter
from operations.restore.report import PlannedChange, RestoreReport
from operations.restore.request import ComparedDatabase
from operations.restore.service import RestoreService
from playbooks.controller.calls import CallFailed, RunningCall
from playbooks.host.backup.restore_import import UNCHANGED, DumpTrial, ImportDump
from topology.model.extensions import Extension

PHASES = {"staging": Text("size of the staging database:", "暂存数据库的大小：")}
REPEAT = Text("fix the cause and repeat", "请排除原因后重试")
DUMP_FINDINGS = {
    "rows": Text("rows in the dump", "转储文件中的行数"),
    "owner": Text("owners replaced by the application's role", "属主已替换为应用的角色"),
    "grant": Text("privileges of these roles are left out", "不载入这些角色的权限"),
    "encoding": Text("the file is read in the encoding that it declares", "按文件声明的编码读取"),
    "locale": Text(
        "no collation here sorts exactly as the source's; the nearest is used",
        "此处没有与源库完全一致的排序规则，将使用最接近的",
    ),
    "assumed-collation": Text(
        "the dump has no collation (pg_dump --create writes it); check that the source sorted text by",
        "转储文件未包含排序规则（pg_dump --create 会写入）；请确认源库的排序规则为",
    ),
    "assumed-zone": Text(
        "the dump has no time zone; set `time_zone` on the need first, unless SHOW timezone in the source gives",
        "转储文件未包含时区；请先为该需求设置 `time_zone`，除非源库中 SHOW timezone 的结果为",
    ),
    "off-path": Text(
        "the dump has no search_path, so the application must qualify the names in these schemas",
        "转储文件未包含 search_path，应用访问这些模式时须写明模式名",
    ),
    "setting": Text("database settings that the application gets", "应用将使用的数据库设置"),
    "unlogged": Text(
        "unlogged tables become logged, so that they are replicated and backed up",
        "无日志表将改为普通表，以便复制和备份",
    ),
    "forced": Text(
        "row security is forced, so that it still applies to the application as the owner of",
        "以下表将强制启用行级安全，使其对成为属主的应用继续生效",
    ),
    "policy": Text("policies for other roles are left out", "不载入针对其他角色的策略"),
    "omitted": Text("statements left out", "不执行的语句"),
    "extension": Text(
        "this cloud does not offer these extensions; nothing that uses them can be loaded, so drop that in the source",
        "本云不提供这些扩展；依赖它们的对象无法载入，请在源库中删除这些对象",
    ),
    "extension-undeclared": Text(
        "add these to the need's `extensions` and deploy, or drop them in the source",
        "请将这些扩展加入该需求的 `extensions` 后部署，或在源库中将其删除",
    ),
    "extension-schema": Text(
        "these extensions can only be in the schema public here; move them there in the source",
        "这些扩展在此只能位于 public 模式；请在源库中将其移入该模式",
    ),
    "schema": Text(
        "a schema is named after a former owner; if the application was that role, repeat with --source-role",
        "有模式与原属主同名；若应用使用的是该角色，请加上 --source-role 重新执行",
    ),
    "missing": Text("live tables that the dump lacks, which will be gone", "转储文件中没有的现网表，载入后将不存在"),
    "archive": Text("the line numbers are those of the script from", "行号对应以下命令生成的脚本"),
}
EXPLAINING_FINDINGS = ("extension", "extension-undeclared", "extension-schema", "archive")
"""These findings may be why a line was refused."""
OBSTACLES = {
    **{kind: DUMP_FINDINGS[kind] for kind in ("extension-undeclared", "extension-schema")},
    "extension-used": Text(
        "functions call an extension that this cloud does not offer; rewrite or drop them in the source",
        "有函数调用了本云不提供的扩展；请在源库中改写或删除这些函数",
    ),
    "collation": Text(
        "the source sorts text differently; give an empty or a new need this key, deploy, and load into that",
        "源库的文本排序规则不同；请为空的或新建的需求设置此键，部署后载入该需求",
    ),
    "time-zone": Text(
        "the source has another time zone than the need declares; set this on the need and deploy",
        "源库的时区与该需求声明的不同；请为该需求设置此键后部署",
    ),
    "locale": Text(
        "the locale is not installed; set it as a need's `collation` and deploy, or use one such as zh-x-icu instead",
        "未安装该区域设置；请将其设为某个需求的 `collation` 后部署，或改用 zh-x-icu 等排序规则",
    ),
    "role-unknown": Text(
        "row security or settings depend on the role that the application used; name it with --source-role",
        "行级安全或设置取决于应用所用的角色；请用 --source-role 指明该角色",
    ),
    "role-absent": Text(
        "the dump does not mention --source-role; dump with owners and privileges, or name one of",
        "转储文件中没有 --source-role 指定的角色；请连同属主和权限一起导出，或指定以下角色之一",
    ),
    "owner-unknown": Text(
        "row security depends on who owns a table; dump without --no-owner and --no-privileges",
        "行级安全取决于表的属主；导出时请勿使用 --no-owner 和 --no-privileges",
    ),
    "policy-bypassed": Text(
        "these read a table with another role's row security, which cannot be kept; in the source, make them security"
        " invokers, or drop them if they are materialized views",
        "这些对象以其他角色的行级安全读取该表，载入后无法保持；"
        "请在源库中将其改为以调用者身份执行（security invoker），物化视图则请删除",
    ),
    "policy-blocks": Text(
        "a materialized view reads a table with forced row security; empty it with REFRESH ... WITH NO DATA, and dump",
        "物化视图读取了强制启用行级安全的表；请用 REFRESH ... WITH NO DATA 清空该视图后重新导出",
    ),
    "role-name": Text(
        "a policy or view uses the role's name, which changes; give the need that `name`, or remove CURRENT_USER from",
        "有策略或视图使用了角色名，而角色名将改变；请将该需求的 `name` 设为原角色名，或从以下对象中去掉 CURRENT_USER",
    ),
    "truncated": Text("the dump is truncated; copy or dump it again", "转储文件不完整；请重新复制或导出"),
    "zero-byte": Text("the file is damaged: it has a zero byte", "文件已损坏：含有零字节"),
    "not-pg-dump": Text(
        "pg_dump did not write this file, so it cannot be checked for completeness",
        "该文件不是 pg_dump 生成的，无法检查是否完整",
    ),
    "utf-16": Text(
        "the file was converted to UTF-16, as PowerShell's > does; use --file",
        "文件已被转换为 UTF-16（PowerShell 的 > 会如此）；请改用 --file",
    ),
    "several": Text("the file holds several databases or dumps", "文件包含多个数据库或多份转储"),
    "empty": Text("the dump has no table", "转储文件中没有表"),
    "long-statement": Text(
        "a statement exceeds 64 MiB; dump without --inserts", "语句超过 64 MiB；导出时请勿使用 --inserts"
    ),
    "command": Text("psql's backslash commands are not run; remove this one", "不执行 psql 的反斜杠命令；请将其删除"),
    "privileged": Text("an application's dump may not do this; remove it", "应用的转储文件无权执行此操作；请将其删除"),
    "refused": Text("PostgreSQL refuses this statement", "PostgreSQL 拒绝执行该语句"),
    "misencoded": Text(
        "the text is not in the declared encoding; correct the dump's SET client_encoding, or, for an SQL_ASCII"
        " database, give pg_dump the real one, as in --encoding=GBK",
        "文本与声明的编码不符；请更正转储文件中的 SET client_encoding；"
        "若源库为 SQL_ASCII，可向 pg_dump 指定实际编码，如 --encoding=GBK",
    ),
    "rows": Text("the tables have fewer rows than the file", "表中的行数少于文件中的行数"),
    "archive": Text("the dump is truncated or damaged", "转储文件不完整或已损坏"),
    "newer-archive": Text(
        "a newer pg_dump wrote this dump; convert it with that version's pg_restore --create --file=dump.sql",
        "该文件由更新版本的 pg_dump 生成；请用该版本的 pg_restore --create --file=dump.sql 转换",
    ),
    "size": Text(
        "the data exceeds the size limit; raise size_gb and deploy", "数据超过容量上限；请调大 size_gb 后部署"
    ),
    "space": Text("the volume is nearly full; raise volume_gb and deploy", "数据卷将满；请调大 volume_gb 后部署"),
}


def compare_dump(
    service: RestoreService,
    database: str,
    dump: Iterable[bytes],
    report: RestoreReport,
    stack: ExitStack,
    options: DumpOptions = DumpOptions(),  # noqa: B008 - a tuple
) -> tuple[ComparedDatabase, dict[str, list[str]]]:
    """Load a dump into a staging database that lasts as long as `stack`. Return the plan and the findings."""
    host = require_primary(service)
    service.note(Text(f"{host}: trying the dump in a staging database", f"{host}：正在暂存数据库中试载入"))
    call = ImportDump(
        database,
        find_size_limit(service, database),
        build_stamp(),
        get_args(Extension),
        options.declared_zone,
        list(options.source_roles),
    )
    digest = sha256(json.dumps(["load", service.name, database, *options.source_roles]).encode())

    def read_dump() -> Iterator[bytes]:
        for chunk in dump:
            digest.update(chunk)
            yield chunk

    loader = stack.enter_context(
        service.hosts.start(host, call, ProgressPrinter(service.note, host, PHASES), read_dump())
    )
    try:
        trial = loader.wait_for_pause()
    except (CallFailed, NoAnswer) as error:
        raise build_unchanged_error(database, error.what, REPEAT) from error
    if trial.obstacles:
        raise _build_refusal(database, trial)
    action = "replace-database" if trial.overwrites else "create-database"
    report.changes.append(entry := PlannedChange(action=action, second_person=trial.overwrites, database=database))
    return ComparedDatabase(digest.hexdigest(), partial(_swap, loader, entry, report)), trial.findings


def _swap(loader: RunningCall[ImportDump], entry: PlannedChange, report: RestoreReport) -> None:
    if loader.process.poll() is not None:
        ended = Text("the connection ended before the confirmation", "连接在确认之前已中断")
        raise build_unchanged_error(entry.database, ended, REPEAT)
    entry.state = "unknown"
    report.save()
    try:
        entry.kept = loader.resume()
    except (OutsideFailed, KeyboardInterrupt) as error:
        if isinstance(error, CallFailed) and error.cause == UNCHANGED:
            entry.state = "not-done"
            raise build_unchanged_error(entry.database, error.what, REPEAT) from error
        why, kept = str(error) or "interrupted", f"govcloud_kept_{loader.call.stamp}_*"
        raise OutcomeUnknown(
            Text(
                f"the dump was loaded either completely or not at all: {why}",
                f"转储文件或已完整载入，或完全未载入：{why}",
            ),
            code="dump-load-unconfirmed",
            where=entry.database,
            fix=Text(f"it was loaded if the primary has a database {kept}", f"若主库上存在数据库 {kept}，则已载入"),
        ) from error
    entry.state = "done"


def _build_refusal(database: str, trial: DumpTrial) -> InputInvalid:
    lines = [describe_obstacle(OBSTACLES[code], line, detail) for code, line, detail in trial.obstacles]
    if any(line for _, line, _ in trial.obstacles):
        kinds = (kind for kind in EXPLAINING_FINDINGS if kind in trial.findings)
        lines += (describe_obstacle(DUMP_FINDINGS[kind], 0, ", ".join(trial.findings[kind])) for kind in kinds)
    fix = Text(
        "remove the cause, and dump the schema and data with pg_dump --create --file=FILE DATABASE",
        "请排除原因，并用 pg_dump --create --file=文件 数据库 导出结构和数据",
    )
    return build_obstacles_error(database, lines, [fix])
