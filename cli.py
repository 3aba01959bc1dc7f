"""The govcloud command line. Each command imports its implementation lazily, which keeps startup fast."""

import atexit
import gc
from pathlib import Path

from commands import discover
from commands import options as o
from commands.app.group import applications
from commands.dashboard import dashboard_command
from commands.deploy import options as m
from commands.drill import handbook
from commands.drill.group import drill
from commands.drill.report_group import report
from commands.flow.group import register_flow_commands
from commands.help.texts import ROOT_HELP
from commands.init import init
from commands.lab.group import lab
from commands.protect.group import protect
from commands.registration import (
    AsJson,
    Debug,
    LanguageOption,
    Version,
    command,
    create_app,
    run_and_exit,
)
from commands.secrets_group import secrets
from commands.state.group import state
from commands.status.options import Isolation, Publish, Readiness
from commands.terminal import create_terminal
from commands.usage.group import Minutes, usage
from govcloud.console import Console

app = create_app(ROOT_HELP)
for _group in (handbook.commands, dashboard_command.commands, applications, state, secrets, drill, lab, report, usage):
    app.add_typer(_group)
app.add_typer(protect)
app.add_typer(discover.commands)
register_flow_commands(app)
command(app, "init")(init)


def main() -> None:
    """Run the command line and exit with its code."""
    # A large topology allocates many long-lived objects; at the default threshold GC took an eighth of the run time.
    gc.set_threshold(500_000, 20, 20)
    # At exit, Python would search all modules and models for cycles, only to free memory that it is about to return.
    atexit.register(gc.freeze)
    run_and_exit(app)


@app.callback()
def accept_global_options(
    *, as_json: AsJson = False, lang: LanguageOption = None, debug: Debug = False, version: Version = False
) -> None: ...


@command(app, "schema")
def schema(console: Console) -> None:
    from topology.language.schema import schema_text

    console.print_json_text(schema_text())


@command(app, "validate")
def validate(
    console: Console,
    paths: o.Topologies,
    shape: o.OutputFormat = o.Format.TEXT,
    to: o.OutputFiles = [],
    strict: o.Strict = False,
    base: o.BaseRevision = None,
) -> int:
    from commands.assess import run as c
    from commands.assess.formats import OutputOptions

    return c.validate(console, paths, base, OutputOptions(shape, tuple(to)), strict=strict)


@command(app, "assess")
def assess(
    console: Console,
    path: o.Topology,
    shape: o.OutputFormat = o.Format.TEXT,
    to: o.OutputFiles = [],
    base: o.BaseRevision = None,
    opened: o.OpenInBrowser = False,
) -> int:
    from commands.assess import run as c
    from commands.assess.formats import OutputOptions

    page = next((file for file in reversed(to) if file.suffix == ".html"), None)
    files = tuple(file for file in to if file.suffix != ".html")
    return c.assess(console, path, base, OutputOptions(shape, files, page, open_browser=opened))


@command(app, "plan")
def plan(
    console: Console,
    path: o.Topology,
    site: o.Sites = [],
    department: o.Departments = [],
    engine: o.EngineChoice = o.Engine.AUTO,
    refresh: o.Refresh = False,
    replace: o.Replace = [],
    delete: o.Delete = [],
    parallel: o.Parallel = 4,
    retire_data: m.RetireData = [],
    retire_site: m.RetireSite = [],
) -> int:
    from commands.deploy.tables import deployment_plan_tables
    from commands.drill.run import warn_active_faults
    from operations.deployment_plan import plan_deployment
    from playbooks.controller.deployed_cloud import open_cloud
    from playbooks.controller.find_bundle import find_bundle
    from stacks.rollout.options import RunOptions

    cloud = open_cloud(path, console.note, find_bundle)
    warn_active_faults(cloud)
    scope = tuple(site), engine, refresh, frozenset(replace), frozenset(delete), parallel
    options = RunOptions(*scope, departments=tuple(department), retired_sites=frozenset(retire_site))
    planned = plan_deployment(cloud, options, frozenset(retire_data), create_terminal(console))
    return console.print_report(planned, deployment_plan_tables)


@command(app, "preflight")
def preflight(console: Console, path: o.Topology, site: o.Sites = [], trial: o.TryServer = False) -> int:
    from commands.deploy import preflight as c

    return c.run_preflight(console, path, tuple(site), trial=trial)


@command(app, "bundle")
def bundle(console: Console, path: o.MaybeTopology = None, refresh: o.RefreshBundle = False) -> None:
    from commands.deploy import bundle as c

    c.build_bundle(console, path, refresh=refresh)


