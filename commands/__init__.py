"""Implementation of the command line: help texts, shared options, output, and the mapping of errors to exit codes."""
