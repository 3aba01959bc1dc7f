"""The OpenStack internals that the lab patches still exist, so a release that renames one is noticed."""

import json
import time
from typing import Any

import openstack
import pytest

from lab.commands import run_command
from lab.openstack.database import run_sql
from lab.openstack.install import venv_path
from lab.openstack.template import openstack_environment
from lab.up import load_sites
from tests.lab import census
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.lab_internals]

REPLACED = """
import inspect, json
import neutron.plugins.ml2.plugin, neutron.services.l3_router.l3_router_plugin
from MySQLdb.connections import Connection
from MySQLdb.cursors import BaseCursor
from neutron.api.rpc.agentnotifiers.l3_rpc_agent_api import L3AgentNotifyAPI
from neutron.db.db_base_plugin_common import DbBasePluginCommon
from neutron.db.l3_db import L3_NAT_dbonly_mixin
from neutron.notifiers.nova import Notifier
from neutron.plugins.ml2 import ovo_rpc
from neutron.services.segments import plugin
from oslo_db.sqlalchemy import engines
from oslo_policy.policy import Enforcer
from pecan import util
from sqlalchemy.dialects.mysql.mysqldb import MySQLDialect_mysqldb
from govlab import lean, neutron_service, round_trips

PLACES = [
    (ovo_rpc, "OVOServerRpcInterface"),
    (plugin, "NovaSegmentNotifier"),
    (L3AgentNotifyAPI, "_notification"),
    (Enforcer, "load_rules"),
    (Notifier, "send_network_change"),
    (L3_NAT_dbonly_mixin, "_get_router"),
    (DbBasePluginCommon, "_get_subnets_by_network"),
    (inspect, "getfullargspec"),
    (util, "_getargspec"),
    (BaseCursor, "nextset"),
    (BaseCursor, "_query"),
    (Connection, "commit"),
    (Connection, "rollback"),
    (MySQLDialect_mysqldb, "do_ping"),
    (engines, "_thread_yield"),
]
before = [getattr(*place) for place in PLACES]
for apply_patch in (*neutron_service.SPEEDUP_PATCHES, lean.cache_signatures, round_trips.skip_needless_round_trips):
    apply_patch()
print(json.dumps([getattr(*place) is not old for place, old in zip(PLACES, before)]))
"""
REPLACED_IN_KEYSTONE = """
import json
from keystone.server import wsgi
from keystone.assignment import core
from keystone.resource.core import Manager
from govlab import keystone_lean

PLACES = [
    (core.Manager, "get_roles_for_user_and_project"),
    (core.COMPUTED_ASSIGNMENTS_REGION, "invalidate"),
    (core.Manager, "create_grant"),
    (Manager, "create_project"),
]
before = [getattr(*place) for place in PLACES]
keystone_lean.cache_roles()
print(json.dumps([getattr(*place) != old for place, old in zip(PLACES, before)]))
"""
READ = """
import json, sys
import neutron.plugins.ml2.plugin, neutron.services.l3_router.l3_router_plugin
from neutron_lib.api import definitions
from sqlalchemy.orm import configure_mappers
from govlab import relations

if sys.argv[1] == "lean":
    relations.set_loading_strategies()
configure_mappers()
known = {definition.ALIAS for definition in definitions._ALL_API_DEFINITIONS}


def lazy(relation):
    found = relations.find(relation)
    return (found.mapper.relationships[found.back_populates or found.backref[0]] if relation.back else found).lazy


rows = [(row, how) for table, how in relations.CHOICES.items() for row in table]
print(json.dumps({
    "wanted": [how for _, how in rows],
    "read": [lazy(row) for row, _ in rows],
    "unused": sorted({row.of for row in relations.UNUSED}),
    "unknown": sorted({row.of for row in relations.UNUSED} - known),
}))
"""
TOKENS = """
import json, sys, tempfile
from pathlib import Path
from govlab.tokens import TokenCache

folder = Path(tempfile.mkdtemp()) / "tokens"
one, other = TokenCache(folder), TokenCache(folder)
one.set("tokens/fresh", b"fresh\\ntext", time=60)
one.set("tokens/old", b"old", time=-1)
print(json.dumps([str(other.get(f"tokens/{name}")) for name in ("fresh", "old", "unknown")]))
"""
ENDED = """
import json
from MySQLdb.connections import Connection
from MySQLdb.cursors import BaseCursor
from govlab import round_trips

ended = []
Connection.rollback = lambda connection: ended.append("rolled back")
Connection.commit = lambda connection: ended.append("committed")
BaseCursor._query = lambda cursor, text: ended.append(text.decode())
round_trips.skip_needless_round_trips()
connection, cursor = Connection.__new__(Connection), BaseCursor.__new__(BaseCursor)
cursor.connection = connection
connection.rollback()
for text, end in ((b"one", connection.commit), (b"two", connection.rollback)):
    cursor._query(text)
    end()
    connection.rollback()
print(json.dumps(ended))
"""


