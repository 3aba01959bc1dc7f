"""Writes a vendor's delivery, and imports it."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.topology.application_town import write_files
from tests.topology.image_archives import build_image_files, pack_files
from topology.editing.compose.importer import ComposeOptions, import_compose
from topology.editing.compose.report import ComposeRefused

IMAGES = {"vendor/app:latest": {"Entrypoint": ["/start"], "Cmd": ["serve"]}}
APP = {"image": "vendor/app"}


def write_delivery(folder: Path, compose: str | dict[str, Any], files=None, images=IMAGES) -> Path:
    """Write a compose file, given as text or as its services, with its other files and an archive of the images."""
    text = compose if isinstance(compose, str) else yaml.safe_dump({"services": compose}, sort_keys=False)
    write_files(folder, {"compose.yaml": text, "images.tar": pack_files(build_image_files(images)), **(files or {})})
    return folder / "compose.yaml"


def import_file(file: Path, *options: str, ask=None):
    """Import with options such as `--volume data=folder`. Return the application and the report."""
    pairs = (option.split() for option in options)
    answers = {(name, value.rpartition("=")[0]): value.rpartition("=")[2] for name, value in pairs}
    return import_compose(file, ComposeOptions((), answers, ask), "amd64")


def import_entry(file: Path, *options: str) -> dict[str, Any]:
    return yaml.safe_load(import_file(file, *options)[0].text)


def list_refusals(file: Path, *options: str) -> list[str]:
    """Return each refusal as `FILE:LINE PATH: MESSAGE -> FIX`."""
    with pytest.raises(ComposeRefused) as caught:
        import_file(file, *options)
    return [
        f"{Path(one.place.file).name}:{one.place.line} {one.path}: {one.message.en} -> {one.fix.en}"
        for one in caught.value.findings
    ]
