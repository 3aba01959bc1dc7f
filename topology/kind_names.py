"""The names of the service kinds. They come from the file names in `kinds/`, whose modules import the model."""

from pathlib import Path
from pkgutil import iter_modules

_KIND_MODULES = iter_modules([str(Path(__file__).with_name("kinds"))])
SERVICE_KIND_NAMES = tuple(sorted(module.name.replace("_", "-") for module in _KIND_MODULES))
MANAGED_APPLICATION = "application"
"""The kind of the services that the model derives from the departments' managed applications."""
DECLARABLE_KIND_NAMES = tuple(name for name in SERVICE_KIND_NAMES if name != MANAGED_APPLICATION)