def probed(testcity: TestCity, probe: str, *words: str) -> Any:
    """Return what a process of the lab's OpenStack finds."""
    venv = venv_path(testcity.place.cache)
    out = run_command(venv / "bin/python", "-c", probe, *words, seconds=60, environ=openstack_environment(venv))
    return json.loads(out.splitlines()[-1])


def test_patched_attributes_exist_upstream(testcity: TestCity) -> None:
    """Every attribute that the lab replaces exists before it is patched."""
    assert probed(testcity, REPLACED) == [True] * 15
    assert probed(testcity, REPLACED_IN_KEYSTONE) == [True] * 4


def test_relationships_use_the_configured_loading_strategy(testcity: TestCity) -> None:
    """Every relationship exists and uses the lab's strategy, which differs from the default."""
    lean, plain = probed(testcity, READ, "lean"), probed(testcity, READ, "plain")

    assert len(lean["wanted"]) > 30
    assert lean["read"] == lean["wanted"]
    assert not any(read == wanted for read, wanted in zip(plain["read"], plain["wanted"], strict=True))


def test_unloaded_relationships_cannot_be_written(testcity: TestCity) -> None:
    """No extension or agent that writes them is enabled, and no extension name is misspelled."""
    with census.connect(testcity.raised.sites[0].entry, testcity.clouds_yaml) as connection:
        loaded = {extension.alias for extension in connection.network.extensions()}
        agents = list(connection.network.agents())
    found = probed(testcity, READ, "lean")

    assert found["unknown"] == []
    assert "router" in loaded
    assert loaded.isdisjoint(found["unused"])
    assert agents == []


def test_token_cache_is_shared_between_services(testcity: TestCity) -> None:
    """One cache finds what another stored, until it expires."""
    assert probed(testcity, TOKENS) == ["b'fresh\\ntext'", "None", "None"]


def test_finished_transaction_is_not_ended_again(testcity: TestCity) -> None:
    """Each statement is followed by the requested commit or rollback, and by no second one."""
    assert probed(testcity, ENDED) == ["one", "committed", "two", "rolled back"]


def test_granted_role_takes_effect_immediately(testcity: TestCity) -> None:
    """This includes a role that administrators grant themselves, although their roles are cached."""
    with census.connect(testcity.raised.sites[0].entry, testcity.clouds_yaml) as admin:
        role = admin.identity.post("/roles", json={"role": {"name": "late"}}).json()["role"]["id"]
        elsewhere = admin.identity.post("/projects", json={"project": {"name": "late"}}).json()["project"]["id"]
        for project in (elsewhere, str(admin.current_project_id)):
            path = f"/projects/{project}/users/{admin.current_user_id}/roles/{role}"
            assert admin.identity.put(path).status_code == 204
            assert "late" in roles_at(admin, project)
            assert admin.identity.delete(path).status_code == 204
            assert "late" not in roles_at(admin, project)
        admin.identity.delete(f"/projects/{elsewhere}")
        admin.identity.delete(f"/roles/{role}")


def test_tokens_leave_no_database_transaction_open(testcity: TestCity) -> None:
    """Keystone issues more tokens than its pool has connections, and releases the connection after each."""
    site = load_sites(testcity.cloud, testcity.place)[0]
    open_transactions = """
        SELECT count(*) FROM information_schema.innodb_trx
        JOIN information_schema.processlist ON id = trx_mysql_thread_id WHERE db = 'keystone'
    """
    with census.connect(testcity.raised.sites[0].entry, testcity.clouds_yaml) as admin:
        provider = {"service_provider": {"auth_url": "http://localhost", "sp_url": "http://localhost"}}
        for _ in range(40):
            # The query that held its connection runs only when the list of service providers is not cached.
            assert admin.identity.put("/OS-FEDERATION/service_providers/unused", json=provider).status_code == 201
            admin.identity.delete("/OS-FEDERATION/service_providers/unused")
            time.sleep(0.11)  # MariaDB refreshes innodb_trx only after 0.1 s without a reader.
            assert "admin" in roles_at(admin, str(admin.current_project_id))
            # Another service may be validating a token at this moment.
            assert int(run_sql(site.socket, open_transactions).split()[-1]) < 5


def roles_at(admin: openstack.connection.Connection, project: str) -> set[str]:
    """Return the roles in a new token of the administrator; none where Keystone gives none."""
    wanted = {
        "identity": {"methods": ["token"], "token": {"id": admin.auth_token}},
        "scope": {"project": {"id": project}},
    }
    answer = admin.identity.post("/auth/tokens", json={"auth": wanted})
    return {role["name"] for role in answer.json()["token"]["roles"]} if answer.status_code == 201 else set()
