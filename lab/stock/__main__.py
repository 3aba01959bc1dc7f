"""python -m lab.stock up | down | image | run COMMAND... | shell [COMMAND...]: manage the stock OpenStack site."""

from __future__ import annotations

import os
import sys

from govcloud.errors import GovcloudError
from lab.namespaces import NETNS
from lab.stock import guest, site
from lab.stock.machine import entering
from lab.stock.place import ENTRY, OPERATOR_NETNS, find_place


def main(action: str = "", *words: str) -> int:
    """Run an action. `run` executes a command as the site's operator, and `shell` as root in the site's container."""
    place = find_place()
    if action == "up":
        site.up(place, lambda line: print(line, file=sys.stderr))
    elif action == "down":
        site.down(place)
    elif action == "image":
        print(guest.image(place))
    elif action == "run" and words:
        os.environ |= {"OS_CLIENT_CONFIG_FILE": str(place.clouds_yaml), "OS_CLOUD": ENTRY}
        _become("nsenter", f"--net={NETNS / OPERATOR_NETNS}", "--", *words)
    elif action == "shell":
        _become(*entering(), *(words or ("bash",)))
    else:
        print(__doc__, file=sys.stderr)
        return 2
    return 0


def _become(*words: str) -> None:
    os.execvp(words[0], words)  # noqa: S606 - the user's own command, and no shell is involved


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except GovcloudError as error:
        print(error.say("en"), file=sys.stderr)
        sys.exit(error.exit_code)
