"""The govcloud command line. Each command imports its implementation lazily, which keeps startup fast."""

from __future__ import annotations

import gc
from pathlib import Path

from commands import maintenance_options as m
from commands import options as o
from commands.drill_group import drill
from commands.frame import AsJson, Debug, Spoken, Version, application, command, group, main_of
from commands.lab_group import lab
from commands.secrets_group import secrets
from commands.terminal import terminal
from commands.words import ABOUT
from govcloud.console import Voice
from govcloud.text import Text

app = application(ABOUT)
state, report = group("state"), group("report")
for _part in (state, secrets, drill, lab, report):
    app.add_typer(_part)


def main() -> None:
    """Run the command line and exit with its code."""
    # A large topology allocates many long-lived objects; at the default threshold GC took an eighth of the run time.
    gc.set_threshold(100_000, 20, 20)
    main_of(app)


@app.callback()
def everywhere(
    *, as_json: AsJson = False, lang: Spoken = None, debug: Debug = False, version: Version = False
) -> None: ...


@command(app, "init")
def init(voice: Voice, folder: o.Folder = Path()) -> None:
    from topology.language.init import write_template

    written = write_template(folder)
    for path in written:
        voice.say(Text(f"created {path}", f"已生成：{path}"))
    voice.document({"written": [str(path) for path in written]})


@command(app, "schema")
def schema(voice: Voice) -> None:
    from topology.language.schema import schema_text

    voice.raw(schema_text())


@command(app, "validate")
def validate(
    voice: Voice,
    paths: o.Topologies,
    shape: o.Shape = o.Format.TEXT,
    to: o.AnswerFiles = [],
    strict: o.Strict = False,
    base: o.Base = None,
) -> int:
    from commands import answers as c
    from commands.formats import Wanted

    return c.validate(voice, paths, base, Wanted(shape, tuple(to)), strict=strict)


@command(app, "assess")
def assess(
    voice: Voice,
    path: o.Topology,
    shape: o.Shape = o.Format.TEXT,
    to: o.AnswerFiles = [],
    base: o.Base = None,
    html: o.PageFile = None,
    opened: o.Open = False,
) -> int:
    from commands import answers as c
    from commands.formats import Wanted

    return c.assess(voice, path, base, Wanted(shape, tuple(to), html, opened=opened))


@command(app, "plan")
def plan(
    voice: Voice,
    path: o.Topology,
    site: o.Sites = [],
    engine: o.EngineChoice = o.Engine.AUTO,
    refresh: o.Refresh = False,
    replace: o.Replace = [],
    delete: o.Delete = [],
    parallel: o.Parallel = 4,
) -> int:
    from commands.drills import tell_faults
    from commands.maintenance import Maintenance, WholePlan
    from commands.plays import play_terminal
    from stacks.rollout.deploy import preview
    from stacks.rollout.options import RunOptions

    tell_faults(voice, path)
    options = RunOptions(tuple(site), engine, refresh, frozenset(replace), frozenset(delete), parallel)
    stacks = preview(path, options, terminal(voice))
    return voice.report(Maintenance(path, play_terminal(voice)).planned(stacks, options), WholePlan.tables)


@command(app, "preflight")
def preflight(voice: Voice, path: o.Topology, site: o.Sites = [], trial: o.TryOut = False) -> int:
    from commands import preflight as c

    return c.look(voice, path, tuple(site), trial=trial)


@command(app, "bundle")
def bundle(voice: Voice, path: o.MaybeTopology = None, refresh: o.FetchAgain = False) -> None:
    from commands import bundle as c

    c.fill(voice, path, refresh=refresh)


