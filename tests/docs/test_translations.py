"""A Chinese page shows the same code as its English page, so what checks or runs one also covers the other."""

import re
import textwrap
from typing import TYPE_CHECKING

import pytest

from tests.repository.sources import ROOT

if TYPE_CHECKING:
    from pathlib import Path

DOCS = ROOT / "docs"
ENGLISH_FOLDERS = ("runbooks", "how-to", "tutorials", "concepts", "reference")
"""In order of precedence: both how-to/ and reference/ have a drills.md."""
ENGLISH_NAMES = {"tutorial.md": "first-drill.md"}
WITHOUT_ENGLISH_PAGE = {"glossary.md"}
FENCED_BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
STRING_OR_COMMENT = re.compile(r"""("(?:\\.|[^"\\])*"|(?<!\w)'[^']*')|(?:^|\s)#(?!!).*""")
INLINE_CODE = re.compile(r"`([^`]+)`")

EXAMPLE = """\
Run `govcloud status
city.yaml`, and read `status`.

1. Deploy:

   ```sh
   # first the bundle
   govcloud bundle city.yaml   # it's slow
   echo "step #1" ${#hosts}
   ```

```yaml
tier: critical
```

```text
healthy
```
"""


def list_chinese_pages() -> list[Path]:
    """Return every Chinese page that translates an English one."""
    found = (page for page in sorted((DOCS / "zh").glob("*.md")) if page.name not in WITHOUT_ENGLISH_PAGE)
    return [ROOT / "README.zh.md", *found]


def find_english_page(chinese: Path) -> Path:
    """Return the page that `chinese` translates, and fail the test if there is none."""
    if chinese.parent == ROOT:
        return ROOT / "README.md"
    candidates = (DOCS / folder / ENGLISH_NAMES.get(chinese.name, chinese.name) for folder in ENGLISH_FOLDERS)
    for page in candidates:
        if page.exists():
            return page
    pytest.fail(f"{chinese} has no English page")


def strip_comments(code: str) -> list[str]:
    """Return the lines of `code` without `#` comments. A line that has only a comment is omitted."""
    lines = textwrap.dedent(code).splitlines()
    stripped = (STRING_OR_COMMENT.sub(lambda match: match[1] or "", line).rstrip() for line in lines)
    return [kept for kept, line in zip(stripped, lines, strict=True) if kept or not line.strip()]


def list_code_blocks(text: str) -> list[tuple[str, list[str]]]:
    """Return the language and the lines of each fenced block, except for plain output, which is translated."""
    return [(language, strip_comments(code)) for language, code in FENCED_BLOCK.findall(text) if language != "text"]


def find_inline_commands(text: str) -> set[str]:
    """Return the govcloud commands in backticks outside fenced blocks. A command may continue on the next line."""
    spans = (" ".join(span.split()) for span in INLINE_CODE.findall(FENCED_BLOCK.sub("", text)))
    return {span for span in spans if span.startswith("govcloud ")}


def read_both(chinese: Path) -> tuple[str, str]:
    """Return the texts of a Chinese page and of its English page."""
    return chinese.read_text(encoding="utf-8"), find_english_page(chinese).read_text(encoding="utf-8")


def is_same_code(one: str, other: str) -> bool:
    return all(extract(one) == extract(other) for extract in (list_code_blocks, find_inline_commands))


@pytest.mark.parametrize("page", list_chinese_pages(), ids=lambda page: page.stem)
def test_translation_has_the_same_code_blocks(page: Path) -> None:
    """The labs run only the blocks of the English pages."""
    chinese, english = read_both(page)

    assert list_code_blocks(chinese) == list_code_blocks(english)


@pytest.mark.parametrize("page", list_chinese_pages(), ids=lambda page: page.stem)
def test_translation_has_the_same_inline_commands(page: Path) -> None:
    """A command that changes in the English text must change in its translation too."""
    chinese, english = read_both(page)

    assert find_inline_commands(chinese) == find_inline_commands(english)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("bundle city.yaml", "bundle town.yaml"),
        ("step #1", "step #2"),
        ("${#hosts}", "${#sites}"),
        ("   echo", "     echo"),
        ("```yaml\ntier: critical\n```", ""),
        ("```yaml", "```text"),
        ("govcloud status", "govcloud drift"),
        ("`status`", "`govcloud status`"),
    ],
)
def test_changed_code_is_detected(old: str, new: str) -> None:
    """The comparisons above can fail, also for a `#` that starts no comment."""
    assert not is_same_code(EXAMPLE.replace(old, new), EXAMPLE)


def test_reordered_blocks_are_detected() -> None:
    """The steps of a runbook depend on their order."""
    stop, start = "```sh\nstop\n```\n", "```sh\nstart\n```\n"

    assert not is_same_code(stop + start, start + stop)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("# it's slow", "  # 较慢"),
        ("   # first the bundle\n", ""),
        ("healthy", "健康"),
        ("status\ncity.yaml", "status city.yaml"),
        ("and read `status`", "然后查看结果"),
    ],
)
def test_translated_text_is_accepted(old: str, new: str) -> None:
    """Comments, plain output, prose and line breaks may differ."""
    assert old in EXAMPLE
    assert is_same_code(EXAMPLE.replace(old, new), EXAMPLE)


def test_page_without_an_english_page_is_detected() -> None:
    """A renamed English page must not end the comparison silently."""
    with pytest.raises(pytest.fail.Exception, match="has no English page"):
        find_english_page(DOCS / "zh" / "missing.md")
