"""The service kinds. Each module is named after its kind and describes it in `KIND`."""

from __future__ import annotations

from pkgutil import iter_modules

SERVICE_KIND_NAMES = tuple(sorted(module.name.replace("_", "-") for module in iter_modules(__path__)))
MANAGED_APPLICATION = "application"
"""The kind of the services that the model derives from the departments' managed applications."""
DECLARABLE_KIND_NAMES = tuple(name for name in SERVICE_KIND_NAMES if name != MANAGED_APPLICATION)
