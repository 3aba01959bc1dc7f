"""`govcloud protect test`."""

from collections.abc import Collection
from datetime import UTC, datetime
from functools import cache
from pathlib import Path

from commands.drill.isolated_failover import IsolatedFailoverReport, list_report_tables, save_report
from commands.injector import find_lab
from govcloud.console import Console
from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text


def run_tests(console: Console, path: Path, applications: Collection[str], at: str, *, only_due: bool) -> int:
    """Test the `applications`, or all, one after another. Return 130 after Ctrl-C, or else the lowest exit code."""
    from operations.protection.boot_tests import is_test_due, list_tested_servers, run_boot_test
    from operations.protection.movers import MoverFleet
    from operations.restore.target_time import parse_target_time
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.recovery_points.catalogue import list_site_points

    until = parse_target_time(at, datetime.now(UTC)) if at else None
    deployed = open_cloud(path, console.note)
    chosen = {server.application.name: server.application for server in deployed.list_protected_servers(applications)}
    servers, is_production = deployed.list_protected_servers(), find_lab(deployed.cloud) is None
    reports: list[IsolatedFailoverReport] = []
    errors: dict[str, GovcloudError] = {}
    with MoverFleet(deployed) as fleet:
        read_points = cache(lambda site: list_site_points(fleet.connect(site), deployed.cloud.name))
        for name, application in chosen.items():
            if any(one.name == name for report in reports for one in report.result.applications):
                continue  # it was tested together with an application that needs it
            own = [server for server in servers if server.application.name == name]
            try:
                if only_due and not is_test_due(own, read_points(application.protect.to)):
                    continue
                console.note(Text(f"testing {name}", f"正在测试 {name}"))
                tested = list_tested_servers(servers, application)
                reports.append(report := save_report(run_boot_test(fleet, tested, until, is_production=is_production)))
            except GovcloudError as error:
                errors[name] = error
                console.note(f"{name}: {error.say(console.lang)}")
                continue
            for table in () if console.as_json else list_report_tables(report):
                console.print_table(table)
            for message in report.messages:
                console.note(message.say(console.lang))
            if any(isinstance(message, Interrupted) for message in report.messages):
                break
    if not reports and not errors:
        console.say(Text("no application is due for a test", "没有需要测试的应用"))
    codes = {one.exit_code for one in reports} | {error.exit_code for error in errors.values()}
    code = Interrupted.exit_code if Interrupted.exit_code in codes else min(codes - {0}, default=0)
    tests = [report.document() for report in reports]
    refused = {name: error.document(console.lang) for name, error in errors.items()}
    console.print_document({"ok": not code, "exit_code": code, "tests": tests, "errors": refused})
    return code