@command(app, "deploy")
def deploy(
    voice: Voice,
    path: o.Topology,
    site: o.Sites = [],
    until: o.UpTo = o.Until.VERIFY,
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
) -> int:
    from commands.deployment import HostOptions, deploy_tables
    from commands.deployment import deploy as run
    from commands.drills import tell_faults
    from commands.plays import play_terminal
    from stacks.rollout.options import RunOptions

    tell_faults(voice, path)
    options = RunOptions(
        tuple(site), engine, refresh, frozenset(replace), frozenset(delete), parallel, yes=yes, until=until
    )
    hosts = HostOptions(tuple(limit), move_data, reimage, not no_patch)
    return voice.report(run(path, options, hosts, play_terminal(voice)), deploy_tables)


@command(app, "status")
def status(voice: Voice, path: o.Topology, watch: o.Watch = False) -> int:
    from commands.drills import tell_faults
    from commands.status import cloud_tables, look

    def show() -> int:
        tell_faults(voice, path)
        return voice.report(look(path), cloud_tables)

    return voice.again(show, watch=watch)


@command(app, "recover")
def recover(
    voice: Voice,
    path: o.Topology,
    to: o.ToLead = "",
    plan_only: o.PlanOnly = False,
    watch: o.WaitForWay = False,
    yes: o.Yes = False,
    approval: o.ApprovalFile = None,
    allow_data_loss: o.MayLose = False,
    plan: o.PlanDigest = "",
    vouched: o.SeenOff = [],
) -> int:
    from commands import recover as c
    from dr_drills.drills.planning import Asked

    asked = Asked(approval=approval, allow_data_loss=allow_data_loss, plan=plan, vouched=tuple(vouched))
    return c.recover(voice, path, c.Wanted(asked, to, plan_only, watch, yes))


@command(app, "switchover")
def switchover(
    voice: Voice, path: o.Topology, to: o.ToLead = "", plan_only: o.PlanOnly = False, yes: o.Yes = False
) -> int:
    from commands import recover as c
    from dr_drills.drills.planning import Asked

    return c.switchover(voice, path, c.Wanted(Asked(), to, plan_only, yes=yes))


@command(app, "restore")
def restore(
    voice: Voice,
    path: o.Topology,
    at: o.RestoreAt = None,
    service: o.OneService = "",
    database: o.OneDatabase = None,
    table: o.OneTable = None,
    repository: o.Repository = "",
    keep: o.KeepCopy = False,
    put_back: o.PutBack = False,
    approval: o.ApprovalFile = None,
    yes: o.Yes = False,
    rebuild: o.Rebuild = False,
    rehearse: o.Rehearse = False,
    schedule: o.Calendar = None,
    to: o.MaybeTimerFolder = None,
) -> int:
    from datetime import UTC, datetime

    from commands import restore as c
    from operations.restore.moment import moment_of
    from operations.restore.run import Request
    from operations.restore.service import open_service

    what = {"--at": at, "--database": database, "--table": table, "--keep": keep, "--put-back": put_back}
    what |= {"--rebuild": rebuild}
    c.check_usage({**what, "--approval": approval, "--rehearse": rehearse, "--schedule": schedule, "--to": to})
    moment = moment_of(at, datetime.now(UTC)) if at else None
    with open_service(path, service, repository, voice.note) as opened:
        if rebuild:
            return c.rebuild(voice, opened, moment, approval, yes=yes)
        if moment:
            return c.restore(
                voice, opened, Request(moment, database or "", table or "", put_back, keep, approval), yes=yes
            )
        if schedule:
            return c.schedule(voice, opened, schedule, repository, to or Path())
        return c.rehearse(voice, opened) if rehearse else c.listing(voice, opened)


@command(app, "migrate")
def migrate(
    voice: Voice,
    path: o.Topology,
    name: m.Application,
    to: m.ToDatabase,
    cut_over: m.CutOver = False,
    cancel: m.Cancel = False,
    yes: o.Yes = False,
) -> None:
    from commands import migrate as c

    c.migrate(voice, path, name, to, cut_over=cut_over, cancel=cancel, yes=yes)


