"""Review rules for PostgreSQL settings that the declared servers cannot support."""

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.diagnostics.rules import Problem
from topology.review.context import ReviewContext, get_data_capacity_gb, note_rule, warning_rule

CONNECTION_MB = 5
CONNECTIONS_PER_VCPU, CONNECTIONS_OF_ANY_SERVER = 200, 1000
"""Each connection is a process. These lenient limits are govcloud's own, and assume that most connections are idle."""
WORK_MEM_OVERCOMMIT = 4
"""Few connections sort at the same time, so work_mem times their number may exceed the memory by this factor."""
_UNIT_MB = {"B": 2**-20, "kB": 2**-10, "MB": 1, "GB": 2**10, "TB": 2**20}
_DEFAULT_UNIT_MB = {"shared_buffers": 2**-7, "work_mem": 2**-10, "maintenance_work_mem": 2**-10, "max_wal_size": 1}
_SIZE = re.compile(rf"(\d+(?:\.\d+)?)({'|'.join(_UNIT_MB)})?")


def _find_oversized_settings(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        memory = service.flavor.ram_gb * 1024
        if service.connections * CONNECTION_MB > memory:
            message = Text(
                f"{service.connections:,} connections need about {service.connections * CONNECTION_MB:,} MiB, "
                f"but each server has {memory:,} MiB",
                f"{service.connections:,} 个连接约需 {service.connections * CONNECTION_MB:,} MiB 内存，"
                f"而每台服务器只有 {memory:,} MiB",
            )
            fix = Text(
                "lower connections and set `pooler: transaction`, or raise flavor.ram_gb",
                "请调低 connections 并设置 `pooler: transaction`，或增大 flavor.ram_gb",
            )
            yield Problem(("services", name, "connections"), message, fix)
        limits = {
            "shared_buffers": memory * 0.75,
            "work_mem": memory * WORK_MEM_OVERCOMMIT / service.connections,
            "maintenance_work_mem": memory / 2,
            "max_wal_size": get_data_capacity_gb(service) * 1024 / 2,
        }
        for key in (key for key in limits if key in service.parameters):
            value = service.parameters[key]
            fix = Text(f"write at most {int(limits[key])}MB", f"请填写不超过 {int(limits[key])}MB 的值")
            if not (size := _SIZE.fullmatch(value)):
                message = Text(
                    f"PostgreSQL refuses {value}: its units are kB, MB, GB and TB",
                    f"PostgreSQL 不接受 {value}：单位须为 kB、MB、GB 或 TB",
                )
                yield Problem(("services", name, "parameters", key), message, fix)
            elif float(size[1]) * _UNIT_MB.get(size[2], _DEFAULT_UNIT_MB[key]) > limits[key]:
                message = Text(
                    f"with {key} at {value}, the database can exhaust the memory or disk of its servers",
                    f"{key} 为 {value} 时，数据库可能耗尽服务器的内存或磁盘",
                )
                yield Problem(("services", name, "parameters", key), message, fix)


def _find_connections_beyond_cpus(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        count, vcpus = service.connections, service.flavor.vcpus
        limit = max(CONNECTIONS_OF_ANY_SERVER, CONNECTIONS_PER_VCPU * vcpus)
        if limit < count <= service.flavor.ram_gb * 1024 / CONNECTION_MB:  # rule T868 reports more
            message = Text(
                f"{count:,} connections are {count:,} processes, but each server has only {vcpus} vCPU(s)",
                f"{count:,} 个连接即 {count:,} 个进程，而每台服务器只有 {vcpus} 个 vCPU",
            )
            fix = Text(
                f"write at most {limit} and set `pooler: transaction`, or raise flavor.vcpus",
                f"请填写不超过 {limit} 的值并设置 `pooler: transaction`，或增大 flavor.vcpus",
            )
            yield Problem(("services", name, "connections"), message, fix)


SIZING_REVIEWS = (
    warning_rule(
        "T868",
        "A database's connections and memory settings fit its servers; every replica has the same settings.",
        "数据库的连接数与内存参数须与服务器规格相符；所有副本的参数都相同。",
        _find_oversized_settings,
    ),
    note_rule(
        "T884",
        f"A database with over {CONNECTIONS_OF_ANY_SERVER:,} connections has a vCPU per {CONNECTIONS_PER_VCPU} "
        "connections; "
        "an overloaded primary can fail to renew its lease.",
        f"连接数超过 {CONNECTIONS_OF_ANY_SERVER:,} 的数据库，每 {CONNECTIONS_PER_VCPU} 个连接须有一个 vCPU；"
        "过载的主库可能无法续约。",
        _find_connections_beyond_cpus,
    ),
)
