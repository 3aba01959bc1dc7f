"""The service kinds. Each module is named after its kind and describes it in `KIND`."""

from __future__ import annotations

from pkgutil import iter_modules

SERVICE_KIND_NAMES = tuple(sorted(module.name.replace("_", "-") for module in iter_modules(__path__)))
