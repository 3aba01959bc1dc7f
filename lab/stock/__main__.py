"""python -m lab.stock up | down | image | run COMMAND... | shell [COMMAND...]: manage the stock OpenStack site."""

import os
import sys

from govcloud.errors import GovcloudError
from lab.namespaces import NETNS
from lab.stock import guest, site
from lab.stock.layout import CLOUD_NAME, OPERATOR_NETNS, find_stock_paths
from lab.stock.machine import build_nsenter_prefix


def main(action: str = "", *argv: str) -> int:
    """Run one action on the stock (unmodified) OpenStack test site.

    `run` executes a command as the site's operator, and `shell` as root in the site's container.
    """
    paths = find_stock_paths()
    if action == "up":
        site.start_site(paths, lambda line: print(line, file=sys.stderr))
    elif action == "down":
        site.stop_site(paths)
    elif action == "image":
        print(guest.ensure_guest_image(paths))
    elif action == "run" and argv:
        os.environ |= {"OS_CLIENT_CONFIG_FILE": str(paths.clouds_yaml), "OS_CLOUD": CLOUD_NAME}
        _exec("nsenter", f"--net={NETNS / OPERATOR_NETNS}", "--", *argv)
    elif action == "shell":
        _exec(*build_nsenter_prefix(), *(argv or ("bash",)))
    else:
        print(__doc__, file=sys.stderr)
        return 2
    return 0


def _exec(*argv: str) -> None:
    os.execvp(argv[0], argv)  # noqa: S606 - the user's own command, and no shell is involved


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except GovcloudError as error:
        print(error.say("en"), file=sys.stderr)
        sys.exit(error.exit_code)
