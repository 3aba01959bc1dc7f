"""Updates a stack's state to match its actual cloud objects."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

from govcloud.errors import GovcloudError
from stacks.engine.deletes import owns_cloud_object
from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.drift import observe_resource
from stacks.engine.events import Op, ResourceChange
from stacks.engine.provider import ApiRejected, ResponseLost, Unsupported
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import ResourceError, ResourceSkipped, RunRecord, make_change


class StackRefresher:
    """Reads every object of a stack, removes missing ones from the state and records drift."""

    def __init__(self, record: RunRecord, providers: ProviderRegistry) -> None:
        self._record, self._providers = record, providers

    def run(self) -> None:
        resources = [resource for resource in self._record.state.live.values() if owns_cloud_object(resource)]
        with ThreadPoolExecutor(self._record.request.parallel, "refresh") as pool:
            list(pool.map(self._try_refresh, resources))

    def _try_refresh(self, sealed: Resource) -> None:
        started = time.monotonic()
        try:
            self._record.check_cancel()
            change = self._refresh_resource(self._record.state.secrets.decrypt(sealed))
        except ResourceSkipped:
            return
        except (ResourceError, ApiRejected, ResponseLost, Unsupported) as err:
            self._record.report_failure(
                make_change(Op.READ, sealed), str(err), seconds=time.monotonic() - started, cause=err
            )
        except GovcloudError as err:
            self._record.report_failure(make_change(Op.READ, sealed), err.say("en"), cause=err)
        else:
            self._record.report_done(change, time.monotonic() - started)

    def _refresh_resource(self, resource: Resource) -> ResourceChange:
        seen, state = (
            observe_resource(self._providers.get_connection(resource["provider"]), resource),
            self._record.state,
        )
        if seen is None:
            state.record_deleted(resource)
            return make_change(Op.FORGET, resource)
        if not seen.keys:
            return make_change(Op.SAME, resource)
        state.put({**seen.resource, "modified": utc_timestamp()}, sync=False)
        return ResourceChange(Op.UPDATE, resource["urn"], resource["type"], resource["id"], seen.keys)