@command(app, "deploy")
def deploy(
    console: Console,
    path: o.Topology,
    site: o.Sites = [],
    department: o.Departments = [],
    until: o.LastPhase = o.Until.VERIFY,
    limit: o.Limit = [],
    engine: o.EngineChoice = o.Engine.AUTO,
    refresh: o.RefreshAll = False,
    yes: o.Yes = False,
    replace: o.Replace = [],
    delete: o.Delete = [],
    parallel: o.Parallel = 4,
    move_data: o.MoveData = False,
    reimage: m.Reimage = False,
    no_patch: m.NoPatch = False,
    retire_data: m.RetireData = [],
    retire_site: m.RetireSite = [],
) -> int:
    from commands.deploy.plays import create_play_terminal
    from commands.deploy.renewal_timer import install_renewal_timer
    from commands.deploy.tables import print_deployment
    from commands.drill.run import warn_active_faults
    from operations.deploy import HostOptions
    from operations.deploy import deploy as run
    from playbooks.controller.deployed_cloud import open_cloud
    from playbooks.controller.find_bundle import find_bundle
    from stacks.rollout.options import RunOptions

    # With --limit, an application's broken template must not prevent the repair of other hosts.
    cloud = open_cloud(path, console.note, find_bundle, with_programs=not limit)
    warn_active_faults(cloud)
    scope = tuple(site), engine, refresh, frozenset(replace), frozenset(delete), parallel
    options = RunOptions(*scope, yes, until, tuple(department), frozenset(retire_site))
    hosts = HostOptions(tuple(limit), move_data, reimage, not no_patch, frozenset(retire_data))
    with cloud:
        report = run(cloud, options, hosts, create_play_terminal(console))
    if report.configure and report.configure.hosts and not (report.exit_code or site or department or limit):
        install_renewal_timer(console, cloud.cloud, path)
    return print_deployment(console, report, path)


@command(app, "status")
def status(
    console: Console,
    path: o.Topology,
    watch: o.Watch = False,
    isolation: Isolation = False,
    readiness: Readiness = False,
    publish: Publish = False,
) -> int:
    from commands.drill.run import warn_active_faults
    from commands.status.health import print_status
    from commands.status.readiness import require_valid_options, show_readiness
    from health.status.cloud import collect_status
    from playbooks.controller.deployed_cloud import open_cloud

    require_valid_options(readiness=readiness, isolation=isolation, publish=publish)

    def show() -> int:
        with open_cloud(path, console.note) as cloud:  # each round of a watch follows later deployments
            warn_active_faults(cloud)
            if readiness:
                return show_readiness(console, cloud, publish=publish)
            if isolation:
                from commands.status.isolation import show_isolation

                return show_isolation(console, cloud)
            return print_status(console, collect_status(cloud), path)

    return console.show_or_watch(show, watch=watch)


@command(app, "recover")
def recover(
    console: Console,
    path: o.Topology,
    to: o.TargetSite = "",
    plan_only: o.PlanOnly = False,
    watch: o.WatchForFailure = False,
    alone: o.ServeAlone = False,
    yes: o.Yes = False,
    approval: o.ApprovalFile = None,
    allow_data_loss: o.AllowDataLoss = False,
    plan: o.PlanDigest = "",
    vouched: o.AttestationFiles = [],
    application: o.ProtectedApplications = [],
    site: o.ProtectedSites = [],
    at: o.RecoveryPointAt = None,
) -> int:
    from datetime import UTC, datetime

    from commands.recover import run as c
    from dr_drills.drills.planning import DrillOptions
    from operations.restore.target_time import parse_target_time

    drill_options = DrillOptions(
        approval=approval, allow_data_loss=allow_data_loss, plan=plan, attestation_files=tuple(vouched)
    )
    servers = tuple(application), tuple(site), None if at is None else parse_target_time(at, datetime.now(UTC))
    return c.recover(console, path, c.RecoverOptions(drill_options, to, plan_only, watch, yes, alone, *servers))


@command(app, "approve")
def approve(
    console: Console,
    path: o.Topology,
    plan: o.ApprovedPlan,
    who: o.ApproverName,
    key: o.ApproverKey,
    to: o.ApprovalTo = None,
) -> int:
    from commands import approve as c

    return c.write_approval(console, path, plan, who, key, to)


@command(app, "vouch")
def vouch(
    console: Console,
    path: o.Topology,
    site: o.AttestedSite,
    who: o.ApproverName,
    key: o.ApproverKey,
    to: o.ApprovalTo = None,
) -> int:
    from commands.drill import run as c

    return c.write_attestation(console, path, site, who, key, to)


@command(app, "switchover")
def switchover(
    console: Console,
    path: o.Topology,
    to: o.TargetSite = "",
    service: o.OneService = "",
    plan_only: o.PlanOnly = False,
    yes: o.Yes = False,
) -> int:
    from commands.recover import run as c
    from dr_drills.drills.planning import DrillOptions

    return c.switchover(console, path, c.RecoverOptions(DrillOptions(), to, plan_only, yes=yes), service)


