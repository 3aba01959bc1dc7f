"""A test failover gives the production roles what they need for MySQL. Only a lab runs them."""

from datetime import UTC, datetime
from unittest.mock import Mock

import yaml
from jinja2.nativetypes import NativeTemplate

from inventories.credentials import refresh_secrets
from operations.isolated_failover import mysql
from operations.isolated_failover.packages import _list_installation_steps
from operations.isolated_failover.planner import plan_isolated_failover
from operations.isolated_failover.roles import build_application_variables
from playbooks.controller.runner import PLAYBOOKS_DIR
from tests.operations.isolated_failover.cloud import PORTAL, build_registry


def add_mysql(document: dict) -> None:
    document["services"]["content"] = document["services"]["records"] | {"kind": "mysql"}
    document["departments"]["health"]["applications"]["portal"]["needs"]["db"] = {"database": "content"}


REGISTRY = build_registry(add_mysql)
PLAN = plan_isolated_failover(REGISTRY, (), "replica")
PASSWORDS = refresh_secrets(REGISTRY, None, datetime.now(UTC)).passwords


def read_role_file(path: str) -> dict:
    return yaml.safe_load((PLAYBOOKS_DIR / "roles" / path).read_bytes())


def test_the_member_gets_every_required_argument_of_its_role() -> None:
    """It must not get the backup passphrase."""
    roles = Mock(inventory=Mock(registry=REGISTRY), plan=PLAN, credentials=Mock(passwords=PASSWORDS))
    mysql.start_server(PLAN.get_copy("content"), roles)

    given = roles.run_roles.call_args.args[2]
    options = read_role_file("mysql/meta/argument_specs.yml")["argument_specs"]["main"]["options"]
    assert [name for name, option in options.items() if option.get("required") and name not in given] == []
    assert "backup_passphrase" not in given
    assert given["mysql_libaio"] in mysql.list_packages(REGISTRY.cloud, "content", ())


def test_the_application_s_server_gets_every_package_that_its_role_installs() -> None:
    """It reaches no repository."""
    variables = build_application_variables(REGISTRY, PLAN, copy := PLAN.get_copy(PORTAL), PASSWORDS)
    installed = NativeTemplate(read_role_file("application/vars/main.yml")["application_packages"]).render(variables)

    sent = {name for step in _list_installation_steps(REGISTRY.cloud, PLAN, copy) for name in step}
    assert {mysql.DRIVER} < set(installed) <= sent
