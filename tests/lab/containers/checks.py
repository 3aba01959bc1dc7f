"""What must hold for every delivery, whichever database it uses."""

import secrets
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from health.probes.transaction import Presence
from tests.lab.application_city import ApplicationCity, list_ready_instances
from tests.lab.containers.city import Delivery, replace_image
from tests.lab.ransomware import restore_with_approval

FIND_SECRETS = """
import json, pathlib, subprocess
secrets = json.load(open("/etc/govcloud/application/active.json"))["secrets"].values()
places = [*pathlib.Path("/proc").glob("[0-9]*/cmdline"), *pathlib.Path("/etc/systemd/system").rglob("govcloud*.service")]
text = subprocess.run(["cat", *places], capture_output=True).stdout + subprocess.check_output(["journalctl", "-ao", "export"])
print(b"govcloud-container-" in text, sum(secret.encode() in text for secret in secrets))
"""


def list_hosts(city: ApplicationCity, name: str) -> list[str]:
    return [instance.name for instance in city.read_application(name).instances]


def read_container_ids(city: ApplicationCity, name: str) -> dict[str, str]:
    return {host: city.run_on(host, "podman", "ps", "--quiet") for host in list_hosts(city, name)}


def check_secrets(city: ApplicationCity, delivery: Delivery) -> None:
    """The application's secrets are in no argument, unit or log."""
    assert city.run_on(list_hosts(city, delivery.name)[0], "python3", "-c", FIND_SECRETS) == "True 0"


def check_site_loss(city: ApplicationCity, delivery: Delivery) -> None:
    """The lost site has the application's primary."""
    only = ("--level", "functional", "--service", delivery.database)
    entry = city.run_drill("site-network-loss", *only)["applications"][delivery.name]

    assert entry["result"] == "pass", entry
    for count in (entry["records"], entry["files"]):
        assert (count["acknowledged"] > 0, count["lost"], count["unverified"]) == (True, 0, 0), entry


def check_rollout(city: ApplicationCity, delivery: Delivery) -> None:
    """An instance is ready at all times, and the old image is deleted. Configuring the hosts again restarts nothing."""
    name = delivery.name
    application, hosts = city.read_application(name), list_hosts(city, name)
    read_version = ("podman", "exec", delivery.container, "cat", "/etc/image-version")
    version = "2" if city.run_on(hosts[0], *read_version) == "1" else "1"
    replace_image(city, delivery.key, version)
    probe, receipts = city.create_probe(application), list[Any]()
    with ThreadPoolExecutor() as pool:
        deployment = pool.submit(city.deploy)
        while not deployment.done():
            ready = list_ready_instances(application)
            assert ready
            with suppress(GovcloudError, NoAnswer):  # not acknowledged
                receipts.append(probe.write(secrets.choice(ready), secrets.token_hex(8)))
            time.sleep(10)
    print(f"{name}: updated in {deployment.result().seconds:.0f} s, with {len(receipts)} writes")

    results = [probe.read(application.instances[0], receipt) for receipt in receipts]
    assert {(result.record, result.file) for result in results} == {(Presence.PRESENT, Presence.PRESENT)}
    assert {city.run_on(host, *read_version) for host in hosts} == {version}
    assert {len(city.run_on(host, "ls", "/var/lib/govcloud/application/images").split()) for host in hosts} == {1}
    updated = read_container_ids(city, name)
    city.deploy("--refresh", *(f"--limit={host}" for host in hosts))
    assert read_container_ids(city, name) == updated


def check_restore(city: ApplicationCity, delivery: Delivery) -> None:
    """Rows and files are written, deleted and read through the application."""
    name = delivery.name
    application = city.read_application(name)
    probe, instance = city.create_probe(application), application.instances[0]
    earlier = probe.write(instance, secrets.token_hex(8))
    time.sleep(2)
    at = datetime.now(UTC).isoformat()
    later = probe.write(instance, secrets.token_hex(8))
    probe.clean_up(instance, earlier)
    assert probe.read(instance, earlier).file is Presence.MISSING

    restore_with_approval(city.run, city.path, city.scratch, "--application", name, "--at", at)

    city.wait_until_healthy()
    results = [city.create_probe(application).read(instance, receipt) for receipt in (earlier, later)]
    assert [(one.record, one.file) for one in results] == [(Presence.PRESENT,) * 2, (Presence.MISSING,) * 2]
    city.write_record(name)
