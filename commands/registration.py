"""Command registration that gives every command the same global options, error output and exit codes."""

import inspect
import os
import sys
from collections.abc import Callable
from copy import copy
from datetime import UTC, tzinfo
from enum import StrEnum
from functools import cache, wraps
from itertools import dropwhile
from pathlib import Path
from typing import Annotated, Any, get_args

import typer
from typer.core import TyperArgument, TyperCommand, TyperGroup
from typer.exceptions import TyperException

from commands.default_topology import DefaultTopology, choose_topology, starts_with_topology
from commands.help.command_help import CommandHelp
from commands.help.sections import format_sections
from commands.help.texts import COMMAND_HELP, GROUP_HELP
from govcloud.console import Console, choose_language
from govcloud.errors import GovcloudError, Interrupted, WrongUsage, convert_os_error
from govcloud.interrupts import install_signal_handlers
from govcloud.text import Text

LANG = choose_language(os.environ, terminal=sys.stdout)


class Lang(StrEnum):
    EN = "en"
    ZH = "zh"


class InternalError(GovcloudError):
    """An unexpected exception: a bug in govcloud, not a user error."""

    code = "internal-error"


AsJson = Annotated[
    bool,
    typer.Option("--json", help=Text("print one JSON document on stdout", "在标准输出打印一个 JSON 文档").say(LANG)),
]
LanguageOption = Annotated[
    Lang | None,
    typer.Option(
        "--lang", help=Text("language of messages (default: from the locale)", "消息语言（默认取自区域设置）").say(LANG)
    ),
]
Debug = Annotated[bool, typer.Option("--debug", help=Text("show tracebacks", "显示程序回溯").say(LANG))]
_GLOBAL_OPTIONS = {"as_json": AsJson, "lang": LanguageOption, "debug": Debug}
_DEFAULTS = {"as_json": False, "lang": None, "debug": False}
_CONSENT_OPTIONS = frozenset({"yes", "approval"})
"""A command with one of these options acts on a person's consent, so it reads its topology only once."""
_EDITS_IGNORED = Text(
    "the topology or a file that it names changed while this command ran; the command did not use those changes",
    "命令执行期间拓扑或其引用的文件有改动；本命令未使用这些改动",
)


def _print_version(wanted: bool) -> None:  # noqa: FBT001 - typer calls it with the value alone
    if wanted:
        from importlib.metadata import version

        typer.echo(f"govcloud {version('govcloud')}")
        raise typer.Exit


Version = Annotated[
    bool,
    typer.Option(
        "--version", callback=_print_version, is_eager=True, help=Text("print the version", "显示版本").say(LANG)
    ),
]


class SectionedGroup(TyperGroup):
    """A command group whose help lists the commands by task, before the options."""

    def format_help_text(self, ctx: Any, formatter: Any) -> None:
        super().format_help_text(ctx, formatter)
        helps = {name: one.help or "" for name, one in self.commands.items()}
        formatter.write("\n".join(format_sections(self.name or "", helps, LANG)) + "\n")

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        """Omit Typer's flat list, which cuts the summaries."""


