"""Archives the state of stacks whose OpenStack installation was re-created, so that their resources are gone."""

import shutil
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path

from govcloud.files import sync_folder
from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.engine.journal import state_files
from stacks.rollout.engines import EMBEDDED
from stacks.rollout.records import BuildRecord, BuildRecordStore
from stacks.rollout.workspace import Workspace

ARCHIVE_FOLDER = "former"


def records_with_generation(records: Iterable[BuildRecord]) -> list[BuildRecord]:
    """Return the build records that store a generation id, which identifies the OpenStack installation used.

    Stacks of the Pulumi CLI are excluded: it keeps its own state and detects lost resources by refreshing.
    """
    return [record for record in records if record.engine == EMBEDDED and record.generation]


def obsolete_records(known: Iterable[BuildRecord], now: Mapping[str, str]) -> list[BuildRecord]:
    """Return the build records of stacks whose site's OpenStack was re-created since they were built.

    `now` maps each site to the generation id of its current OpenStack installation.
    """
    return [record for record in known if now.get(record.site, "") not in {"", record.generation}]


def archive_obsolete_state(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Archive the states and build records of stacks whose site's OpenStack was re-created.

    Each former OpenStack installation gets its own archive folder. Older archives are deleted.
    """
    state_dir, known = workspace.home, records_with_generation(workspace.records.read().values())
    if not known or not (obsolete := obsolete_records(known, workspace.generations)):
        return
    _delete_other_archives(state_dir.folder / ARCHIVE_FOLDER, {record.generation for record in obsolete})
    archive_stacks({one.stack: state_dir.folder / ARCHIVE_FOLDER / one.generation for one in obsolete}, state_dir)
    sites = ", ".join(dict.fromkeys(record.site for record in obsolete))
    note(
        Text(
            f"OpenStack at {sites} was re-created since the last deploy, so everything there will be built again;"
            f" the previous state is archived in {state_dir.folder / ARCHIVE_FOLDER}",
            f"{sites} 的 OpenStack 在上次部署后已被重建：将在其上全部重新构建；"
            f"原有状态已归档到 {state_dir.folder / ARCHIVE_FOLDER}",
        )
    )


def archive_stacks(archives: Mapping[str, Path], state_dir: StateDirectory) -> None:
    """Move the state and the build record of each stack into the folder that is given for it."""
    for stack, archive in archives.items():
        for path in (*state_files(state_dir.states, stack), BuildRecordStore(state_dir.records).path(stack)):
            if path.exists():
                target = archive / path.parent.name
                target.mkdir(mode=0o700, parents=True, exist_ok=True)
                path.replace(target / path.name)
    sync_folder(state_dir.states)
    sync_folder(state_dir.records)


def _delete_other_archives(folder: Path, generations: Collection[str]) -> None:
    for old in folder.iterdir() if folder.is_dir() else ():
        if old.name not in generations:
            shutil.rmtree(old)
