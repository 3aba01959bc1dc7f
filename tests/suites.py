"""Assigns every test to one suite. A suite that has no constant here is a group of `make release`."""

from collections.abc import Set as AbstractSet
from pathlib import PurePosixPath

TEST, SLOWEST, LABS, BENCHMARKS = "test", "slowest", "labs", "benchmarks"
NON_RELEASE_SUITES = (TEST, SLOWEST, LABS, BENCHMARKS)
RELEASE_MARKERS = frozenset({"extended", "city", "lab_internals", "year", "deaths", "stock"})

SLOWEST_PATHS = (
    "commands/drill/",
    "docs/test_ci.py",
    "dr_drills/drills/",
    "dr_drills/evidence/journal/",
    "dr_drills/evidence/report/",
    "dr_drills/failover/",
    "dr_drills/faults/",
    "dr_drills/recovery/",
    "dr_drills/repair/",
    "dr_drills/workloads/",
    "examples/",
    "inventories/",
    "lab/hosts/",
    "lab/test_fixtures.py",
    "operations/restore/test_postgresql_dumps.py",
    "operations/test_plain_ansible.py",
    "playbooks/controller/",
    "playbooks/host/backup/",
    "playbooks/host/database/test_patroni_application_databases.py",
    "playbooks/host/database/test_patroni_extensions.py",
    "playbooks/host/database/test_patroni_guard.py",
    "playbooks/host/database/test_patroni_limits.py",
    "playbooks/host/database/test_patroni_partner.py",
    "playbooks/host/database/test_patroni_upstream.py",
    "playbooks/host/database/test_tenant_watch.py",
    "playbooks/host/failover/",
    "playbooks/host/flows/",
    "playbooks/host/mysql/test_plain_clients.py",
    "playbooks/host/mysql/test_scripts.py",
    "playbooks/host/mysql/test_second_site.py",
    "playbooks/host/mysql/test_tenants.py",
    "playbooks/host/object_store/",
    "playbooks/host/quorum/",
    "playbooks/host/setup/",
    "playbooks/test_",
    "repository/",
    "stacks/",
    "test_release_data.py",
    "topology/addressing/",
    "topology/change_rules/test_starter.py",
    "topology/test_load.py",
)
"""Path prefixes below tests/ whose `slow` tests run in `make acceptance`, to keep `make test` short."""

RELEASE_GROUPS = {
    "stacks": (
        "lab/test_departments.py",
        "lab/test_openstack_types.py",
        "lab/test_preflight.py",
        "lab/test_second_machine.py",
        "lab/test_local_faults.py",
    ),
    "stack-faults": ("lab/test_booting.py", "lab/test_faults.py", "lab/test_kill.py"),
    "small-city-drills": (
        "lab/test_dashboard.py",
        "lab/test_drill_",
        "lab/test_plain_ansible.py",
        "lab/test_production_",
        "lab/test_rename.py",
        "lab/test_timers.py",
    ),
    "small-city-faults": (
        "lab/test_failover_under_load.py",
        "lab/test_member_stalls.py",
        "lab/test_partial_faults.py",
        "lab/test_tenant_accidents.py",
    ),
    "small-city-recovery": (
        "lab/test_cold_start.py",
        "lab/test_expired_certificates.py",
        "lab/test_interrupted_operations.py",
        "lab/test_recover_",
    ),
    "small-city-disasters": (
        "lab/test_disaster_recovery.py",
        "lab/test_incident_closing.py",
        "lab/test_second_site.py",
    ),
    "both-cities": ("lab/test_by_hand.py", "lab/test_dr_moves.py", "lab/test_drills.py"),
    "demo-city": ("lab/test_rebuild.py", "lab/test_restore.py", "lab/test_serve.py"),
    "database": (
        "lab/test_database.py",
        "lab/test_missed_promotion.py",
        "lab/test_pooler.py",
        "lab/test_storage_limits.py",
    ),
    "application-needs": ("lab/test_application_needs.py", "lab/test_database_collation.py"),
    "application-changes": ("lab/test_application_changes.py", "lab/test_application_files.py"),
    "mysql-faults": (
        "lab/test_mysql.py::test_the_primary_keeps_serving",
        "lab/test_mysql.py::test_commits_do_not_wait",
        "lab/test_mysql.py::test_a_failed_primary",
        "lab/test_mysql.py::test_a_member_",
        "lab/test_mysql.py::test_a_short_cut",
        "lab/test_mysql_tenants.py",
    ),
    "mysql-application-restores": (
        "lab/test_mysql_applications.py::test_one_restore",
        "lab/test_mysql_applications.py::test_a_restore",
        "lab/test_mysql_applications.py::test_a_test_failover",
    ),
    "mysql-application-moves": (
        "lab/test_mysql_applications.py::test_a_single_instance",
        "lab/test_mysql_applications.py::test_one_approval",
    ),
    "real-disaster-mysql": (
        "lab/test_real_disaster.py::test_city_loss_is_recovered_from_the_runbook_and_reported_truthfully[mysql",
    ),
    "controller-death-dr": (
        "lab/test_controller_death.py::test_run_completes_although_every_controller_is_killed[city-",
    ),
    "upgrade-mysql": ("lab/installed/test_upgrade.py::test_upgrade_keeps_all_data[mysql",),
    "site-replacement-mysql": (
        "lab/test_site_replacement.py::test_a_lost_site_is_replaced[mysql",
        "lab/test_site_replacement.py::test_a_retired_site_is_replaced[mysql",
        "lab/test_site_replacement.py::test_a_lost_dr_site_is_replaced[mysql",
    ),
    "debian-upgrade": ("lab/test_release.py",),
    "virtual-postgresql": ("lab/virtual/test_power_cut.py::test_roles_survive_a_power_cut[postgresql",),
    "virtual-application": ("lab/virtual/test_power_cut.py::test_roles_survive_a_power_cut[application",),
    "virtual-machines": ("lab/virtual/",),
    "containers-mediawiki": ("lab/containers/test_mediawiki.py",),
    "containers-redmine": ("lab/containers/test_redmine.py",),
    "whole-servers": ("lab/whole_servers/",),
    "stock": ("stock/",),
    "local-servers": ("examples/", "operations/", "playbooks/"),
}
"""Prefixes of test IDs below tests/. They join files that share a lab, and split files that would take over 90 minutes."""


def find_suite(test_id: str, markers: AbstractSet[str]) -> str:
    """Return the suite of the test with this pytest node ID and these markers."""
    test_id = test_id.removeprefix("tests/")
    if "bench" in markers:
        return BENCHMARKS
    if markers & RELEASE_MARKERS:
        return find_release_group(test_id, markers)
    if markers & {"lab", "pulumi_cli"}:
        return LABS
    return SLOWEST if "slow" in markers and test_id.startswith(SLOWEST_PATHS) else TEST


def find_release_group(test_id: str, markers: AbstractSet[str]) -> str:
    """Return the listed group, or else one named after the file, so that a new file lengthens no other group."""
    for group, prefixes in RELEASE_GROUPS.items():
        if test_id.startswith(prefixes):
            return group
    if "lab_internals" in markers:
        return "lab-internals"
    return PurePosixPath(test_id.partition("::")[0]).stem.removeprefix("test_").replace("_", "-")