@command(app, "drift")
def drift(voice: Voice, path: o.Topology, site: o.Sites = [], parallel: o.Parallel = 4) -> int:
    from commands.tables import drift_tables
    from stacks.rollout.drift import drift as compare
    from stacks.rollout.options import RunOptions

    return voice.report(compare(path, RunOptions(tuple(site), parallel=parallel), terminal(voice)), drift_tables)


@command(app, "destroy")
def destroy(voice: Voice, path: o.Topology, site: o.Sites = [], yes: o.Yes = False, parallel: o.Parallel = 4) -> int:
    from commands.tables import run_tables
    from stacks.rollout.destroy import destroy as run
    from stacks.rollout.options import RunOptions

    return voice.report(run(path, RunOptions(tuple(site), parallel=parallel, yes=yes), terminal(voice)), run_tables)


@command(app, "join")
def join(voice: Voice, address: o.StoreAddress = "", folder: o.TopologyFolder = Path()) -> int:
    import os

    from commands.tables import join_tables
    from stacks.store.joining import join as run

    return voice.report(run(address, folder, os.environ, voice.note), join_tables)


@command(app, "inventory")
def inventory(
    voice: Voice, path: o.Topology, listing: o.Listing = False, host: o.MaybeHost = None, out: o.ByHandFolder = None
) -> None:
    from commands.inventory import answer

    answer(voice, path, listing=listing, host=host, out=out)


@command(app, "routes")
def routes(voice: Voice, path: o.Topology, site: o.Sites = []) -> int:
    import os

    from commands.routes import routes_tables
    from inventories.routes import routes as read

    return voice.report(read(path, site, os.environ, voice.note), routes_tables)


@command(state, "list", "state")
def state_list(voice: Voice, path: o.MaybeTopology = None) -> int:
    from commands.tables import stack_tables
    from stacks.rollout.states import listing

    return voice.report(listing(path), stack_tables)


@command(state, "export", "state")
def state_export(voice: Voice, stack: o.StackName) -> None:
    from stacks.rollout.states import export_text

    voice.raw(export_text(stack))


@command(state, "import", "state")
def state_import(
    voice: Voice,
    stack: o.StackName,
    file: o.StateFile,
    engine: o.ImportEngine = o.ImportedBy.EMBEDDED,
    yes: o.Yes = False,
) -> int:
    from commands.tables import stack_tables
    from stacks.rollout.states import import_file

    return voice.report(import_file(stack, file, terminal(voice), yes=yes, engine=engine), stack_tables)


@command(state, "recover", "state")
def state_recover(
    voice: Voice,
    path: o.Topology,
    site: o.Sites = [],
    key: o.OwnKeys = [],
    yes: o.Yes = False,
    parallel: o.Parallel = 4,
) -> int:
    from commands import state_recover as c
    from stacks.rollout.options import RunOptions

    options = RunOptions(tuple(site), parallel=parallel, yes=yes)
    return voice.report(c.recover(path, options, key, terminal(voice)), c.recover_tables)


@command(state, "verify", "state")
def state_verify(voice: Voice, path: o.MaybeTopology = None) -> int:
    from commands.tables import verify_tables
    from stacks.rollout.states import verify

    return voice.report(verify(path), verify_tables)


@command(report, "show", "report")
def report_show(voice: Voice, run: o.RunName, html: o.PageFile = None) -> int:
    from commands import reports as c

    return c.show(voice, run, html)


@command(report, "metrics", "report")
def report_metrics(voice: Voice, path: o.Topology) -> None:
    from commands import reports as c

    c.metrics(voice, path)


@command(report, "verify", "report")
def report_verify(
    voice: Voice,
    path: o.Evidence,
    head: o.HeadFile = None,
    head_from: o.HeadFrom = None,
    supervisor: o.SupervisorKey = None,
) -> int:
    from commands import reports as c

    return c.verify(voice, path, head, head_from, supervisor)
