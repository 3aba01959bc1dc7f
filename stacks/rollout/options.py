"""Command-line options of a plan or a deployment."""

from dataclasses import dataclass


@dataclass(frozen=True)
class RunOptions:
    """The user's options for a plan, deploy or destroy.

    Empty `sites` or `departments` means all of them. `replace` and `delete` hold the URNs and stack names that may be
    destroyed. The stacks of `retired_sites`, which the topology no longer has, are left as they are.
    """

    sites: tuple[str, ...] = ()
    engine: str = "auto"
    refresh: bool = False
    replace: frozenset[str] = frozenset()
    delete: frozenset[str] = frozenset()
    parallel: int = 4
    yes: bool = False
    until: str = "build"
    departments: tuple[str, ...] = ()
    retired_sites: frozenset[str] = frozenset()
