"""The errors for a reachable state backend whose content does not match this machine's last sync."""

from collections.abc import Iterable

from govcloud.errors import GateRefused
from govcloud.text import Text


class BackendMismatch(GateRefused):
    """The state backend does not match the local state, and using it could lose or fork the state.

    An operator must decide how to resolve the mismatch.
    """


def state_missing_error(where: str) -> BackendMismatch:
    return BackendMismatch(
        Text(
            "this location of the state backend is empty, although the cloud's state was uploaded before",
            "该云的状态此前已上传，但状态后端的此位置是空的",
        ),
        code="backend-state-missing",
        where=where,
        fix=Text(
            "check the address and that the share is mounted. If the data is lost, run `govcloud state sync TOPOLOGY`"
            " to upload it again. To change backends, run `govcloud state move` with the old address still set",
            "请检查地址以及共享目录是否已挂载。若数据已丢失，请执行 `govcloud state sync 拓扑文件` 重新上传；"
            "若要更换状态后端，请保持原设置并执行 `govcloud state move`",
        ),
    )


def identity_changed_error(where: str) -> BackendMismatch:
    return BackendMismatch(
        Text(
            "this location holds a different state backend, with an unrelated history for a cloud of this name",
            "此位置是另一个状态后端，其中同名云的历史与已知历史无关",
        ),
        code="backend-identity-changed",
        where=where,
        fix=Text(
            "check the address and the mount. If this backend is the right one, run `govcloud state adopt TOPOLOGY`."
            " If it is not, move its data away and run `govcloud state sync TOPOLOGY`",
            "请检查地址与挂载。若应以该状态后端为准，请执行 `govcloud state adopt 拓扑文件`；"
            "否则请移走其中的数据，再执行 `govcloud state sync 拓扑文件`",
        ),
    )


def rolled_back_error(where: str) -> BackendMismatch:
    return BackendMismatch(
        Text(
            "the state backend has lost changes that it had at the last sync; it may have been restored from a backup",
            "状态后端丢失了上次同步时已有的改动；它可能是从备份恢复的",
        ),
        code="backend-rolled-back",
        where=where,
        fix=Text(
            "check the address and the mount. Then run `govcloud state sync TOPOLOGY` to upload the missing changes,"
            " preferably on the machine that made the last change",
            "请检查地址与挂载，然后执行 `govcloud state sync 拓扑文件` 上传缺少的改动；最好在最后做出改动的机器上执行",
        ),
    )


def diverged_error(where: str) -> BackendMismatch:
    return BackendMismatch(
        Text(
            "the histories of the state backend and this machine have diverged: each has changes that the other lacks",
            "状态后端与本机的历史已分叉：双方各有对方没有的改动",
        ),
        code="backend-diverged",
        where=where,
        fix=_MERGE,
    )


def replicas_diverged_error(replicas: Iterable[str]) -> BackendMismatch:
    return BackendMismatch(
        Text(
            "this replica has diverged from the state backend's other replicas: each side has changes the other lacks",
            "该副本与状态后端的其他副本已分叉：双方各有对方没有的改动",
        ),
        code="backend-diverged",
        where=" ".join(replicas),
        fix=_MERGE,
    )


def moved_error(where: str, new_addresses: str) -> BackendMismatch:
    return BackendMismatch(
        Text(f"the state was moved to {new_addresses}", f"状态已迁移到 {new_addresses}"),
        code="backend-moved",
        where=where,
        fix=Text(
            f'set GOVCLOUD_STORE="{new_addresses}" and run the command again',
            f'请设置 GOVCLOUD_STORE="{new_addresses}" 后重新执行命令',
        ),
    )


_MERGE = Text("run `govcloud state sync TOPOLOGY` to merge them", "请执行 `govcloud state sync 拓扑文件` 将其合并")
