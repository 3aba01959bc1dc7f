"""The command line of `govcloud-application`. Each command imports only what it needs, so that `exec` starts fast."""

from __future__ import annotations

import argparse
import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

from playbooks.host.applications.cache_keys import read_cache_key
from playbooks.host.applications.processes import run_confined
from playbooks.host.applications.reporting import InstallFailed, redact_secrets
from playbooks.host.applications.settings import LOOPBACK, PROGRAM_SLICE, HostPaths, Settings, load_settings


def run_deployment_step(paths: HostPaths, step: str, deployment: str) -> int:
    """Run one deployment step (`prepare`, `update` or `verify`), print its result as JSON, and return the exit code."""
    from playbooks.host.applications.rollout import Rollout  # noqa: PLC0415 - see the module's docstring

    paths.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    with paths.installer_lock.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            print(json.dumps(getattr(Rollout(paths, deployment), step)()))
        except (InstallFailed, OSError, subprocess.TimeoutExpired) as error:
            print(redact_secrets(str(error), load_settings(paths.desired).secrets.values()), file=sys.stderr)
            return 1
    return 0


def run_job(settings: Settings, name: str) -> int:
    """Run an application's scheduled job if it is due, this instance is ready, and no other host has claimed it."""
    from playbooks.host.applications import databases, health, jobs  # noqa: PLC0415 - see the module's docstring

    job, instance = settings.program.jobs[name], settings.instance
    scheduled = jobs.find_scheduled_time(job.schedule, time.time())
    if scheduled is None:
        print(f"The job was not run, because it was not scheduled in the last {jobs.WINDOW_SECONDS} s.")
        return 0

    def may_claim(primary: str) -> bool:
        is_preferred = settings.is_single_instance or instance.is_dr == (primary in settings.dr_databases)
        own = health.fetch_health(instance.address, instance.health_port)
        is_ready = own is not None and own.state == health.READY
        return is_ready and (is_preferred or time.time() > scheduled + jobs.REMOTE_HOST_DELAY_S)

    with closing(databases.open_records(settings)) as store:

        def run_command() -> bool:
            store.close()  # the role has few connections to spare
            user = job.user or settings.program.user
            result = run_confined(f"job-{name}", job.command, user, job.timeout, None, PROGRAM_SLICE)
            print(f"The job was killed after {job.timeout} s." if result.is_timed_out else f"Exit code {result.code}.")
            return result.code == 0

        print(jobs.JobRun(store, name, scheduled, job.timeout, instance.host, may_claim).run(run_command))
    return 0


def run_request(settings: Settings) -> int:
    """Read `{argv, timeout}` from stdin, run that command as the application's user, and return its exit code."""
    try:
        request = json.load(sys.stdin)
        argv, seconds = request["argv"], float(request["timeout"])
        is_valid = isinstance(argv, list) and argv and all(isinstance(word, str) for word in argv) and seconds > 0
    except (ValueError, KeyError, TypeError):
        is_valid = False
    if not is_valid:
        print('Expected {"argv": [...], "timeout": SECONDS} on stdin.', file=sys.stderr)
        return 2
    return run_confined(f"exec-{os.getpid()}", argv, settings.program.user, seconds).code


def print_cache_key(settings: Settings) -> int:
    """Read `{key, timeout}` from stdin, and print that key's `value` in the first cache, or a `problem`, as JSON."""
    try:
        request, need = json.load(sys.stdin), settings.list_needs("cache")[0]
        key, seconds = str(request["key"]), float(request["timeout"])
    except (ValueError, LookupError, TypeError):
        print('Expected a cache under `needs`, and {"key": KEY, "timeout": SECONDS} on stdin.', file=sys.stderr)
        return 2
    print(json.dumps(read_cache_key((LOOPBACK, need.port), settings.secrets[need.key], key, seconds)))
    return 0


def mount_folder(settings: Settings, paths: HostPaths, key: str) -> int:
    from playbooks.host.applications import folders  # noqa: PLC0415 - see the module's docstring
    from playbooks.host.applications.containers.images import ImageStores  # noqa: PLC0415 - as above

    need = next(need for need in settings.needs if need.key == key)
    url, keys = folders.build_store_url(need), (need.name, settings.secrets[key])
    owner = ImageStores(settings, paths).find_folder_owner(need)
    return folders.run_mount(Path(need.path), url, keys, settings.program.user, settings.instance.host, owner)


def run_container_command(settings: Settings, paths: HostPaths, arguments: argparse.Namespace) -> None:
    if arguments.command == "container":
        from playbooks.host.applications.containers.launch import run_container  # noqa: PLC0415 - as above

        run_container(settings, paths, arguments.name, arguments.task, json.loads(arguments.argv))
    elif arguments.command == "network":
        from playbooks.host.applications.containers.runtime import start_network  # noqa: PLC0415 - as above

        start_network(settings, paths)
    else:
        from playbooks.host.applications.containers.gateway import run_gateway  # noqa: PLC0415 - as above

        run_gateway(settings)


def main() -> int:
    parser = argparse.ArgumentParser(prog="govcloud-application", description="Runs a department's application.")
    commands = parser.add_subparsers(dest="command", required=True)
    for step in ("prepare", "update", "verify"):
        commands.add_parser(step, help="a step of `govcloud deploy`").add_argument("deployment")
    commands.add_parser("agent", help="supervise the program")
    commands.add_parser("fence", help="kill the program when the agent dies")
    commands.add_parser("job", help="run a scheduled job (called by its systemd timer)").add_argument("name")
    commands.add_parser("mount", help="mount a folder (called by its systemd unit)").add_argument("need")
    commands.add_parser("exec", help='run {"argv": [...], "timeout": SECONDS} from stdin as the program\'s user')
    commands.add_parser("cache", help='print the cached value for {"key": KEY, "timeout": SECONDS} from stdin')
    commands.add_parser("network", help="create the containers' network (called by its systemd unit)")
    commands.add_parser("gateway", help="serve the needs' addresses to containers (called by its systemd unit)")
    container = commands.add_parser("container", help="start a container (called by its systemd unit, a hook or a job)")
    container.add_argument("name")
    container.add_argument("--task", default="", help="run a separate container under this name, and wait for it")
    container.add_argument("--argv", default="[]", help="a JSON list that replaces the container's command")
    arguments, paths = parser.parse_args(), HostPaths()
    os.umask(0o022)
    # An exception lets hooks and jobs be killed, and their results be recorded.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    if arguments.command in {"exec", "cache"}:
        return (run_request if arguments.command == "exec" else print_cache_key)(load_settings(paths.active))
    if arguments.command == "job":
        return run_job(load_settings(paths.active), arguments.name)
    if arguments.command == "agent":
        from playbooks.host.applications.agent import run_agent  # noqa: PLC0415 - see the module's docstring

        run_agent(load_settings(paths.active), paths)
    elif arguments.command == "fence":
        from playbooks.host.applications.fence import run_fence  # noqa: PLC0415 - see the module's docstring

        run_fence(load_settings(paths.active), paths)
    elif arguments.command == "mount":
        return mount_folder(load_settings(paths.active), paths, arguments.need)
    elif arguments.command in {"container", "network", "gateway"}:
        run_container_command(load_settings(paths.active), paths, arguments)
    else:
        return run_deployment_step(paths, arguments.command, arguments.deployment)
    return 0


if __name__ == "__main__":
    sys.exit(main())
