"""Makes the packages `govcloud` and `lab` importable in a service without adding the repository to sys.path."""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
IMPORTABLE_PACKAGES = ("govcloud", "lab")
"""The repository's packages that OpenStack services may import.

A service may import only those of their modules that depend on nothing but the standard library.
"""


def make_packages_importable() -> None:
    """Make the packages `govcloud` and `lab` importable in this OpenStack service. Idempotent."""
    for name in IMPORTABLE_PACKAGES:
        if name not in sys.modules:
            folder = ROOT / name
            file = folder / "__init__.py" if folder.is_dir() else ROOT / f"{name}.py"
            within = [str(folder)] if folder.is_dir() else None
            spec = importlib.util.spec_from_file_location(name, file, submodule_search_locations=within)
            module = importlib.util.module_from_spec(spec)
            sys.modules[name] = module
            spec.loader.exec_module(module)
