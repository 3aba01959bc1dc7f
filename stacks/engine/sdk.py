"""Runs the Pulumi SDK in-process and patches its slow code paths."""

import asyncio
import contextlib
import gc
import sys
import threading
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from importlib.metadata import version
from typing import Any

from pulumi import log
from pulumi.runtime import Settings, configure, run_in_stack, set_all_config
from pulumi.runtime import resource as sdk_resource
from pulumi.runtime import settings as sdk_settings
from pulumi.runtime import stack as sdk_stack
from pulumi.runtime.proto import source_pb2

from stacks.engine.monitor import EngineService, ResourceMonitor
from stacks.engine.record import RunRecord

_PATCHED_SDK_VERSION = "3.272.0"
_GC_THRESHOLD = 100_000


async def _wait_for_rpcs(await_all_outstanding_tasks: bool = True) -> None:  # noqa: FBT001, FBT002  the SDK's signature
    """Wait for all outstanding RPCs. Replaces the SDK's version, which is quadratic in the number of tasks."""
    manager = sdk_settings._get_rpc_manager()  # noqa: SLF001  as the function replaced
    while True:
        while manager.rpcs:
            await asyncio.sleep(0)
            await manager.rpcs.pop()
        if manager.unhandled_exception is not None:
            raise manager.unhandled_exception.with_traceback(manager.exception_traceback)
        while await_all_outstanding_tasks:
            with sdk_settings.SETTINGS.lock:
                tasks = list(sdk_settings.SETTINGS.outputs)
                sdk_settings.SETTINGS.outputs.clear()
            if not tasks:
                break
            await asyncio.gather(*tasks)
        if not manager.rpcs:
            return


def _no_debug(*_: Any, **__: Any) -> None:
    """Discard SDK debug messages: building eight per resource costs about a seventh of the run time."""


def _no_stack_trace() -> source_pb2.StackTrace:
    """Return an empty trace: the engine stores no source positions, and capturing them costs a fifth of a run."""
    return source_pb2.StackTrace()


if version("pulumi") == _PATCHED_SDK_VERSION:
    sdk_stack.wait_for_rpcs = _wait_for_rpcs
    sdk_resource._get_stack_trace = _no_stack_trace  # noqa: SLF001  as above
    log.debug = _no_debug


# A stack reference creates two coroutines, for the value and for whether it is known. If one fails, the other is never
# awaited and Python would print a warning on the operator's terminal. The run reports the failure itself.
warnings.filterwarnings("ignore", r"coroutine 'Output\.(future|is_known)' was never awaited", RuntimeWarning)

_loading = threading.Lock()


def _load_lazy_modules() -> None:
    """Load the SDK's lazy modules now. Its own loader has no lock, so a thread could see one partly initialized."""
    with _loading:
        for module in list(sys.modules.values()):
            if type(module).__name__ == "_LazyModule":
                getattr(module, "any", None)


class _GcThrottle:
    """A context manager that makes garbage collection rarer during engine runs, which keep many objects alive."""

    def __init__(self) -> None:
        self._lock, self._runs, self._before = threading.Lock(), 0, gc.get_threshold()

    def __enter__(self) -> None:
        with self._lock:
            if not self._runs:
                self._before = gc.get_threshold()
                gc.set_threshold(_GC_THRESHOLD, *self._before[1:])
            self._runs += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._runs -= 1
            if not self._runs:
                gc.set_threshold(*self._before)


_gc_throttle = _GcThrottle()


def run_program(program: Callable[[], None], record: RunRecord, monitor: ResourceMonitor) -> None:
    """Run a Pulumi program in its own context, event loop and thread pool. The program's exceptions propagate."""
    _load_lazy_modules()
    with _gc_throttle:
        Context().run(_run_in_context, program, record, monitor)


def _run_in_context(program: Callable[[], None], record: RunRecord, monitor: ResourceMonitor) -> None:
    request = record.request
    set_all_config(dict(request.config), sorted(request.secret_config_keys))
    configure(
        Settings(
            project=request.project,
            stack=record.state.name,
            monitor=monitor,
            engine=EngineService(),
            parallel=request.parallel,
            dry_run=record.dry_run,
            organization=request.organization,
            root_directory=request.root_directory,
        )
    )
    with asyncio.Runner(loop_factory=_make_loop_factory(request.parallel)) as runner:
        try:
            runner.run(run_in_stack(program))
        except BaseException:
            # Skip the requests that are still queued while the threads finish.
            record.stop()
            raise
        finally:
            with contextlib.suppress(RuntimeError):
                runner.run(_drain())


async def _drain() -> None:
    await asyncio.get_running_loop().shutdown_default_executor()


def _make_loop_factory(parallel: int) -> Callable[[], asyncio.AbstractEventLoop]:
    def make() -> asyncio.AbstractEventLoop:
        loop = asyncio.new_event_loop()
        # The thread count limits concurrent operations, because each request occupies one thread until it ends.
        loop.set_default_executor(ThreadPoolExecutor(parallel, "engine"))
        # The SDK leaves tasks behind when a program fails; the failure itself is reported once, by the run.
        loop.set_exception_handler(lambda *_: None)
        return loop

    return make
