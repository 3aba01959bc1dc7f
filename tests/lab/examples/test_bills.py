"""The bills of Guizhou and Jinan. tests/lab/test_usage.py checks the amounts against a stopwatch."""

import time
from decimal import Decimal

import pytest

from tests.lab.examples.profiles import open_example

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
PERIOD_S = 30
"""At the examples' prices, a department's servers cost a few fen in this time."""


def read_bill(city):
    city.run("usage record")
    time.sleep(PERIOD_S)
    city.run("usage record")
    print(city.run("usage report").out)
    return city.run("usage report", "--json").document


def test_guizhou_bills_seven_owners_and_refuses_one_over_budget():
    """The further servers fit the department's quota, but not its owner's budget."""
    with open_example("guizhou") as city:
        owners = read_bill(city)["owners"]
        with city.edit_applications("tourism") as applications:
            applications["visitors"]["count"] = 2
        refusal = city.run("validate", expect=1)

    assert len(owners) == 7
    assert all(Decimal(one["amount"]) > 0 and Decimal(one["savings"]) > 0 for one in owners.values()), owners
    assert [name for name in owners if name in refusal.text] == ["tourism-office"]


def test_jinan_bills_each_department_for_every_kind_of_resource():
    """Each of the three departments has servers, volumes and a floating IP."""
    with open_example("jinan") as city:
        lines = read_bill(city)["lines"]

    assert len({(one["department"], one["meter"]) for one in lines if Decimal(one["quantity"]) > 0}) == 3 * 4
