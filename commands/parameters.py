"""Builds Typer's options and arguments with help in the user's language."""

from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Any

import typer

from commands.registration import LANG
from govcloud.errors import WrongUsage
from govcloud.text import Text


def choose_help(en: str, zh: str) -> str:
    return Text(en, zh).say(LANG)


def build_option(name: str, en: str, zh: str, metavar: str | None = None, **limits: Any) -> Any:
    return typer.Option(name, metavar=metavar, help=choose_help(en, zh), **limits)


def build_argument(metavar: str, en: str, zh: str) -> Any:
    return typer.Argument(metavar=metavar, help=choose_help(en, zh))


def check_extensions(files: Iterable[Path], extensions: Collection[str]) -> None:
    """Raise WrongUsage for an --output file whose extension selects none of the command's formats."""
    for file in files:
        if file.suffix not in extensions:
            known = ", ".join(extensions)
            what = Text(
                f"unknown output file extension; use one of {known}", f"未知的输出文件后缀；请使用 {known} 之一"
            )
            raise WrongUsage(what, code="output-format-unknown", where=str(file))


def select_outputs(files: Collection[Path], *extensions: str) -> list[Path | None]:
    """Return the last --output file with each of the extensions, or None if there is no such file."""
    check_extensions(files, extensions)
    last = {file.suffix: file for file in files}
    return [last.get(extension) for extension in extensions]
