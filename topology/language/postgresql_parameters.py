"""Which PostgreSQL parameters a topology may set, and the connection limits that follow from a service."""

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.model import Cloud, Service

RESERVED_CONNECTIONS = 10
"""Connections allowed in addition to a service's `connections`, for Patroni, pg_rewind, backups and monitoring."""
MIN_POOLER_CLIENTS = 2000
MIN_SLOW_QUERY_MS = 100
"""A lower threshold would log ordinary statements, with the row contents that they quote."""
_UNIT_MS = {"": 1, "ms": 1, "s": 1000, "min": 60_000}
CLUSTER_WIDE = {"max_locks_per_transaction": 32, "max_prepared_transactions": 0, "max_worker_processes": 2}
"""Parameters that Patroni reads only from the cluster-wide configuration, with the minimum that it accepts."""
# An allowlist, because each PostgreSQL release adds parameters that could weaken durability or run code.
TUNABLE = re.compile(
    r"""
    shared_buffers | (temp|wal)_buffers | (maintenance_)?work_mem | hash_mem_multiplier | temp_file_limit | huge_pages
    | max_files_per_process | effective_cache_size | (effective|maintenance)_io_concurrency
    | max_parallel_\w+ | min_parallel_\w+ | parallel_\w+ | max_worker_processes | max_prepared_transactions
    | max_locks_per_transaction | max_pred_locks_per_\w+ | deadlock_timeout | idle_in_transaction_session_timeout
    | (max|min)_wal_size | wal_compression | wal_writer_\w+ | commit_(delay|siblings) | checkpoint_\w+ | bgwriter_\w+
    | max_standby_streaming_delay | autovacuum_\w+ | vacuum_(cost|freeze|multixact_freeze)_\w+
    | enable_\w+ | (seq|random)_page_cost | cpu_\w+_cost | geqo(_\w+)? | jit(_\w*above_cost)? | plan_cache_mode
    | default_statistics_target | (from|join)_collapse_limit | constraint_exclusion | cursor_tuple_fraction
    | default_toast_compression | timezone | track_(functions|io_timing|wal_io_timing|activity_query_size)
    | log_(autovacuum_min_duration|checkpoints|connections|disconnections|lock_waits|min_duration_statement|temp_files)
    | shared_preload_libraries | pg_stat_statements\.(max|save|track|track_planning|track_utility)
    """,
    re.VERBOSE,
)
CHOICES = {"shared_preload_libraries": ("pg_stat_statements",), "huge_pages": ("try", "off")}
_REMOVE = Text(
    "remove the parameter; docs/concepts/postgresql.md lists what can be set",
    "请删除；可设置的参数见 docs/concepts/postgresql.md",
)
_REASONS = (
    ("max_connections", Text("it is derived from the service's `connections` key", "它由 `connections` 决定")),
    (
        r"fsync|full_page_writes|synchronous_\w+|wal_sync_method|data_sync_retry|zero_damaged_pages|ignore_\w+",
        Text("it can lose acknowledged writes", "它可能导致已确认的写入丢失"),
    ),
    (r"\w+_(command|library|libraries|provider)", Text("it runs code on the host", "它会在主机上执行代码")),
    (
        r"(wal|archive|recovery|primary|hot_standby|ssl|tcp|max_wal|max_slot|max_replication)(_\w+)?",
        Text("govcloud manages replication, archiving and TLS", "复制、归档与 TLS 由 govcloud 管理"),
    ),
    (
        r"log_(statement|min|error|parameter)\w*",
        Text(
            "it can write row contents to the logs (for slow queries, use log_min_duration_statement)",
            "它可能将行内容写入日志（慢查询请使用 log_min_duration_statement）",
        ),
    ),
    (
        r"(statement|lock|idle_session|transaction)_timeout",
        Text(
            "it would also end backups and restores (use ALTER ROLE ... SET)",
            "它也会中断备份与恢复（请使用 ALTER ROLE ... SET）",
        ),
    ),
)
_UNKNOWN = Text("it is not a known tuning parameter", "它不是已知的调优参数")


def count_pooler_clients(service: Service) -> int:
    """Return how many client connections a database's PgBouncer accepts; 0 if the database has no pooler."""
    return 0 if service.pooler == "none" else max(MIN_POOLER_CLIENTS, 10 * service.connections)


def _list_parameters(cloud: Cloud) -> Iterator[tuple[tuple[str, ...], str, str]]:
    for service, database in cloud.of_kind("postgresql").items():
        for name, value in database.parameters.items():
            yield ("services", service, "parameters", name), name, value


def _find_unsafe_parameters(cloud: Cloud) -> Iterator[Problem]:
    for path, name, _ in _list_parameters(cloud):
        if not TUNABLE.fullmatch(name):
            why = next((reason for pattern, reason in _REASONS if re.fullmatch(pattern, name)), _UNKNOWN)
            yield Problem(path, Text(f"{name} cannot be set: {why.en}", f"不能设置 {name}：{why.zh}"), _REMOVE)


def _logs_only_slow_queries(threshold: str) -> bool:
    found = re.fullmatch(r"([1-9][0-9]{0,8}) ?(ms|s|min|)", threshold)
    return int(found[1]) * _UNIT_MS[found[2]] >= MIN_SLOW_QUERY_MS if found else threshold == "-1"


def _find_unsafe_values(cloud: Cloud) -> Iterator[Problem]:
    for path, name, value in _list_parameters(cloud):
        message = Text(f"{name} cannot be {value}", f"{name} 不能为 {value}")
        if name in CHOICES and value not in CHOICES[name]:
            yield Problem(
                path, message, Text(f"write {' or '.join(CHOICES[name])}", f"请写 {' 或 '.join(CHOICES[name])}")
            )
        elif name == "log_min_duration_statement" and not _logs_only_slow_queries(value):
            fix = Text(
                f"write at least {MIN_SLOW_QUERY_MS}ms, or -1 for off; logged statements can quote rows",
                f"请写不小于 {MIN_SLOW_QUERY_MS}ms 的值，或写 -1 关闭；日志中的语句可能含有行内容",
            )
            yield Problem(path, message, fix)
        elif (
            name == "log_connections" and value.lower() in {"off", "false", "no", "0"} and cloud.services[path[1]].audit
        ):
            fix = Text("remove it, or write `audit: false`", "请删除该参数，或写 `audit: false`")
            yield Problem(path, message, fix)
        elif name in CLUSTER_WIDE and not (value.isdigit() and int(value) >= CLUSTER_WIDE[name]):
            least = CLUSTER_WIDE[name]
            yield Problem(
                path, message, Text(f"write a whole number of at least {least}", f"请写不小于 {least} 的整数")
            )


PARAMETER_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T372",
            Text(
                "PostgreSQL `parameters` are for tuning only; they cannot change durability, replication, "
                "archiving or TLS.",
                "参数仅用于调优，不能改变持久性、复制、归档或 TLS。",
            ),
        ),
        _find_unsafe_parameters,
    ),
    TopologyCheck(
        ValidationRule(
            "T373",
            Text(
                "Some PostgreSQL parameters, such as huge_pages, accept only certain values.",
                "部分 PostgreSQL 参数（如 huge_pages）只接受特定的值。",
            ),
        ),
        _find_unsafe_values,
    ),
)
