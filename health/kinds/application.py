"""Probes and smoke tests for the departments' applications. Their health rules are in `health.status`."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import permutations

from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.kinds.dns import split_dns_timeouts
from health.probes.application_agent import InstanceReading, InstanceState, describe_instance_state
from health.probes.application_instances import (
    ObservableApplication,
    list_observable_applications,
    read_instance,
    resolve_application_name,
)
from health.probes.http_client import ProbeClient
from health.probes.step_timeouts import WARM_UP_S
from health.probes.step_values import PLACEHOLDER, SchemaMissing
from health.probes.transaction import Presence, ReadResult, StepRejected
from health.service_checks import HealthRule, ProbeCall, ServiceChecks
from health.smoke_tests.application_records import create_mark
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import NotInstalled, SmokeTest, SmokeTestFailed
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.fleet import Fleet

TRANSACTION_WARM_UP_S = 3 * WARM_UP_S
"""A transaction warms up several steps on two instances."""
InstanceReadings = Mapping[ApplicationInstance, InstanceReading | Unknown]


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    for application in list_observable_applications(fleet):
        for instance in application.instances:
            yield ProbeCall(read_instance, instance.name, (web, application, instance))
        for server in application.dns_servers:
            arguments = (server.address, application.dns_name, *split_dns_timeouts(web))
            yield ProbeCall(resolve_application_name, (server.name, application.dns_name), arguments)


def _read_instances(tools: SmokeTestContext, application: ObservableApplication) -> InstanceReadings:
    calls = {one: partial(read_instance, tools.web, application, one) for one in application.instances}
    return call_parallel(calls, 2 * tools.seconds + 1)


def _select_in_state(readings: InstanceReadings, state: InstanceState) -> list[ApplicationInstance]:
    return [one for one, reading in readings.items() if isinstance(reading, InstanceReading) and reading.state is state]


def _build_unready_error(
    application: ObservableApplication, readings: InstanceReadings, instances: list[ApplicationInstance]
) -> Exception:
    """Return the error for application instances that are not ready, naming a non-standby instance if possible."""
    standbys = _select_in_state(readings, InstanceState.STANDBY)
    instance = min(instances, key=lambda one: one in standbys)
    reading = readings[instance]
    why = reading.reason if isinstance(reading, Unknown) else describe_instance_state(reading)
    reason = Text(f"{instance.name} is not ready: {why.en}", f"{instance.name} 未就绪：{why.zh}")
    if not application.is_managed:
        return NotInstalled(reason)
    if isinstance(reading, Unknown):
        return NoAnswer(reason, code="application-instance-unreachable", is_refused=reading.is_refused)
    return SmokeTestFailed(*reason)


def _list_readiness_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for application in list_observable_applications(tools.fleet):
        yield SmokeTest("V10", application.name, "", partial(_verify_ready, tools, application))


def _verify_ready(tools: SmokeTestContext, application: ObservableApplication) -> Text:
    readings = _read_instances(tools, application)
    ready = _select_in_state(readings, InstanceState.READY)
    names = ", ".join(one.name for one in ready)
    unready = [one for one in readings if one not in ready]
    if application.is_single_instance and len(ready) > 1:
        raise SmokeTestFailed(f"more than one instance is ready: {names}", f"就绪的实例不止一个：{names}")
    if application.is_single_instance and ready:
        standbys = _select_in_state(readings, InstanceState.STANDBY)
        unready = [one for one in unready if application.is_managed and one not in standbys]
    if unready:
        raise _build_unready_error(application, readings, unready)
    return Text(f"ready: {names}", f"已就绪：{names}")


def _list_dns_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for application in list_observable_applications(tools.fleet):
        if application.dns_servers:
            yield SmokeTest(
                "V13", application.name, application.dns_name, partial(_verify_dns_name, tools, application)
            )


def _verify_dns_name(tools: SmokeTestContext, application: ObservableApplication) -> Text:
    readings = _read_instances(tools, application)
    if not (ready := _select_in_state(readings, InstanceState.READY)):
        raise _build_unready_error(application, readings, list(readings))
    expected = sorted(one.address for one in [one for one in ready if one.active] or ready)
    for server in application.dns_servers:
        addresses = resolve_application_name(server.address, application.dns_name, tools.seconds).addresses
        if not addresses or not set(addresses) <= set(expected):
            found, wanted = ", ".join(addresses) or "-", ", ".join(expected)
            raise SmokeTestFailed(
                f"{server.name} returns {found}, expected only addresses from {wanted}",
                f"{server.name} 的应答为 {found}，应在 {wanted} 之中",
            )
    return Text("every DNS server returns ready instances", "每台 DNS 服务器都返回就绪的实例")


def _list_writable_applications(tools: SmokeTestContext) -> Iterator[DeployedApplication]:
    reachable = (one for one in tools.fleet.list_applications() if one.instances or one.port is None)
    return (one for one in reachable if one.probe and one.probe.write and one.probe.read)


def _list_entry_points(application: DeployedApplication) -> tuple[ApplicationInstance, ...]:
    """Return where to probe an application: its instances or, if it has none, placeholders for its proxies' sites."""
    proxies = (proxy for database in application.databases.values() for proxy in database.proxies)
    sites = list(dict.fromkeys(proxy.site for proxy in proxies))[:2]
    return application.instances or tuple(ApplicationInstance(site, site, "", active=True) for site in sites)


