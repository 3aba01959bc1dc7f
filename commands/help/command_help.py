"""The type of a command's help text."""

from typing import NamedTuple

from govcloud.text import Text

EXAMPLE_TOPOLOGY = "topology/quanzhou.yaml"


class CommandHelp(NamedTuple):
    """The help text of a command and its example invocations."""

    text: Text
    examples: tuple[str, ...]
