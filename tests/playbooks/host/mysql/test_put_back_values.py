"""What a put-back must keep besides the text of the rows: the types inside JSON, and the identifiers already issued."""

import time

import pytest

from tests.playbooks.host.mysql.mysql_host import SHOP, MysqlHost

pytestmark = pytest.mark.slow
TYPED = {
    "date": "'2024-02-29'",
    "datetime(3)": "'2024-02-29 23:59:59.001'",
    "timestamp": "'2024-02-29 23:59:59'",
    "time(6)": "'-23:59:58.000001'",
    **dict.fromkeys(("tinyblob", "mediumblob", "longblob", "varbinary(9)", "binary(6)"), "x'00ff5c27'"),
    "blob": "REPEAT(x'fe', 200)",
    "bit(9)": "261",
    "bit(64)": "18446744073709551615",
}
ODD_KEY = r"""'泉 "州".[0]\\\n'"""
READ_TYPES = """SELECT id, CAST(document AS CHAR), JSON_TYPE(document), JSON_TYPE(JSON_EXTRACT(document->'$.*[0]', '$[0]')),
    JSON_TYPE(document->'$.a$') FROM documents ORDER BY id"""
TICKETS = "CREATE TABLE {} (note text, id {} AUTO_INCREMENT PRIMARY KEY, amount int DEFAULT 999999) AUTO_INCREMENT = {}"


def test_dates_and_binary_values_inside_json_keep_their_types(mysql: MysqlHost) -> None:
    """Each is stored alone, and beside a string with the same text. The damage changes only types, not the text."""
    columns = ", ".join(f"c{number} {kind}" for number, kind in enumerate(TYPED))
    mysql.query(SHOP, f"CREATE TABLE source ({columns})", f"INSERT source VALUES ({', '.join(TYPED.values())})")
    mysql.query(SHOP, "CREATE TABLE documents (id serial PRIMARY KEY, document json)", "INSERT documents VALUES ()")
    for value in (*(f"c{number}" for number in range(len(TYPED))), "x''"):
        nested = f"JSON_OBJECT({ODD_KEY}, JSON_ARRAY({value}, 1.10, ''), 'a$', JSON_UNQUOTE(CAST({value} AS JSON)))"
        both = (f"INSERT documents (document) SELECT {one} FROM source" for one in (f"CAST({value} AS JSON)", nested))
        mysql.query(SHOP, *both)
    before, at = mysql.query(SHOP, READ_TYPES), time.time()
    assert {row[2] for row in before} >= {"DATE", "DATETIME", "TIME", "BLOB", "BIT"}
    mysql.query(SHOP, "UPDATE documents SET document = CAST(document AS CHAR) WHERE JSON_TYPE(document) = 'DATE'")

    compared = mysql.run_action("compare", at=at, databases=[SHOP])
    mysql.run_action("put-back", database=SHOP)

    assert compared["restored"][SHOP]["documents"] != compared["live"][SHOP]["documents"]
    assert mysql.query(SHOP, READ_TYPES) == before


def test_no_identifier_is_issued_twice_after_a_put_back(mysql: MysqlHost) -> None:
    """That includes one issued after the comparison, and those of a table that was then dropped or truncated."""
    starts = {"deleted": ("int", 1), "dropped": ("int unsigned", 1 << 31), "truncated": ("bigint", 10)}

    def issue(table: str) -> int:
        return int(
            mysql.query(SHOP, f"INSERT {table} (note) VALUES ('\\n###   @2=5000')", "SELECT LAST_INSERT_ID()")[0][0]
        )

    for table, (kind, start) in starts.items():
        mysql.query(SHOP, TICKETS.format(table, kind, start))
    first, at = {table: issue(table) for table in starts}, time.time()
    last = {table: max(issue(table) for _ in range(3)) for table in starts}
    mysql.query(SHOP, "DELETE FROM deleted", "DROP TABLE dropped", "TRUNCATE truncated")
    mysql.run_action("compare", at=at, databases=[SHOP])
    last["deleted"] = issue("deleted")

    mysql.run_action("put-back", database=SHOP, table="deleted")
    assert issue("deleted") == last["deleted"] + 1
    last["deleted"] += 1
    time.sleep(1)  # the replaced tables are kept under the second of their swap
    mysql.run_action("put-back", database=SHOP)

    assert {table: mysql.query(SHOP, f"SELECT id FROM {table}") for table in starts} == {
        table: [(one,)] for table, one in first.items()
    }
    assert {table: issue(table) for table in starts} == {table: one + 1 for table, one in last.items()}
