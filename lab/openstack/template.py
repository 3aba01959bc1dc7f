"""Builds the database template: freshly migrated databases of all services, cached and cloned for every site."""

import hashlib
import json
import os
import shutil
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Interface
from pathlib import Path

from lab.addresses import LinkAddresses
from lab.commands import run_command
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.openstack import config, database, install
from lab.processes import kill_processes, lock_holder
from lab.services import DATABASES, SERVICES, endpoint_url
from lab.site import LabSite
from topology.model import Capacity

GOVLAB_PARENT_DIR = Path(__file__).parent / "inside"
PLACEHOLDER_HOST = "site.invalid"
PLACEHOLDER_REGION = "REGION"
MIGRATION_TIMEOUT_S = 300.0
PARALLEL_MIGRATIONS = max(2, os.cpu_count() or 2)
TEMPLATE_INPUTS = (
    install.REQUIREMENTS,
    Path(__file__),
    Path(database.__file__),
    *(GOVLAB_PARENT_DIR / "govlab" / name for name in ("schema.py", "keystone_schema.py", "nova_schema.py")),
)


def template_path(cache: Path) -> Path:
    """Return the database template's cache directory; it changes with TEMPLATE_INPUTS and the MariaDB version."""
    return cache / f"databases-{hash_files(TEMPLATE_INPUTS)}-{_mariadb_version()}"


def hash_files(files: Iterable[Path]) -> str:
    """Return a short hash of the contents of files, in their order."""
    whole = hashlib.sha256()
    for file in files:
        whole.update(hashlib.sha256(file.read_bytes()).digest())
    return whole.hexdigest()[:12]


def _mariadb_version() -> str:
    return run_command("mariadbd", "--no-defaults", "--version").split()[2].split("-")[0]


def ensure_template(layout: LabLayout, venv: Path) -> Path:
    """Return the directory of the pre-migrated databases that every site is cloned from, building them if missing."""
    template = template_path(layout.cache)
    if template.exists():
        return template
    with file_lock(layout.cache / "databases.lock", seconds=MIGRATION_TIMEOUT_S):
        if not template.exists():
            _build(layout, venv, template)
    return template


def _build(layout: LabLayout, venv: Path, template: Path) -> None:
    """Create all schemas in a draft directory, which is renamed to `template` only when it is complete."""
    draft = template.with_suffix(".draft")
    left_over = lock_holder(database.data_lock(draft / "db"))
    if left_over:
        kill_processes({left_over})
    shutil.rmtree(draft, ignore_errors=True)
    pristine = _template_site(draft, layout)
    for folder in (pristine.etc, pristine.state, pristine.log, pristine.run):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for name, text in config.render_site_config(
        pristine, venv, "unused", config.BootSettings("services", layout.cache)
    ).items():
        (pristine.etc / name).write_text(text)
    database.initialise_data_dir(pristine.data)
    log = pristine.log / "mariadb.log"
    database.start_mariadb(pristine.data, pristine.socket, log)
    try:
        database.wait_for_mariadb(pristine.data, pristine.socket, log)
        database.run_sql(pristine.socket, "".join(f"create database {name};" for name in DATABASES))
        _migrate_schemas(pristine, venv)
        run_command("mariadb-admin", "--no-defaults", "-u", "root", "-S", pristine.socket, "shutdown", seconds=60)
    finally:
        left_over = lock_holder(database.data_lock(pristine.data))
        if left_over:
            kill_processes({left_over})
    for folder in (pristine.etc, pristine.state, pristine.log):
        shutil.rmtree(folder)
    draft.rename(template)


def _template_site(draft: Path, layout: LabLayout) -> LabSite:
    placeholder = IPv4Interface("198.18.0.0/30")
    return LabSite(
        name=PLACEHOLDER_REGION,
        number=0,
        entry="",
        capacity=Capacity(vcpus=1, ram_gb=1, disk_tb=1),
        namespace="",
        api_interface="",
        outside=placeholder,
        inside=placeholder,
        operator_interface="",
        operator_addresses=LinkAddresses(placeholder, placeholder),
        seat_addresses=LinkAddresses(placeholder, placeholder),
        edge_addresses=LinkAddresses(placeholder, placeholder),
        folder=draft,
        run=layout.run / "template",
    )


def _migrate_schemas(pristine: LabSite, venv: Path) -> None:
    """Run the services' schema migrations in parallel, one per CPU, starting with the slowest."""
    etc, python, schema_script = pristine.etc, venv / "bin/python", GOVLAB_PARENT_DIR / "govlab/schema.py"
    jobs: Sequence[tuple[Path | str, ...]] = (
        (venv / "bin/neutron-db-manage", "--config-file", etc / "neutron.conf", "upgrade", "heads"),
        (python, schema_script, "nova", etc),
        (python, schema_script, "keystone", etc),
        (venv / "bin/cinder-manage", "--config-file", etc / "cinder.conf", "db", "sync"),
        (venv / "bin/glance-manage", "--config-file", etc / "glance-api.conf", "db_sync"),
        (venv / "bin/placement-manage", "--config-file", etc / "placement.conf", "db", "sync"),
    )
    catalog = [{"service": s.name, "kind": s.kind, "url": endpoint_url(s, PLACEHOLDER_HOST)} for s in SERVICES]
    environ = {
        **openstack_environment(venv),
        "GOVLAB_CATALOG": json.dumps(catalog),
        "GOVLAB_REGION": PLACEHOLDER_REGION,
    }
    with ThreadPoolExecutor(PARALLEL_MIGRATIONS) as pool:
        for result in [pool.submit(run_command, *job, seconds=MIGRATION_TIMEOUT_S, environ=environ) for job in jobs]:
            result.result()


def openstack_environment(venv: Path) -> dict[str, str]:
    """Return the environment variables for every process that runs in the OpenStack virtualenv."""
    return {
        "PYTHONPATH": str(GOVLAB_PARENT_DIR),
        # The lab uses a small part of OpenStack, so each module is compiled when it is first imported.
        "PYTHONDONTWRITEBYTECODE": "",
        "MALLOC_ARENA_MAX": "2",
        "XDG_CACHE_HOME": str(venv / "cache"),
    }
