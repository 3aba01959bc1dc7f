"""One clear message per site and cause, however many stacks met it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, SiteUnreachable
from govcloud.text import Text


def distinct(failed: Iterable[tuple[str, GovcloudError]]) -> Iterator[GovcloudError]:
    """Yield each failure of a site once, with the number of stacks where there are several; `failed` has sites.

    What is wrong in a file is one failure for all sites. A refusal that several stacks share names them itself.
    """
    refusals: set[int] = set()
    alike: dict[tuple[str, str], list[tuple[str, GovcloudError]]] = {}
    for site, error in failed:
        if id(error) in refusals:
            continue
        if isinstance(error, GateRefused):
            refusals.add(id(error))
        alike.setdefault((_place(site, error), error.what.en), []).append((site, error))
    for (place, _), rows in alike.items():
        yield _one(place, [site for site, _ in rows], rows[0][1])


def _place(site: str, error: GovcloudError) -> str:
    """Return where a failure is: in a file that all sites share, or at its site."""
    return error.where if isinstance(error, InputInvalid) and error.where else site


def _one(place: str, stacks: list[str], error: GovcloudError) -> GovcloudError:
    """Return what `stacks`, each told by its site, have met."""
    if len(stacks) == len(set(stacks)) or isinstance(error, SiteUnreachable):
        return error
    what = Text(f"{error.what.en} ({len(stacks)} stacks)", f"{error.what.zh}(共 {len(stacks)} 个栈)")
    return type(error)(what, where=place, fix=error.fix)
