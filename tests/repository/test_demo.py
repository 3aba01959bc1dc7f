"""The product does not know the demo's tables or API: only `examples/certificates` does."""

import re

import pytest

from certificates.schema import LEDGER, STEPS
from tests.repository.sources import ROOT, Source, tracked

SCHEMA = " ".join((LEDGER, *(step.sql for step in STEPS)))
TABLES = "|".join(re.findall(r"CREATE TABLE (?:IF NOT EXISTS )?(\w+)", SCHEMA))
DISTINCT_NAMES = ("applicant", "client_key", "schema_steps")
"""The names in the schema that the product has no other use for, unlike `applications`, `number` or `site`."""
API = (ROOT / "examples/certificates/files/opt/certificates/certificates/web.py").read_text(encoding="utf-8")
API_PATHS = sorted(set(re.findall(r'"(/api/\w+)', API)))
TABLE = rf'(?:public\.)?"?(?:{TABLES})\b'
DEMO_KNOWLEDGE = re.compile(
    "|".join(
        (
            rf"\b(?:FROM|INTO|JOIN|TABLE|TRUNCATE|UPDATE)\s+{TABLE}",
            rf"\b(?:select\b.*\bfrom|delete from|insert into)\s+{TABLE}",
            rf"\b(?:{'|'.join(DISTINCT_NAMES)})\b",
            *API_PATHS,
        )
    )
)


def find_demo_knowledge(source: Source) -> list[str]:
    if source.package in {"examples", "tests"} or source.path.endswith(".md"):
        return []
    return [f"{source.path}: {found}" for found in DEMO_KNOWLEDGE.findall(source.text)]


def test_product_names_no_table_column_or_route_of_the_demo() -> None:
    """What the product needs belongs in examples/certificates/service-probe.yaml."""
    assert [found for source in tracked() for found in find_demo_knowledge(source)] == []


@pytest.mark.parametrize(
    "text",
    [
        "SELECT EXISTS (SELECT FROM applications WHERE number = %s)",
        "select count(*) from public.applications",
        "SELECT max(id) FROM schema_steps",
        '{"applicant": name}',
        "https://{address}/api/receipts/{number}",
    ],
)
def test_knowledge_of_the_demo_is_found_in_product_code(text: str) -> None:
    """The negative control: the same text is allowed in the example, and reported in the product."""
    assert find_demo_knowledge(Source("health/kinds/app.py", text))
    assert not find_demo_knowledge(Source("examples/certificates/service-probe.yaml", text))


def test_searched_names_are_those_of_the_demo() -> None:
    """A renamed column must not leave the search looking for a name that no longer exists."""
    assert [name for name in DISTINCT_NAMES if name not in SCHEMA] == []