def _list_site_pairs(application: DeployedApplication) -> list[tuple[str, str]]:
    """Return the (write site, read site) pairs of a smoke test. An empty site name means any ready instance."""
    sites = dict.fromkeys(one.site for one in _list_entry_points(application) if one.active)
    return [("", "")] if application.is_single_instance or len(sites) < 2 else list(permutations(sites, 2))


def _find_ready_instance(tools: SmokeTestContext, application: DeployedApplication, site: str) -> ApplicationInstance:
    instances = tuple(one for one in _list_entry_points(application) if site in {"", one.site})
    if not instances:
        raise SmokeTestFailed(
            "the application has no instance and no database proxy", "该应用没有实例，也没有数据库代理"
        )
    if not application.instances:
        return instances[0]
    observable = ObservableApplication(
        application.name, application.is_managed, application.is_single_instance, instances, application
    )
    readings = _read_instances(tools, observable)
    if not (ready := _select_in_state(readings, InstanceState.READY)):
        raise _build_unready_error(observable, readings, list(instances))
    return min(ready, key=lambda one: not one.active)


def _run_transaction_test(application: DeployedApplication, test: Callable[[], Text]) -> Text:
    try:
        return test()
    except SchemaMissing as error:
        # Without a readiness path, its missing tables are the only sign that an application is not installed.
        if not application.instances:
            raise NotInstalled(error.what) from None
        raise SmokeTestFailed(*error.what) from None
    except StepRejected as error:
        raise SmokeTestFailed(*error.what) from None


def _require_present(result: ReadResult, reader: ApplicationInstance) -> None:
    found = {result.record, result.file}
    if Presence.MISSING in found:
        item = Text("record", "记录") if result.record is Presence.MISSING else Text("file", "文件")
        raise SmokeTestFailed(
            f"the {item.en} that was written is missing at {reader.name}: {result.reason}",
            f"已写入的{item.zh}在 {reader.name} 查不到：{result.reason}",
        )
    if Presence.UNKNOWN in found:
        raise NoAnswer(
            Text(f"cannot read at {reader.name}: {result.reason}", f"无法在 {reader.name} 读取：{result.reason}"),
            code="probe-step-rejected",
        )


def _list_transaction_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for application in _list_writable_applications(tools):
        for sites in _list_site_pairs(application):
            run = partial(_run_transaction_test, application, partial(_verify_read_back, tools, application, sites))
            yield SmokeTest(
                "V11", application.name, " -> ".join(filter(None, sites)), run, warm_up_s=TRANSACTION_WARM_UP_S
            )


def _verify_read_back(tools: SmokeTestContext, application: DeployedApplication, sites: tuple[str, str]) -> Text:
    records = tools.get_records(application)
    writer, reader = (_find_ready_instance(tools, application, site) for site in sites)
    result = records.probe.read(reader, records.write_once(f"V11 {sites}", writer))
    _require_present(result, reader)
    item = Text("a record with its file", "记录及其文件") if result.file else Text("a record", "记录")
    return Text(
        f"{item.en} was written at {writer.site} and read at {reader.site}",
        f"在 {writer.site} 写入的{item.zh}可在 {reader.site} 读到",
    )


def _list_negative_controls(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for application in _list_writable_applications(tools):
        run = partial(_run_transaction_test, application, partial(_verify_probe_can_fail, tools, application))
        yield SmokeTest("V12", application.name, "", run, warm_up_s=TRANSACTION_WARM_UP_S)


def _verify_probe_can_fail(tools: SmokeTestContext, application: DeployedApplication) -> Text:
    """Verify that an application's probe can detect a lost record.

    The probe reads back a real record whose marker is replaced with one that was never written, and must report it
    missing.
    """
    records, instance = tools.get_records(application), _find_ready_instance(tools, application, "")
    receipt = records.write_once("V12", instance)
    _require_present(records.probe.read(instance, receipt), instance)
    result = records.probe.read(instance, replace(receipt, mark=create_mark()))
    steps = application.probe.read if application.probe else ()
    checks_file = any(step.counts == "file" and "mark" in PLACEHOLDER.findall(step.contains or "") for step in steps)
    found = {result.record, result.file} if checks_file else {result.record}
    if found == {Presence.MISSING}:
        return Text("a mark that was never written is reported as missing", "从未写入的标记被判定为不存在")
    why = (
        Text("is found; the response probably repeats the request", "也能读到，响应可能只是复述了请求")
        if Presence.PRESENT in found
        else Text(f"is not reported as missing ({result.reason})", f"未被判定为不存在（{result.reason}）")
    )
    raise SmokeTestFailed(
        f"the probe cannot detect a lost record: a mark that was never written {why.en}. "
        "Correct its read steps (docs/how-to/applications.md#probes)",
        f"该探测无法发现记录丢失：从未写入的标记{why.zh}。请修正其 read 步骤（见 docs/zh/applications.md#探针）",
    )


SMOKE_TESTS = (
    HealthRule("V10", Text("An application's instances are ready.", "应用的实例已就绪。"), _list_readiness_tests),
    HealthRule(
        "V11",
        Text(
            "A record written through an application is read back at another site.",
            "通过应用写入的记录可在另一中心读到。",
        ),
        _list_transaction_tests,
    ),
    HealthRule(
        "V12",
        Text("An application's probe can detect a missing record.", "应用的探测能够发现记录缺失。"),
        _list_negative_controls,
    ),
    HealthRule(
        "V13",
        Text("An application's DNS name resolves to ready instances.", "应用的域名指向就绪的实例。"),
        _list_dns_tests,
    ),
)
KIND = ServiceChecks((), SMOKE_TESTS, _list_probes)
