"""Entry point for `python -m govcloud`."""

import sys

# `python -m` searches the current folder first, where a user's cli.py or topology/ would replace govcloud's own.
if not sys.flags.safe_path and __file__ != f"{sys.path[0]}/govcloud/__main__.py":
    del sys.path[0]

from cli import main

main()
