"""`govcloud init`: writes a commented starter topology."""

import errno
import os
import re
import shutil
from importlib.resources import files
from pathlib import Path

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from topology.editing.application_folder import (
    EXAMPLES_FOLDER,
    choose_files_path,
    copy_application_files,
    read_application_folder,
)
from topology.model.values import NAME_PATTERN

DEFAULT_NAME = "mycity"
IMAGE = "debian-13.yaml"
EXAMPLE = "powerdns"
APPLICATION = "domains"
_PROGRAM_PLACEHOLDER = "@PROGRAM@"
_BASE_TEMPLATE = "new"
_SECTION = re.compile(r"^(?P<comment>(?:#.*\n)*)(?P<body>(?P<key>\w+):.*\n(?: .*\n)*)", re.MULTILINE)


def write_template(directory: Path, name: str | None = None, template: str = _BASE_TEMPLATE) -> list[Path]:
    """Write a starter topology, `<name>.yaml`, its image recipe and its application's files; return the new paths.

    Without a name, the cloud is named after the folder. A recipe that is already there is kept.

    Raises:
        InputInvalid: the name is invalid, or the topology already exists.
        OutsideFailed: the folder cannot be written.
    """
    chosen = _choose_name(directory, name)
    target, image = directory / f"{chosen}.yaml", directory / "images" / IMAGE
    text = _read_template(template).replace("@NAME@", chosen).replace("@FILE@", target.name)
    recipe = (files("topology") / "images" / IMAGE).read_text(encoding="utf-8")
    try:
        directory.mkdir(parents=True, exist_ok=True)
        programs = _create_topology(target, text)
        image.parent.mkdir(exist_ok=True)
        return [target, *([] if image.exists() else [_create_file(image, recipe)]), *programs]
    except FileExistsError as error:
        what = Text("the file already exists; nothing was changed", "目标已存在；未做任何更改")
        fix = Text("choose another folder, or move the file away", "请另选文件夹，或先将其移走")
        raise InputInvalid(what, code="topology-already-exists", where=str(error.filename), fix=fix) from error
    except OSError as error:
        what = Text(f"the starter topology cannot be written: {error.strerror}", f"无法写入初始拓扑：{error.strerror}")
        fix = Text("choose a writable folder", "请选择可写的文件夹")
        raise OutsideFailed(
            what, code="topology-write-failed", where=str(error.filename or directory), fix=fix
        ) from error


def _read_template(template: str) -> str:
    """Return a template's text. A template without `sites` replaces top-level sections of the base template."""
    text = (files("topology") / "templates" / f"{template}.yaml").read_text(encoding="utf-8")
    if "\nsites:" in text:
        return text
    sections = {section["key"]: section for section in _SECTION.finditer(text)}

    def replace_section(base: re.Match[str]) -> str:
        own = sections.get(base["key"], base)
        return (own["comment"] or base["comment"]) + own["body"]

    return _SECTION.sub(replace_section, _read_template(_BASE_TEMPLATE))


def _create_topology(target: Path, text: str) -> list[Path]:
    """Copy the example's files into a new folder, then write the topology that refers to them. Return new folders."""
    if os.path.lexists(target):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(target))
    created: list[Path] = []
    try:
        if _PROGRAM_PLACEHOLDER in text:
            files_path = choose_files_path(target.parent, target.stem, APPLICATION)
            example = read_application_folder(EXAMPLES_FOLDER / EXAMPLE)
            copy_application_files(example, target.parent, files_path, created)
            text = text.replace(_PROGRAM_PLACEHOLDER, files_path)
        _create_file(target, text)
    except BaseException:
        for path in created:
            shutil.rmtree(path, ignore_errors=True)
        raise
    return created


def _choose_name(directory: Path, name: str | None) -> str:
    if name is None:
        folder = directory.resolve().name.lower()
        return folder if re.fullmatch(NAME_PATTERN, folder) else DEFAULT_NAME
    if not re.fullmatch(NAME_PATTERN, name):
        what = Text(f"{name!r} is not a valid cloud name", f"{name!r} 不是合法的云名称")
        fix = Text("use a-z, 0-9 and -, at most 31 characters", "名称只含 a-z、0-9 和 -，最长 31 个字符")
        raise InputInvalid(what, code="cloud-name-invalid", fix=fix)
    return name


def _create_file(path: Path, text: str) -> Path:
    with path.open("x", encoding="utf-8") as stream:
        stream.write(text)
    return path
