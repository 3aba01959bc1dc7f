"""What a database that moves into the cloud, by a dump or a wave, must find there to give the same results."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from playbooks.host.paths import PROGRAMS

DEFAULT_COLLATION = "C.UTF-8"
RESULT_SETTINGS = (
    *("timezone", "timezone_abbreviations", "datestyle", "intervalstyle", "extra_float_digits", "bytea_output"),
    *("xmlbinary", "default_text_search_config", "lc_numeric", "lc_time", "transform_null_equals"),
)
"""The settings, besides the search path and an application's own, on which the value of an expression can depend."""
CLIENT_SETTINGS = (
    *("client_encoding", "standard_conforming_strings", "backslash_quote", "array_nulls", "xmloption"),
    "default_transaction_isolation",
)
"""The settings that change what a client's statements mean, and that a load or a wave must not work with."""
LOCALE = """
SELECT datcollate, CASE to_json(d) ->> 'datlocprovider' WHEN 'b' THEN 'builtin' WHEN 'i' THEN 'icu' ELSE 'libc' END,
    coalesce(to_json(d) ->> 'datlocale', to_json(d) ->> 'daticulocale', ''), pg_encoding_to_char(encoding)
FROM pg_database d WHERE datname = current_database()
"""
"""The query for the fields of a DatabaseLocale."""
NAMES_THE_ROLE = "':op (9|10|11|12) :type 19 '"
"""The pattern of CURRENT_USER, SESSION_USER and their synonyms in a stored expression."""
ROLE_NAME_READERS = f"""
SELECT polrelid::regclass::text AS relation, true AS is_policy FROM pg_policy p
WHERE concat(polqual, polwithcheck) ~ {NAMES_THE_ROLE} OR EXISTS (
    SELECT FROM pg_depend JOIN pg_proc f ON (refclassid, refobjid) = (f.tableoid, f.oid)
    WHERE (classid, objid) = (p.tableoid, p.oid) AND prosrc ~* '(current|session)_user|current_role')
UNION SELECT c.oid::regclass::text, false FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class
WHERE c.oid >= 16384 AND ev_type = '1' AND ev_action::text ~ {NAMES_THE_ROLE}
AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))
"""  # noqa: S608 - constants
"""The query for the views, and the tables with policies, whose rows depend on the name of the role that reads them."""


class DatabaseLocale(NamedTuple):
    """How a database sorts text. `collate` is its LC_COLLATE, which only the provider `libc` uses."""

    collate: str
    provider: str = "libc"
    icu_locale: str = ""
    encoding: str = "UTF8"

    def name_collation(self) -> tuple[str, bool]:
        """Return the nearest value of a need's `collation`, and whether that sorts exactly as this database does."""
        if self.provider == "icu":
            tag, _, keywords = self.icu_locale.replace("_", "-").partition("@")
            return f"icu:{tag}", not keywords
        if self.provider == "builtin" or re.fullmatch(r"C|C\..*|POSIX", self.collate):
            # The bytes of GB 2312 are in the order of pinyin, and those of UTF-8 are not.
            return ("zh_CN.UTF-8", False) if self.encoding == "EUC_CN" else (DEFAULT_COLLATION, True)
        if named := re.match(r"([a-z]{2,3})([_-])([A-Z]{2})\b", self.collate):
            return f"{named[1]}_{named[3]}.UTF-8", named[2] == "_" and "@" not in self.collate
        # Windows has names such as Chinese (Simplified)_China.936.
        return "zh_CN.UTF-8" if self.collate.startswith("Chinese") else "en_US.UTF-8", False

    def is_met_by(self, target: DatabaseLocale) -> bool:
        """Return whether `target` sorts as this database does or, if no collation can, by the same language."""
        (wanted, is_exact), (found, _) = self.name_collation(), target.name_collation()
        if is_exact:
            return wanted.lower() == found.lower()
        return len({re.split("[_.-]", name.removeprefix("icu:"))[0] for name in (wanted, found)}) == 1


def is_same_zone(first: str, second: str) -> bool:
    """Return whether two names, such as PRC and Asia/Shanghai, have had the same local time since 1950."""
    if first.lower() == second.lower():
        return True
    try:
        zones = [ZoneInfo(name) for name in (first, second)]
    except (ZoneInfoNotFoundError, ValueError, OSError):
        return False
    moments = (datetime(1950, 1, 1, tzinfo=UTC) + timedelta(weeks=week) for week in range(90 * 52))
    return all(len({moment.astimezone(zone).utcoffset() for zone in zones}) == 1 for moment in moments)


def is_result_setting(name: str) -> bool:
    """Return whether a setting affects an application's results, and is harmless if a superuser stores it.

    A name with a dot is the application's own, unless a server module has that prefix: some of those grant privileges.
    """
    name = name.lower()
    if not re.fullmatch(r"[a-z_]\w*(\.[a-z_]\w*)+", name, re.ASCII):
        return name in {*RESULT_SETTINGS, *CLIENT_SETTINGS, "search_path", "lc_monetary"}
    modules = {re.split("[-.]", file.name)[0] for file in PROGRAMS.with_name("lib").glob("*.so")}
    return name.partition(".")[0] not in (modules | {"govcloud", "postgis"}) - {"pg_trgm"}