@command(app, "restore")
def restore(
    console: Console,
    path: o.Topology,
    at: o.RestoreAt = None,
    service: o.OneService = "",
    application: o.OneApplication = None,
    file: o.OnePath = None,
    database: o.OneDatabase = None,
    table: o.OneTable = None,
    repository: o.Repository = "",
    keep: o.KeepInstance = False,
    beside: o.Beside = False,
    put_back: o.PutBack = False,
    approval: o.ApprovalFile = None,
    yes: o.Yes = False,
    rebuild: o.Rebuild = False,
    rehearse: o.Rehearse = False,
) -> int:
    from datetime import UTC, datetime

    from commands import restore as c
    from dr_drills.evidence.approvals.operator_identity import require_named_operator
    from operations.restore.request import RestoreRequest
    from operations.restore.service import select_application, select_service
    from operations.restore.target_time import parse_target_time
    from playbooks.controller.deployed_cloud import open_cloud

    console.limit_width()
    restore_flags = {"--at": at, "--database": database, "--table": table, "--keep": keep, "--put-back": put_back}
    restore_flags |= {"--rebuild": rebuild, "--beside": beside}
    restore_flags |= {"--application": application, "--path": file, "--service": service or None}
    c.check_usage({**restore_flags, "--approval": approval, "--rehearse": rehearse})
    if put_back:  # only the comparison, which can take hours, would show whether an approval is needed
        require_named_operator()
    target_time = parse_target_time(at, datetime.now(UTC)) if at else None
    select = select_application if application else select_service
    with open_cloud(path, console.note) as deployed:
        database_service = select(deployed, application or service, repository)
        if rebuild:
            return c.rebuild_cluster(console, database_service, target_time, approval, yes=yes)
        if target_time:
            return c.restore_to_time(
                console,
                database_service,
                RestoreRequest(
                    target_time, database or "", table or "", put_back, keep or beside, approval, file or "", beside
                ),
                yes=yes,
            )
        return c.run_restore_test(console, database_service) if rehearse else c.list_backups(console, database_service)


@command(app, "migrate")
def migrate(
    console: Console,
    path: o.Topology,
    name: m.Application,
    to: m.ToDatabase,
    cut_over: m.CutOver = False,
    cancel: m.Cancel = False,
    yes: o.Yes = False,
) -> None:
    from commands.deploy import migrate as c

    c.migrate(console, path, name, to, cut_over=cut_over, cancel=cancel, yes=yes)


@command(app, "drift")
def drift(console: Console, path: o.Topology, site: o.Sites = [], parallel: o.Parallel = 4) -> int:
    from commands.tables import drift_tables
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.rollout.drift import drift as compare
    from stacks.rollout.options import RunOptions

    workspace = open_cloud(path, console.note).build_workspace(tuple(site))
    report = compare(workspace, RunOptions(tuple(site), parallel=parallel), create_terminal(console))
    return console.print_report(report, drift_tables)


@command(app, "destroy")
def destroy(
    console: Console, path: o.NamedTopology, site: o.Sites = [], yes: o.Yes = False, parallel: o.Parallel = 4
) -> int:
    from commands.deploy.renewal_timer import remove_renewal_timer
    from commands.tables import run_tables
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.rollout.destroy import destroy as run
    from stacks.rollout.options import RunOptions

    cloud, options = open_cloud(path, console.note), RunOptions(tuple(site), parallel=parallel, yes=yes)
    report = run(cloud.build_workspace(options.sites), options, create_terminal(console))
    if not (report.exit_code or site):
        remove_renewal_timer(cloud.cloud)
    return console.print_report(report, run_tables)


@command(app, "join")
def join(console: Console, address: o.BackendUrl = "", folder: o.TopologyFolder = Path()) -> int:
    import os

    from commands.tables import join_tables
    from stacks.rollout.joining import join_backend

    return console.print_report(join_backend(address, folder, os.environ, console.note), join_tables)


@command(app, "inventory")
def inventory(
    console: Console,
    path: o.Topology,
    listing: o.Listing = False,
    host: o.MaybeHost = None,
    out: o.SshExportFolder = None,
) -> None:
    from commands.deploy.inventory import output_inventory

    output_inventory(console, path, listing=listing, host=host, out=out)


@command(app, "timers")
def timers(
    console: Console,
    path: o.Topology,
    output: o.TimerFolder = Path("timers"),
    schedule: o.Calendar = None,
    every: Minutes = None,
) -> None:
    from commands.timers import write_timers

    write_timers(console, path, output, schedule, every)


@command(app, "routes")
def routes(console: Console, path: o.Topology, site: o.Sites = []) -> int:
    import os

    from commands.deploy.tables import routes_tables
    from inventories.routes import list_routes
    from playbooks.controller.deployed_cloud import open_cloud

    workspace = open_cloud(path, console.note).build_workspace(tuple(site))
    return console.print_report(list_routes(workspace, os.environ, console.note), routes_tables)
