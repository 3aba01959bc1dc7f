"""Loads a pg_dump file. One program on the primary tries it in a staging database, and then waits for the decision."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from functools import partial
from hashlib import sha256
from subprocess import Popen, TimeoutExpired
from threading import Thread
from typing import Any

from govcloud.errors import GovcloudError, OutcomeUnknown, OutsideFailed
from govcloud.text import Text, make_printable
from operations.restore.dump_files import find_size_limit
from operations.restore.dump_obstacles import build_obstacles_error, describe_obstacle
from operations.restore.host_program import read_answer, start_process
from operations.restore.postgresql import build_no_primary_error
from operations.restore.progress import describe_progress
from operations.restore.report import PlannedChange, RestoreReport
from operations.restore.request import ComparedDatabase
from operations.restore.service import TOOL_MISSING_PATTERN, RestoreService, build_tools_missing_error
from operations.restore.transfer import send_chunk

CLEAN_UP_SECONDS = 120
LOADING = Text("size of the staging database:", "暂存数据库的大小：")
DUMP_FINDINGS = {
    "rows": Text("rows in the dump", "转储文件中的行数"),
    "owner": Text("owners replaced by the application's role", "属主已替换为应用的角色"),
    "grant": Text("privileges of these roles are left out", "不载入这些角色的权限"),
    "encoding": Text("the file is read in the encoding that it declares", "按文件声明的编码读取"),
    "locale": Text("text will sort by code point, not by the source's locale", "文本将按码位排序，而非源库的区域设置"),
    "setting": Text("database settings taken from the dump", "沿用转储文件中的数据库设置"),
    "omitted": Text("statements left out", "不执行的语句"),
    "extension": Text(
        "extensions left out; add those in use to the need's `extensions`, and deploy",
        "不载入的扩展；如需使用，请加入该需求的 `extensions` 后部署",
    ),
    "extension-schema": Text(
        "declared extensions are in the schema public here; move these there in the source",
        "已声明的扩展在此位于 public 模式；请在源库中将这些扩展移入该模式",
    ),
    "schema": Text(
        "schemas named after a former owner, which the application must now name in its search_path",
        "与原属主同名的模式，应用须在 search_path 中写明",
    ),
    "missing": Text("live tables that the dump lacks, which will be gone", "转储文件中没有的现网表，载入后将不存在"),
    "archive": Text("the line numbers are those of the script from", "行号对应以下命令生成的脚本"),
}
OBSTACLES = {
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
        "the text is not in the declared encoding; correct the dump's SET client_encoding",
        "文本与声明的编码不符；请更正转储文件中的 SET client_encoding",
    ),
    "rows": Text("the tables have fewer rows than the file", "表中的行数少于文件中的行数"),
    "archive": Text("the dump is truncated or damaged", "转储文件不完整或已损坏"),
    "newer-archive": Text(
        "a newer pg_dump wrote this dump; convert it with that version's pg_restore --file=dump.sql",
        "该文件由更新版本的 pg_dump 生成；请用该版本的 pg_restore --file=dump.sql 转换",
    ),
    "size": Text(
        "the data exceeds the size limit; raise size_gb and deploy", "数据超过容量上限；请调大 size_gb 后部署"
    ),
    "space": Text("the volume is nearly full; raise volume_gb and deploy", "数据卷将满；请调大 volume_gb 后部署"),
}


def compare_dump(
    service: RestoreService, database: str, dump: Iterable[bytes], report: RestoreReport, stack: ExitStack
) -> tuple[ComparedDatabase, dict[str, list[str]]]:
    """Load a dump into a staging database that lasts as long as `stack`. Return the plan and the findings."""
    if (host := service.find_primary()) is None:
        raise build_no_primary_error(service)
    service.note(Text(f"{host}: trying the dump in a staging database", f"{host}：正在暂存数据库中试载入"))
    process = stack.enter_context(start_process(service.build_tool_command(host, "migrate", "import_dump")))
    request = {"database": database, "limit": find_size_limit(service, database)}
    digest, failures = sha256(json.dumps(["load", service.name, database]).encode()), list[Exception]()

    def send() -> None:
        assert process.stdin
        try:
            with suppress(BrokenPipeError):  # the program has ended, and its answer says why
                send_chunk(process.stdin, json.dumps(request).encode())
                for chunk in filter(None, dump):
                    digest.update(chunk)
                    send_chunk(process.stdin, chunk)
                send_chunk(process.stdin, b"")
        except Exception as error:  # noqa: BLE001 - raised in the caller's thread
            failures.append(error)
            with suppress(BrokenPipeError):
                process.stdin.close()

    Thread(target=send, daemon=True).start()
    receive = partial(read_answer, process, partial(describe_progress, host, LOADING), service.note)
    if "error" in (answer := receive()):
        raise failures[0] if failures else _build_error(database, answer)
    stack.callback(_await_clean_up, process)
    action = "replace-database" if answer["overwrites"] else "create-database"
    report.changes.append(entry := PlannedChange(action=action, second_person=answer["overwrites"], database=database))
    return ComparedDatabase(digest.hexdigest(), partial(_swap, process, receive, entry, report)), answer["result"]


def _swap(
    process: Popen[bytes], receive: Callable[[], dict[str, Any]], entry: PlannedChange, report: RestoreReport
) -> None:
    assert process.stdin
    entry.state, stamp = "unknown", f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"
    report.save()
    try:
        process.stdin.write(f"{stamp}\n".encode())
        process.stdin.flush()
        answer = receive()
    except BrokenPipeError:
        answer = {"error": "unchanged", "detail": "the connection ended before the confirmation"}
    except KeyboardInterrupt:
        answer = {"error": "unavailable", "detail": "interrupted"}
    if answer.get("error") == "unchanged":
        entry.state = "not-done"
        raise _build_error(entry.database, answer)
    if "error" in answer:
        why, kept = make_printable(answer["detail"]), f"govcloud_kept_{stamp}_*"
        raise OutcomeUnknown(
            Text(
                f"the dump was loaded either completely or not at all: {why}",
                f"转储文件或已完整载入，或完全未载入：{why}",
            ),
            code="dump-load-unconfirmed",
            where=entry.database,
            fix=Text(f"it was loaded if the primary has a database {kept}", f"若主库上存在数据库 {kept}，则已载入"),
        )
    entry.kept, entry.state = answer["result"], "done"


def _await_clean_up(process: Popen[bytes]) -> None:
    """Let the host drop the staging database and release its lock, so that the command can be repeated at once."""
    with suppress(TimeoutExpired):
        process.communicate(timeout=CLEAN_UP_SECONDS)


def _build_error(database: str, answer: Mapping[str, Any]) -> GovcloudError:
    if answer["error"] != "dump":
        why = make_printable(answer["detail"])
        if TOOL_MISSING_PATTERN.search(why):
            return build_tools_missing_error(database)
        what = Text(
            f"loading the dump failed, and this database is unchanged: {why}", f"载入转储失败，该数据库未被修改：{why}"
        )
        fix = Text("fix the cause and repeat", "请排除原因后重试")
        return OutsideFailed(what, code="dump-load-failed", where=database, fix=fix)
    lines = [describe_obstacle(OBSTACLES[code], line, detail) for code, line, detail in answer["obstacles"]]
    if any(line for _, line, _ in answer["obstacles"]):
        kinds = (kind for kind in ("extension", "extension-schema", "archive") if kind in answer["findings"])
        lines += (describe_obstacle(DUMP_FINDINGS[kind], 0, ", ".join(answer["findings"][kind])) for kind in kinds)
    fix = Text(
        "remove the cause, and dump the schema and data with pg_dump --file=FILE DATABASE",
        "请排除原因，并用 pg_dump --file=文件 数据库 导出结构和数据",
    )
    return build_obstacles_error(database, lines, [fix])
