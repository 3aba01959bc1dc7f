"""The documentation matches the tool: help texts, command lines, links, settings and exit codes."""

import re
import shlex
from functools import cache
from typing import TYPE_CHECKING

import pytest
from typer.main import get_command

import cli
import failures
from tests.docs.pages import examples, pages, real_helps, shown_help
from tests.repository.sources import ROOT, modules

if TYPE_CHECKING:
    from pathlib import Path

SETTING = re.compile(r"\bGOVCLOUD_[A-Z_]+\b")
LINK = re.compile(r"\]\((?!https?:|#|mailto:)([^)#\s]+)")
ANCHOR_LINK = re.compile(r"\]\(([\w./-]*\.md|)#([^)\s]+)\)")
SOURCE_PATH = re.compile(
    r"`((?:govcloud|topology|stacks|inventories|playbooks|health|dr_drills|operations|lab|commands|tests)/[\w/]+\.py)`"
)


def text_of(page: Path) -> str:
    return page.read_text(encoding="utf-8")


def list_anchors(page: Path) -> set[str]:
    """Return the anchors of a page's headings, as GitHub derives them."""
    headings = re.findall(r"^#+ (.+)$", text_of(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


@cache
def build_command():
    return get_command(cli.app)


def commands() -> set[str]:
    """Return the full name of every command that --help lists: `deploy`, `lab up`, ..."""
    names = set()
    for name, entry in build_command().commands.items():  # type: ignore[attr-defined] # the root is a group
        names |= {f"{name} {sub}" for sub in getattr(entry, "commands", {})} or {name}
    return names


def parse(line: str) -> None:
    """Parse a command line without running it; raise the usage error that a user would get."""
    entry, context, words = build_command(), None, shlex.split(line)
    while True:
        context = entry.make_context(words[0], words[1:], parent=context)
        if not hasattr(entry, "commands") or "--help" in words:
            return
        words = words[-len(context.args) - 1 :]
        entry = entry.commands[words[0]]


@pytest.mark.parametrize("page", pages(), ids=lambda page: page.stem)
def test_help_texts_in_page_are_the_real_ones(page: Path) -> None:
    """Every `--help` shown is what the command prints (`make docs` rewrites them)."""
    shown = shown_help(text_of(page))

    assert real_helps(set(shown)) == shown


def test_command_page_taken_whole_shows_every_command() -> None:
    """docs/reference/cli.md shows the help of every command."""
    shown = shown_help(text_of(ROOT / "docs/reference/cli.md"))

    assert {f"govcloud {name} --help" for name in commands()} - set(shown) == set()


@pytest.mark.parametrize("page", pages(), ids=lambda page: page.stem)
def test_command_lines_in_page_are_understood(page: Path) -> None:
    """Every command line shown has a command, options and values that exist."""
    for line in examples(text_of(page)):
        parse(line)


@pytest.mark.parametrize("line", ["govcloud deploy x --yess", "govcloud deploi x", "govcloud lab upp x"])
def test_command_line_with_fault_is_refused(line: str) -> None:
    """The parser used above notices a wrong word."""
    with pytest.raises(Exception, match=r"yess|deploi|upp"):
        parse(line)


@pytest.mark.parametrize("page", pages(), ids=lambda page: page.stem)
def test_links_in_page_have_a_target(page: Path) -> None:
    """Every relative link points to an existing file."""
    missing = [link for link in LINK.findall(text_of(page)) if not (page.parent / link).exists()]

    assert missing == []


def test_advice_to_forward_the_zone_includes_the_dnssec_exemption() -> None:
    """`.internal` is not in the signed root, so a validating resolver would answer SERVFAIL."""
    paragraphs = (" ".join(one.split()) for page in pages() for one in text_of(page).split("\n\n"))
    advice = [one for one in paragraphs if re.search(r"forward `\S+\.internal`", one)]

    assert advice
    assert [one for one in advice if "`domain-insecure`" not in one or "`validate-except`" not in one] == []


def test_settings_in_code_are_in_operations_page() -> None:
    """Every GOVCLOUD_ variable the code reads is documented, and no other is."""
    code = {name for source in modules() if source.package != "tests" for name in SETTING.findall(source.text)}

    assert set(SETTING.findall(text_of(ROOT / "docs/runbooks/troubleshooting.md"))) == code


def test_exit_codes_in_operations_page_are_those_of_failures() -> None:
    """The table of exit codes names every failure with its code."""
    rows = re.findall(r"^\| (\d+) \| ([\w, `]+) \|", text_of(ROOT / "docs/runbooks/troubleshooting.md"), re.MULTILINE)
    documented = {name.strip(" `"): int(code) for code, names in rows for name in names.split(",") if name.strip(" `-")}
    kinds = {
        name: kind.exit_code
        for name, kind in vars(failures).items()
        if isinstance(kind, type) and issubclass(kind, failures.GovcloudError) and kind is not failures.GovcloudError
    }

    assert documented == kinds


def test_index_links_to_every_page() -> None:
    """No page can be found only by listing the directory."""
    linked = {(ROOT / "docs" / link).resolve() for link in LINK.findall(text_of(ROOT / "docs/index.md"))}

    assert {page.name for page in set(pages()) - linked} == {"README.md", "index.md"}


@pytest.mark.parametrize("page", pages(), ids=lambda page: page.stem)
def test_links_to_headings_have_a_target(page: Path) -> None:
    """A renamed heading does not leave a link that opens the top of the page."""
    links = ANCHOR_LINK.findall(text_of(page))
    missing = [
        f"{file}#{name}" for file, name in links if name not in list_anchors(page.parent / file if file else page)
    ]

    assert missing == []


@pytest.mark.parametrize("page", pages(), ids=lambda page: page.stem)
def test_source_files_named_in_page_exist(page: Path) -> None:
    """A path in backticks is a file of this repository. `K` is the placeholder for a service kind."""
    paths = SOURCE_PATH.findall(text_of(page))

    assert [path for path in paths if "/K." not in path and not (ROOT / path).exists()] == []


def test_python_api_example_runs(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    """The example loads Quanzhou."""
    (example,) = re.findall(r"```python\n(.*?)```", text_of(ROOT / "docs/how-to/check-changes.md"), re.DOTALL)
    monkeypatch.chdir(ROOT)
    exec(example, {})

    assert capsys.readouterr().out.startswith("quanzhou ['anxi', 'changle', 'donghai']")
