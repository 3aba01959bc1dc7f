"""Starts a call on a host. This text is the process's program; the call and its code are the first line of input."""

import base64
import os
import pickle
import sys
import zlib
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType


class SentModules:
    """Imports the modules that came with the call, in preference to any that are installed."""

    def __init__(self, sources: dict[str, str]) -> None:
        self._sources = sources

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        if name in self._sources:
            return ModuleSpec(name, self)  # type: ignore[arg-type]  # importlib.abc.Loader is slow to import
        is_package = any(module.startswith(f"{name}.") for module in self._sources)
        return ModuleSpec(name, None, is_package=True) if is_package else None

    def create_module(self, _: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        name = module.__name__
        # A module finds the installed programs relative to its own file.
        module.__file__ = f"/usr/local/lib/govcloud/{name.replace('.', '/')}.py"
        exec(compile(self._sources[name], name, "exec", dont_inherit=True), vars(module))  # noqa: S102 - see the class


def load_call(order: bytes) -> tuple[object, bool]:
    """Return the call in a line of `encode_call`, and whether it is supervised."""
    # Only the controller, which is root here, writes this input. What a host writes back is JSON, and is validated.
    packed, call, is_supervised = pickle.loads(base64.b64decode(order))  # noqa: S301 - as above
    sources = pickle.loads(zlib.decompress(packed))  # noqa: S301 - as above
    if not all(name in sys.modules for name in sources):  # a resident call's modules may be loaded already
        sys.meta_path.insert(0, SentModules(sources))
    return pickle.loads(call), is_supervised  # noqa: S301 - as above


if __name__ == "__main__":
    controller = os.fdopen(os.dup(0), "rb")
    call, is_supervised = load_call(controller.readline())
    import_module("playbooks.host.calls").answer(call, controller if is_supervised else None)