class GovcloudCommand(TyperCommand):
    """A command whose optional `path` may precede other arguments. Typer alone fills them from the left."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        positional = (one for one in self.params if isinstance(one, TyperArgument))
        arguments = list(dropwhile(lambda one: one.name != "path", positional))
        if len(arguments) > 1 and not arguments[0].required:
            values = self.make_parser(ctx).parse_args(list(args))[0]
            given = [values[one.name] for one in arguments if one.name and values.get(one.name) is not None]
            if not starts_with_topology(given, arguments[1:]):
                shorter = copy(self)
                shorter.params = [one for one in self.params if one is not arguments[0]]
                return shorter.parse_args(ctx, args)
        return super().parse_args(ctx, args)


def command(
    app: typer.Typer, name: str, group: str = "", *, about: CommandHelp | None = None
) -> Callable[[Callable[..., int | None]], Callable[..., int | None]]:
    """Register a function `(console, ...) -> exit code or None` as a command.

    Its help is `about`, or else its entry in COMMAND_HELP.
    """
    command_help = about or COMMAND_HELP[f"{group} {name}".strip()]

    def register(function: Callable[..., int | None]) -> Callable[..., int | None]:
        text, examples = command_help.text.say(LANG), _format_examples(command_help.examples)
        app.command(name, cls=GovcloudCommand, help=text, epilog=examples)(_wrap_command(function))
        return function

    return register


def create_app(about: CommandHelp) -> typer.Typer:
    """Return the root Typer application."""
    return typer.Typer(
        name="govcloud",
        cls=SectionedGroup,
        rich_markup_mode=None,
        pretty_exceptions_enable=False,
        help=about.text.say(LANG),
        epilog=_format_examples(about.examples),
    )


def _format_examples(examples: tuple[str, ...]) -> str:
    head = Text("Example:", "示例：").say(LANG)
    return "\n".join(["\b", head, *(f"  {line}" for line in examples)])


def create_group(name: str, about: CommandHelp | None = None) -> typer.Typer:
    """Return a Typer command group, such as `govcloud drill`, for the caller to add to the root application."""
    command_help = about or GROUP_HELP[name]
    return typer.Typer(
        name=name,
        cls=SectionedGroup,
        help=command_help.text.say(LANG),
        rich_markup_mode=None,
        epilog=_format_examples(command_help.examples),
    )


def _wrap_command(function: Callable[..., int | None]) -> Callable[..., None]:
    declared = inspect.signature(function, eval_str=True).parameters.values()
    topologies = {
        p.name: mark for p in declared for mark in get_args(p.annotation) if isinstance(mark, DefaultTopology)
    }

    def call(console: Console, given: dict[str, Any]) -> int | None:
        chosen = {name: given.get(name) or choose_topology(console, mark) for name, mark in topologies.items()}
        if paths := [path for path in chosen.values() if isinstance(path, Path)]:
            console.find_time_zone = cache(lambda: _read_time_zone(paths[0]))
        if not given.keys() & _CONSENT_OPTIONS or given.get("watch"):  # a watch must follow later deployments
            return function(console, **given | chosen)
        from topology.language.read_once import freeze_inputs, have_inputs_changed

        with freeze_inputs():
            code = function(console, **given | chosen)
            if have_inputs_changed():
                console.note(_EDITS_IGNORED)
            return code

    @wraps(function)
    def framed(*, as_json: bool, lang: Lang | None, debug: bool, context: typer.Context, **given: Any) -> None:
        before = context.find_root().params
        console = Console(
            choose_language(os.environ, lang or before.get("lang"), sys.stdout),
            as_json=as_json or bool(before.get("as_json")),
            debug=debug or bool(before.get("debug")),
        )
        _silence_library_logs(debug=console.debug)
        raise typer.Exit(run_command(console, lambda: call(console, given)))

    shared = [inspect.Parameter("context", inspect.Parameter.KEYWORD_ONLY, annotation=typer.Context)]
    shared += [
        inspect.Parameter(n, inspect.Parameter.KEYWORD_ONLY, annotation=t, default=_DEFAULTS[n])
        for n, t in _GLOBAL_OPTIONS.items()
    ]
    own = [p.replace(kind=p.KEYWORD_ONLY, default=None if p.name in topologies else p.default) for p in declared]
    parameters = [*own[1:], *shared]
    framed.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]  # the signature Typer reads
    framed.__annotations__ = {p.name: p.annotation for p in parameters}
    return framed


def _read_time_zone(topology: Path) -> tzinfo | None:
    from topology.language.time_zones import get_cloud_zone
    from topology.load import load_cloud

    try:
        return get_cloud_zone(load_cloud(topology))
    except GovcloudError, OSError:  # the line is still printed, and names its zone
        return UTC


def _silence_library_logs(*, debug: bool) -> None:
    """Suppress library logging unless debugging, so that it does not mix with govcloud's own messages."""
    import logging

    logging.basicConfig(level=logging.INFO if debug else logging.CRITICAL + 1)


def run_command(console: Console, work: Callable[[], int | None]) -> int:
    """Run a command and return its exit code. Every exception is printed as an error message."""
    try:
        return work() or 0
    except typer.Exit as end:
        return end.exit_code
    except GovcloudError as error:
        return console.print_error(error)
    except KeyboardInterrupt as error:
        return console.print_error(_with_cause(Interrupted(Text("interrupted", "已中断"), code="interrupted"), error))
    except OSError as error:
        return console.print_error(convert_os_error(error))
    except Exception as error:  # noqa: BLE001 - tracebacks are shown only with --debug
        return console.print_error(_with_cause(_to_internal_error(error), error))


def _to_internal_error(error: Exception) -> InternalError:
    detail = f"{type(error).__name__}: {error}"
    what = Text(f"internal error (a bug in govcloud): {detail}", f"内部错误，这是程序缺陷：{detail}")
    return InternalError(
        what,
        fix=Text("run the command again with --debug and report the output", "请加 --debug 重新执行并反馈输出内容"),
    )


def _with_cause(failure: GovcloudError, cause: BaseException) -> GovcloudError:
    failure.__cause__ = cause
    return failure


def run_cli(app: typer.Typer, arguments: list[str]) -> int:
    """Run the command line with `arguments` and return the exit code (2 for a usage error)."""
    console = Console(_detect_language(arguments), as_json="--json" in arguments, debug="--debug" in arguments)

    def work() -> int:
        try:
            code = app(args=arguments or ["--help"], prog_name="govcloud", standalone_mode=False)
        except TyperException as wrong:
            raise _to_usage_error(wrong) from wrong
        if not arguments:
            return WrongUsage.exit_code
        return code if isinstance(code, int) else 0

    return run_command(console, work)


def _detect_language(arguments: list[str]) -> str:
    """Return the language to use for usage errors, which occur before Typer has parsed --lang."""
    named = [*arguments, *[a.partition("=")[2] for a in arguments if a.startswith("--lang=")]]
    after = named[named.index("--lang") + 1 :][:1] if "--lang" in named else named[len(arguments) :][:1]
    return choose_language(os.environ, after[0] if after and after[0] in set(Lang) else None, sys.stdout)


def _to_usage_error(error: TyperException) -> WrongUsage:
    context = getattr(error, "ctx", None)
    command_path = context.command_path if context else "govcloud"
    fix = Text(f"{command_path} --help", f"{command_path} --help")
    message = error.format_message()
    return WrongUsage(Text(message, f"命令用法错误：{message}"), code="command-line-invalid", fix=fix)


def run_and_exit(app: typer.Typer) -> None:
    """Run `app` over the process's arguments and exit."""
    install_signal_handlers()
    # Typer builds all commands before it parses a word, so it is given only the one that the first argument names.
    if named := [one for one in app.registered_commands if one.name in sys.argv[1:2]]:
        app = copy(app)
        app.registered_commands, app.registered_groups = named, []
    sys.exit(run_cli(app, sys.argv[1:]))
