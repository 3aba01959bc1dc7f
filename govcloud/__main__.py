"""Entry point of the `govcloud` script and of `python -m govcloud`."""

import os
import sys

# Python searches the current folder and PYTHONPATH before the standard library and the installed packages. A user's
# cli.py or topology/ would then replace govcloud's own, so those folders go last, unless govcloud itself is in one.
_early_folders = set(sys.path[: sys.path.index(os.__file__.removesuffix("/os.py"))])
_early_folders.discard(__file__.removesuffix("/govcloud/__main__.py"))
sys.path.sort(key=lambda folder: folder in _early_folders)

from cli import main  # noqa: E402 - it must be found with the corrected search path

if __name__ == "__main__":
    main()
