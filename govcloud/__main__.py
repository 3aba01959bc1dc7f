"""Entry point for `python -m govcloud`."""

from cli import main

main()
