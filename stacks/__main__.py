"""The Pulumi program that `pulumi up` runs: builds the resources of one stack from the topology file."""

import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# Pulumi puts this folder first on sys.path, where its modules would shadow others of the same name.
sys.path[:] = [str(ROOT), *(entry for entry in sys.path if Path(entry or ".").resolve() != ROOT / "stacks")]

import pulumi  # noqa: E402 - the path must be set first

from govcloud.errors import GovcloudError  # noqa: E402 - as above
from govcloud.home import get_state_directory  # noqa: E402 - as above
from stacks.program import build  # noqa: E402 - as above
from stacks.reader_role import list_withheld_sites  # noqa: E402 - as above
from topology.addressing.ledger import load_address_plan  # noqa: E402 - as above
from topology.load import load_cloud  # noqa: E402 - as above


def main() -> None:
    """Build the resources of the site and department (or shared foundation) that the Pulumi stack config names."""
    config = pulumi.Config("govcloud")
    topology = ROOT / config.require("topology")
    try:
        cloud = load_cloud(topology)
        folder = topology if topology.is_dir() else topology.parent
        withheld = list_withheld_sites(cloud, get_state_directory(cloud.name, os.environ))
        build(
            cloud, load_address_plan(cloud, topology), config.require("site"), config.require("shard"), folder, withheld
        )
    except GovcloudError as error:
        raise pulumi.RunError(error.say("en")) from error


main()
