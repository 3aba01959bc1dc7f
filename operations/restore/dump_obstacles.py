"""Formats the reasons why a dump cannot be loaded, for every database engine."""

from collections.abc import Iterable

from govcloud.errors import InputInvalid
from govcloud.text import Text, make_printable

MAX_OBSTACLE_CHARACTERS = 500


def describe_obstacle(cause: Text, line: int, detail: str, name: str = "") -> Text:
    """Return one printable line. `name` is the table or other object; it and `detail` come from the dump."""
    english = ": ".join(filter(None, (f"line {line}" if line else "", name, cause.en, detail)))
    chinese = "：".join(filter(None, (f"第 {line} 行" if line else "", name, cause.zh, detail)))
    return Text(make_printable(english, MAX_OBSTACLE_CHARACTERS), make_printable(chinese, MAX_OBSTACLE_CHARACTERS))


def build_obstacles_error(where: str, obstacles: Iterable[Text], remedies: Iterable[Text]) -> InputInvalid:
    """Return the error that lists each obstacle, and each distinct remedy."""
    causes = (Text("the dump cannot be loaded:", "无法载入转储文件："), *obstacles)
    fixes = (Text("nothing was changed", "未做任何修改"), *dict.fromkeys(remedies))
    what = Text(*map("\n  ".join, zip(*causes, strict=True)))
    fix = Text(*map("\n  -> ".join, zip(*fixes, strict=True)))
    return InputInvalid(what, code="dump-invalid", where=where, fix=fix)
