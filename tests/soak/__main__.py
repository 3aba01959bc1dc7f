"""Runs the soak test or a benchmark under load on a lab city. The last line of output is the result as JSON.

A run fails if the checker fails, or if any server has not caught up three minutes after the end. With `--topology`, use
the environment that deployed that lab. PostgreSQL's test tables are in the schema `soak` of the first application's
database, which is dropped afterwards.
"""

import argparse
import json
import signal
import sys
import time
from pathlib import Path
from typing import Any

from tests.soak import failover, mysql, scaling, soak, stability
from tests.soak.city import LabCity, open_city
from tests.soak.cluster import NotReady
from tests.soak.evidence import save_evidence
from tests.soak.jobs import HeavyJobs
from tests.soak.load import LoadOptions, run_load
from tests.soak.mysql_city import MysqlCity
from tests.soak.schedule import APPLIER_ERROR, WEIGHTS


def parse_positive(text: str) -> float:
    if float(text) <= 0:
        raise argparse.ArgumentTypeError(f"{text} is not greater than 0")
    return float(text)


def add_command(commands: Any, name: str, description: str, scale: int | None) -> argparse.ArgumentParser:
    """Add a command with the options that all have, and with those of the load if it has a default scale."""
    parser: argparse.ArgumentParser = commands.add_parser(
        name, help=description, description=description, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--topology", type=Path, help="use this running lab city instead of raising one")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the result to this file")
    parser.add_argument("--attempt-timeout", type=parse_positive, default=0.5, help="of the client, in seconds")
    if scale:
        parser.add_argument("--scale", type=int, default=scale, help="pgbench's scale; one unit is 15 MB")
        parser.add_argument("--clients", type=int, default=8, help="pgbench's clients")
        parser.add_argument("--rate", type=float, default=0.0, help="limit for transactions per second; 0 for none")
        parser.add_argument("--keep-data", action="store_true", help="leave pgbench's tables for the next run")
        parser.add_argument("--logs", type=Path, default=Path("/var/tmp/govcloud-soak"), help="for failed runs")
    return parser


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=__doc__)
    parser.set_defaults(mysql=False)
    commands = parser.add_subparsers(dest="command", required=True)
    command = add_command(commands, "failover", "Measure unattended failovers under pgbench.", 20)
    command.add_argument("-n", type=int, default=20, help="trials for each fault and mode")
    command.add_argument("--lease-n", type=int, help="trials in mode lease, if not -n")
    command.add_argument(
        "--fault", nargs="+", choices=failover.FAULTS, default=failover.DEFAULT_FAULTS, help="what fails"
    )
    command.add_argument("--mode", nargs="+", choices=failover.MODES, default=failover.MODES, help="lease: no agent")
    command.add_argument("--p95-limit", type=parse_positive, default=5.0, help="seconds allowed in mode fast")
    command = add_command(commands, "stability", "Check that packet loss, CPU and disk load cause no failover.", 20)
    command.add_argument("--minutes", type=parse_positive, default=30.0, help="duration")
    command.add_argument("--loss", type=parse_positive, default=2.0, help="percent of packets lost on every link")
    command.add_argument("--disk-rate", type=parse_positive, default=32.0, help="MiB/s written to each data volume")
    command = add_command(commands, "soak", "Inject random faults under load and check the recovery.", 70)
    command.add_argument("--mysql", action="store_true", help="test MySQL under sysbench")
    command.add_argument("--seed", type=int, nargs="+", default=[1, 2, 3, 4, 5], help="one run for each")
    command.add_argument("--faults", type=int, default=20, help="faults for each seed")
    command.add_argument("--first-round", type=int, default=1, help="skip earlier rounds, for a replay")
    command.add_argument("--kind", nargs="+", choices=WEIGHTS, default=list(WEIGHTS), metavar="KIND", help="of faults")
    command.add_argument("--recovery-timeout", type=parse_positive, default=300.0, help="seconds for each round")
    command = add_command(commands, "scaling", "Time rejoin, a new replica, backup and restore at two sizes.", None)
    command.add_argument("--mysql", action="store_true", help="time MySQL, and compare it with a single server")
    command.add_argument("--gigabytes", type=parse_positive, nargs=2, default=[1.0, 10.0], help="the two sizes")
    return parser


def run_command(city: LabCity, options: argparse.Namespace) -> dict[str, Any]:
    if options.command == "scaling":
        throughput = {"tps": mysql.compare_throughput(city)} if isinstance(city, MysqlCity) else {}
        operations = mysql.OPERATIONS if options.mysql else scaling.OPERATIONS
        return throughput | scaling.run_scaling(city, options.gigabytes, options.attempt_timeout, operations)
    load_options = LoadOptions(options.scale, options.clients, options.rate, options.attempt_timeout, options.keep_data)
    started_epoch = time.time()
    with run_load(city, load_options) as load:
        if options.command == "soak":
            kinds = [kind for kind in options.kind if options.mysql or kind != APPLIER_ERROR]
            rounds = (options.seed, options.faults, options.scale, options.first_round, kinds)
            jobs = mysql.MysqlJobs if options.mysql else HeavyJobs
            return soak.run_soak(load, soak.SoakOptions(*rounds, options.recovery_timeout, options.logs), jobs)
        if options.command == "stability":
            result = stability.run_stability(load, options.minutes, options.loss / 100, options.disk_rate)
        else:
            counts = {"fast": options.n, "lease": options.n if options.lease_n is None else options.lease_n}
            counts = {mode: counts[mode] for mode in options.mode}
            result = failover.run_benchmark(load, options.fault, counts, options.p95_limit)
        # Both benchmarks watch only the active sites, and would pass with a broken DR standby.
        try:
            result["failures"] += soak.verify_all_servers(load)
        except NotReady as error:
            result["failures"].append(f"a server did not catch up: {error}")
        if result["failures"]:
            result["logs"] = options.logs / f"{options.command}-{time.strftime('%Y%m%dT%H%M%S')}"
            save_evidence(load, result["logs"], started_epoch, result["failures"])
        return result


def main() -> int:
    options = build_parser().parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `timeout` lets the faults be healed, too
    with open_city(options.topology, kind=MysqlCity if options.mysql else LabCity) as city:
        result = {"options": vars(options), **run_command(city, options)}
    for failure in result["failures"]:
        print(f"FAILED: {failure}")
    document = json.dumps(result, default=str)
    print(document)
    if options.json:
        options.json.write_text(document + "\n")
    return 1 if result["failures"] else 0


if __name__ == "__main__":
    sys.exit(main())
