"""Makes a site's OpenStack API appear unreachable during a drill, as it would be if the site had really failed."""

from __future__ import annotations

from collections.abc import Callable

from dr_drills.failover.hosts.interfaces import PowerControl
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.fleet import Fleet


class MaskedPowerControl:
    """Power control that fails for a site whose OpenStack API would be unreachable if the drill's fault were real."""

    def __init__(self, power: PowerControl, fleet: Fleet, is_api_unreachable: Callable[[str], bool]) -> None:
        self._power, self._is_api_unreachable = power, is_api_unreachable
        self._sites = {host.name: host.site for host in fleet.hosts}

    def off(self, host: str) -> bool:
        return self._require_api(host).off(host)

    def shut_off(self, host: str) -> bool:
        return self._require_api(host).shut_off(host)

    def start(self, host: str) -> None:
        self._require_api(host).start(host)

    def _require_api(self, host: str) -> PowerControl:
        if self._is_api_unreachable(site := self._sites[host]):
            raise NoAnswer(
                Text(
                    f"the OpenStack API of {site} is treated as unreachable, because this drill simulates its failure",
                    f"本次演练模拟 {site} 失效，其 OpenStack API 视为不可达",
                ),
                code="site-api-masked",
            )
        return self._power
