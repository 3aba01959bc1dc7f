"""Withholds the supervisors' role at each site until the preflight check P12 has shown that it cannot write there.

With Cinder's default policy, the role `reader` can delete volumes.
"""

import json
from collections.abc import Mapping

from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.duties import role_for_duty
from topology.model import Cloud, Site
from topology.model.sites import PreflightCheckId

READER_CHECK_ID: PreflightCheckId = "P12"
RECORD_FILE = "read-only-roles.json"


def list_withheld_sites(cloud: Cloud, home: StateDirectory) -> tuple[str, ...]:
    """Return the sites at which the cloud's supervisors get no role, because P12 has neither passed nor been waived."""
    passed = _read_record(home)
    return tuple(
        name
        for name, site in cloud.sites.items()
        if cloud.duties.supervise and READER_CHECK_ID not in site.waived_checks and passed.get(name) != _describe(site)
    )


def record_reader_trials(cloud: Cloud, home: StateDirectory, has_passed: Mapping[str, bool]) -> None:
    """Save the conclusive results of P12, by site. The caller must hold the cloud's lock."""
    results = {name: _describe(cloud.sites[name]) if is_safe else [] for name, is_safe in has_passed.items()}
    write_atomically(home.folder / RECORD_FILE, json.dumps(_read_record(home) | results, sort_keys=True))


def describe_withheld_role(sites: tuple[str, ...]) -> Text:
    return Text(
        f"the supervisors get no OpenStack role at {', '.join(sites)} until `govcloud preflight PATH --try` has shown"
        f" that it is read-only there ({READER_CHECK_ID})",
        f"在 `govcloud preflight PATH --try` 证实只读角色无法写入（{READER_CHECK_ID}）之前，"
        f"监管方在 {'、'.join(sites)} 不会获得 OpenStack 角色",
    )


def _describe(site: Site) -> list[str]:
    """Return what a result holds for: another OpenStack or another role must be tested again."""
    return [site.openstack, role_for_duty("supervise", site)]


def _read_record(home: StateDirectory) -> dict[str, list[str]]:
    try:
        return dict(json.loads((home.folder / RECORD_FILE).read_bytes()))
    except FileNotFoundError, ValueError, TypeError:
        return {}
