"""What a restore does to a Redis cache, which has no backup."""

from govcloud.errors import GovcloudError
from govcloud.text import Text
from operations.restore.service import RestoreService
from playbooks.controller.connections import CALL_TIMEOUT_S
from topology.derived.applications import ResolvedNeed


def flush_cache(service: RestoreService, need: ResolvedNeed) -> None:
    """Empty a cache. Every host is asked, because any may have the primary; one that fails is only reported."""
    for host in service.deployed.registry.of_service(str(need.provider)):
        try:
            service.hosts.run(host.name, ("/usr/local/sbin/govcloud-redis", "flush", need.storage_name), CALL_TIMEOUT_S)
        except GovcloudError as error:
            service.note(Text(error.say("en"), error.say("zh")))
