"""How the obstacles of a MySQL dump are shown."""

import json

from operations.restore.mysql_dumps import OBSTACLES, build_refusal
from playbooks.host.mysql.dump_connection import CODES


def test_each_obstacle_has_a_line_and_each_remedy_appears_once() -> None:
    """Names come from the file, so they must not control the terminal."""
    error = build_refusal(
        "db", json.dumps([["value", 7, "a\x1b", "too long"], ["value", 9, "b", ""], ["empty", 0, "", ""]])
    )

    assert error.what.en.splitlines()[1:] == [
        "  line 7: a : MySQL would change or reject a value: too long",
        "  line 9: b: MySQL would change or reject a value",
        "  the file holds no table",
    ]
    assert "第 9 行：b：" in error.what.zh
    assert (error.fix.en.count("correct the value"), error.fix.zh.count("--routines")) == (1, 1)
    assert set(CODES) <= set(OBSTACLES)
