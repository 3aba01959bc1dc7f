"""Installs or updates an application's program on this host, while the agent keeps the program stopped."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import asdict
from functools import cached_property, partial
from hashlib import sha256
from typing import NamedTuple

from playbooks.host.applications import folders
from playbooks.host.applications.artifacts import ArtifactInstaller, flush_file_system
from playbooks.host.applications.checks import find_database_error
from playbooks.host.applications.containers import runtime
from playbooks.host.applications.containers.images import ImageStores
from playbooks.host.applications.databases import DatabaseRecords, open_records
from playbooks.host.applications.files import (
    InstallRecord,
    RenderedFile,
    has_content,
    install_files,
    render_environment,
    render_files,
    write_file,
)
from playbooks.host.applications.hook_output import HookWatch
from playbooks.host.applications.migration import DR_DELAY_S, Migration, is_migrated
from playbooks.host.applications.packages import ensure_user, install_packages
from playbooks.host.applications.processes import run_confined, run_tool, stop_scope
from playbooks.host.applications.proxy import apply_proxy
from playbooks.host.applications.records import MIGRATIONS_TABLE, DatabaseUnavailable
from playbooks.host.applications.reporting import InstallFailed, summarize_output, wait_with_progress
from playbooks.host.applications.settings import (
    AGENT_UNIT,
    COMMAND,
    DATA_FOLDER,
    HostPaths,
    Need,
    Settings,
    compute_digest,
    load_settings,
)
from playbooks.host.applications.sql_files import SQL_TIMEOUT_S, run_sql_files
from playbooks.host.applications.unit_files import build_agent_units, build_program_units, job_timer_name
from playbooks.host.files import set_marker
from playbooks.host.packages import list_missing_packages
from playbooks.host.paths import VOLUME_REPLACED

LIVE_KEYS = ("upstreams", "peers", "repositories", "certificate", "needs_timeout")
"""The application settings that take effect without a restart of the program."""
HOOK_SCOPE = "hook"
DATABASE_TIMEOUT_S = 120
MOUNT_TIMEOUT_S = 120


class PlannedMigration(NamedTuple):
    """Work that one host does once for each `version`, and records in the database of `need`."""

    need: Need
    version: str
    timeout: int
    run: Callable[[DatabaseRecords], None]


class Installer:
    """Installs an application's packages, artifacts, files and systemd units on this host, and runs its hooks.

    Every step is idempotent, so a killed installation is resumed by running it again.
    """

    def __init__(self, settings: Settings, paths: HostPaths, deployment: str) -> None:
        self.settings, self._paths, self._deployment = settings, paths, deployment
        self.record = InstallRecord(paths)
        self._artifacts = ArtifactInstaller(paths, self.record, settings)
        self._images = ImageStores(settings, paths)

    @cached_property
    def _files(self) -> list[RenderedFile]:
        if error := self.settings.program.files_error:
            raise InstallFailed("files", f"The program's files are not available on the controller: {error}.")
        return render_files(self.settings)

    @cached_property
    def _digest(self) -> str:
        """A hash of the agent's code and of the settings that need a restart when they change."""
        code = self._paths.locate(COMMAND).read_text(encoding="utf-8")  # The launcher holds a digest of the code.
        settings = {key: value for key, value in self.settings.document.items() if key not in LIVE_KEYS}
        return compute_digest(code, settings, [(upstream.name, upstream.port) for upstream in self.settings.upstreams])

    def is_outdated(self) -> bool:
        """Return whether the program must be installed or updated here. Raises InstallFailed for a faulty template."""
        is_changed = self._has_changed_inputs() or self.record.get("installed") != self._digest
        return is_changed or self._paths.hold.exists() or self._lacks_migration()

    def stage(self) -> None:
        """Prepare an update without touching the running program: render templates, fetch all that it installs."""
        assert self._files is not None
        self._artifacts.stage()
        install_packages(self.settings, download_only=True)
        if containers := self.settings.program.containers:
            runtime.mask_podman_units()
            for name in containers:
                render_environment(self.settings, name)
            # Updates that were refused must not pile up their images.
            self._images.remove_unused(*([load_settings(self._paths.active)] if self._paths.active.exists() else []))
            self._images.stage()

    def install(self) -> None:
        """Install the program, then allow the agent to start it.

        The caller must have stopped the program and created the `hold` file, which keeps it stopped.
        """
        stop_scope(HOOK_SCOPE)
        hook_digest = compute_digest(self.settings.version, [sha256(file.content).hexdigest() for file in self._files])
        needs_hook = self._has_changed_inputs() or self.record.get("install_hook") != hook_digest
        self.record.save({"installed": ""} | ({"install_hook": ""} if needs_hook else {}))
        runtime.retire_containers(self.settings, self._paths, self.record)
        self._retire_units()
        runtime.install_containers(self.settings, self._paths, self.record)
        self._start_agent()
        install_packages(self.settings)
        account = ensure_user(self.settings.program.user, self._paths.locate(DATA_FOLDER))
        self._artifacts.install(account)
        install_files(self._paths, self.record, "files", self._files, account.pw_gid)
        self._install_units()
        for need in self.settings.list_needs("folder"):
            self._mount_folder(need)
        if needs_hook and "install" in self.settings.program.hooks:
            self._run_hook("install", "root")
            run_tool("systemctl", "daemon-reload")
            flush_file_system(self._paths.root)
        self.record.save({"install_hook": hook_digest})
        set_marker(self._paths.locate(str(VOLUME_REPLACED)), exists=False)
        self._require_units()
        self._migrate()
        if timers := [job_timer_name(job) for job in self.settings.program.jobs]:
            run_tool("systemctl", "enable", "--now", "--no-reload", *timers)
        flush_file_system(self._paths.root)
        self.record.save({"installed": self._digest, "has_completed": True})
        set_marker(self._paths.hold, exists=False)

    def _has_changed_inputs(self) -> bool:
        return (
            not all(has_content(self._paths.locate(file.path), file.content) for file in self._files)
            or self._paths.locate(str(VOLUME_REPLACED)).exists()
            or bool(self._artifacts.list_outdated())
            or not self._images.is_complete()
            or bool(list_missing_packages(self.settings.program.packages))
        )

    def _plan_migrations(self) -> Iterator[PlannedMigration]:
        settings, databases = self.settings, self.settings.list_needs("database")
        for need in (one for one in databases if one.sql_files):
            run = partial(run_sql_files, settings=settings, need=need, paths=self._paths)
            version = compute_digest(need.sql_files, *sorted(need.sql_files_applied.items()))
            yield PlannedMigration(need, f"sql-{version}", SQL_TIMEOUT_S, run)
        if hook := settings.program.hooks.get("migrate"):
            yield PlannedMigration(
                databases[0], settings.version, hook.timeout, lambda _: self._run_hook("migrate", settings.program.user)
            )

    def _lacks_migration(self) -> bool:
        """Return whether a database lacks a migration, as after a restore to an earlier time."""
        with suppress(DatabaseUnavailable):
            for planned in self._plan_migrations():
                with closing(open_records(self.settings, MIGRATIONS_TABLE, planned.need)) as store:
                    if not is_migrated(store.read(), planned.version):
                        return True
        return False

    def _retire_units(self) -> None:
        """Stop the installed timers, and unmount the folders so that packages and artifacts can change them."""
        if timers := self.record.get("timers", []):
            run_tool("systemctl", "disable", "--now", "--no-reload", *timers, check=False)
        for need in (Need(**entry) for entry in self.record.get("folders", [])):
            run_tool("systemctl", "stop", folders.folder_unit_name(need), check=False)
            folders.unseal_mount_point(self._paths.locate(need.path))
        self.record.save(
            {
                "timers": [job_timer_name(job) for job in self.settings.program.jobs],
                "folders": [asdict(need) for need in self.settings.list_needs("folder")],
            }
        )

    def _start_agent(self) -> None:
        """Activate the new settings, configure HAProxy and restart the application agent.

        The agent is started before the program is installed, so that it can report the failure of any later step.
        """
        write_file(self._paths.active, json.dumps(self.settings.document).encode())
        install_files(self._paths, self.record, "agent_units", build_agent_units(self.settings), -1)
        run_tool("systemctl", "enable", "--no-reload", AGENT_UNIT, "haproxy.service")
        run_tool("systemctl", "daemon-reload")
        if self.settings.program.containers:
            run_tool("systemctl", "restart", runtime.NETWORK_UNIT, runtime.GATEWAY_UNIT)
        apply_proxy(self.settings, self._paths, self.record)
        run_tool("systemctl", "restart", AGENT_UNIT)

    def _install_units(self) -> None:
        install_files(self._paths, self.record, "units", build_program_units(self.settings), -1)
        run_tool("systemctl", "daemon-reload")

    def _require_units(self) -> None:
        for unit in self.settings.program.units:
            state = run_tool("systemctl", "show", "--value", "--property=LoadState", "--", unit).strip()
            if state != "loaded":
                message = f"The unit {unit} is {state}. A package, a file or the install hook must provide it."
                raise InstallFailed("start", message)
            # A package enables its units, but only the agent may start them.
            if run_tool("systemctl", "is-enabled", "--", unit, check=False).strip() == "enabled":
                run_tool("systemctl", "disable", "--no-reload", "--", unit)

    def _mount_folder(self, need: Need) -> None:
        path, unit = self._paths.locate(need.path), folders.folder_unit_name(need)
        folders.seal_mount_point(path)

        def try_to_mount() -> str:
            run_tool("systemctl", "start", unit, check=False)
            return "" if folders.is_folder_mounted(path) else f"mounting {need.path}"

        if wait_with_progress(try_to_mount, MOUNT_TIMEOUT_S, interval=2):
            errors = (line for line in read_journal([unit], MOUNT_TIMEOUT_S).splitlines() if "[INF]" not in line)
            output = summarize_output("\n".join(errors), self.settings.secrets.values())
            raise InstallFailed("mount", f"The folder {need.path} cannot be mounted. {output}")
        with closing(folders.open_bucket(self.settings, need)) as bucket:
            folders.import_local_files(path, bucket)

    def _migrate(self) -> None:
        if not (migrations := list(self._plan_migrations())):
            return
        for need in self.settings.list_needs("database"):
            if error := wait_with_progress(partial(find_database_error, self.settings, need), DATABASE_TIMEOUT_S, 1):
                raise InstallFailed("needs", f"The database {need.name} does not accept a login: {error}")
        host, delay = self.settings.instance.host, DR_DELAY_S if self.settings.instance.is_dr else 0
        for need, version, timeout, run in migrations:
            with closing(open_records(self.settings, MIGRATIONS_TABLE, need)) as store:
                migration = Migration(store, version, host, self._deployment, timeout, DATABASE_TIMEOUT_S, delay)
                migration.run(partial(run, store))

    def _run_hook(self, name: str, user: str) -> None:
        hook, secrets = self.settings.program.hooks[name], self.settings.secrets.values()
        log = self._paths.state / f"{name}-hook.log"
        watch = HookWatch(name, hook.timeout, log, secrets)
        result = run_confined(HOOK_SCOPE, hook.command, hook.user or user, hook.timeout, watch)
        output = watch.save(result.output)
        if result.code:
            end = f"was killed after {hook.timeout} s" if result.is_timed_out else f"exited with code {result.code}"
            raise InstallFailed("hook", f"The {name} hook {end} (see {log}). {summarize_output(output, secrets)}")


def read_journal(units: list[str], seconds: float) -> str:
    """Return the systemd journal messages of these units from the last `seconds` (at most 300 lines)."""
    selection = [f"--unit={unit}" for unit in units]
    since = f"--since=-{seconds:.0f}s"
    return run_tool("journalctl", "--quiet", "--all", "--output=cat", "--lines=300", since, *selection, check=False)
