"""How a dump of another server is adapted. tests/lab/test_mysql.py loads one."""

from __future__ import annotations

import pytest

from playbooks.host.mysql.dumps import adapt_dump
from playbooks.host.mysql.settings import ToolFailed

HEAD, END = b"-- MariaDB dump 10.19\n", b"-- Dump completed on 2026-01-01\n"


def adapt(text):
    findings = {}
    return b"".join(adapt_dump(text.splitlines(keepends=True), findings)), findings


def test_definitions_are_adapted_and_rows_are_not() -> None:
    """The line numbers stay, so that an error names the line of the user's file."""
    row = b"INSERT INTO `t` VALUES ('DEFINER=`a`@`b` utf8mb4_uca1400_ai_ci');\n"
    dump = (
        HEAD + b"SET @@GLOBAL.GTID_PURGED='a:1-5,\nb:1-9';\nUSE `old`;\n"
        b") ENGINE=Aria COLLATE=utf8mb4_uca1400_ai_ci PAGE_CHECKSUM=1;\n"
        b"/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */\n" + row + END
    )
    adapted, findings = adapt(dump)
    changed = b"\n\n\n) ENGINE=MyISAM COLLATE=utf8mb4_0900_ai_ci;\n/*!50013  SQL SECURITY DEFINER */\n"
    assert adapted == HEAD + changed + row + END
    assert findings == {"collation": ["uca1400_ai_ci"], "definer": ["root@localhost"]}


@pytest.mark.parametrize(
    "dump", [HEAD + b"INSERT INTO t VALUES (1);\n", b"USE `a`;\nUSE `b`;\n", "-- MySQL dump".encode("utf-16")]
)
def test_a_truncated_or_unsuitable_dump_is_refused(dump) -> None:
    """A file that ends between two statements would otherwise load without an error."""
    with pytest.raises(ToolFailed):
        adapt(dump)
