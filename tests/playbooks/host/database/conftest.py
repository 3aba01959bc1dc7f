"""Importing Patroni sets the umask to 077, with which other tests' servers could not read their files."""

import importlib
import os

_umask = os.umask(0o077)
importlib.import_module("patroni.file_perm")
os.umask(_umask)
