"""No way of quoting a value gets it into an audit record."""

import pytest

from playbooks.host.audit.statements import MAX_LENGTH, MYSQL, POSTGRESQL, redact_statements


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a 'secret''s' b", "a ? b"),
        (r"a E'x\'secret' b", "a ? b"),
        (r"a 'x\'secret' b", "a ..."),
        ("a E'x'\n'y\\'secret' b", "a ? ..."),
        (r"a 'secret\\' b", "a ? b"),
        ("a $$'$$ b 'secret'", "a ? b ?"),
        ("a $x$ $$ secret $y$ $x$ b", "a ? b"),
        ("a$x$ '$x$ secret' b", "a$x$ ? b"),
        ("a $x$ secret", "a ?"),
        ("a /* /* ' */ secret */ b 'secret'", "a b ?"),
        ("a -- ' secret\r b 'secret'", "a b ?"),
        ('"it\'s" \'secret\' "a;b"', '"it\'s" ? "a;b"'),
        ("a U&'secret' x'ff' 1.5e-10 .5 0xff 1_000 t1", "a U&? x? ? ? ? ? t1"),
        ("a 'secret", "a ..."),
    ],
)
def test_postgresql_values_are_removed(text: str, expected: str) -> None:
    assert list(redact_statements(text, POSTGRESQL)) == [expected]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a \"secret\" `it's` 'secret'", "a ? `it's` ?"),
        (r'a "x\"secret" b', "a ..."),
        ("a # ' secret\n b -- ' secret\n 1--'secret'", "a b ?--?"),
        ("/*!50003 CREATE*/ /* secret */ /*!50003 x 'secret' */", "CREATE x ?"),
        ("ALTER USER 'a'@'10.%' IDENTIFIED BY 'secret'; b", "ALTER USER 'a'@'10.%' IDENTIFIED BY ?; b"),
        ("a /* secret", "a ..."),
    ],
)
def test_mysql_values_are_removed(text: str, expected: str) -> None:
    assert list(redact_statements(text, MYSQL)) == [expected]


def test_long_statement_does_not_hide_the_next() -> None:
    long, following = redact_statements(f"{'a ' * MAX_LENGTH}; GRANT b TO c", POSTGRESQL)

    assert (len(long), following) == (MAX_LENGTH + 3, "GRANT b TO c")
