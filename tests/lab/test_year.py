"""A simulated year in two hours: certificates age, and each month has one event and three drills."""

import signal
import subprocess
import time
from collections.abc import Iterator
from dataclasses import replace

import pytest

from govcloud.parallel import NoAnswer
from health.probes import etcd
from health.probes.database import DatabaseLogin, query_row
from health.probes.http_client import ProbeClient
from inventories.certificates import RENEW_DAYS
from tests.lab import test_restore
from tests.lab.serve.deployed_city import DeployedCity, deployed
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.serve.year import SECONDS, YEAR, YearCity
from tests.lab.single_site import LAB
from tests.lab.test_restore import until

pytestmark = [*LAB, pytest.mark.city, pytest.mark.year, pytest.mark.timeout(10800)]

PORTS = {
    "postgresql": (8008, 8432),
    "etcd": (2379, 2380),
    "app": (443,),
    "repository": (443,),
    "object-store": (8080, 8432),
}


def shrink_object_store(city: DeployedCity) -> None:
    """The replication between three servers occupies two cores for half a minute after a site was cut off."""
    with city.edit() as data:
        del data["services"]["files"]["placement"]["south"]
        data["services"]["files"]["tier"] = "two-sites"


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[YearCity]:
    with deployed(YearCity(tmp_path_factory.mktemp("year"), YEAR), shrink_object_store) as made:
        yield made


def patch_that_does_not_start(city: YearCity) -> None:
    """The first host goes back to its old packages, and no other is touched."""
    updates = {one["source"]: one for one in city.run("bundle", "--refresh", "--json").document["updates"]}
    print(
        f"  {len(updates)} sources, {len({a for one in updates.values() for a in one['advisories'] or ()})} advisories"
    )
    assert updates["postgresql-15"]["advisories"]
    assert "postgresql-15" in city.status()["things"]["upkeep"]["upkeep"]["facts"]["records-north-1"]["behind"]
    assert {"patch", "reboot"} & {row["rule"] for row in city.run("plan", "--json").document["hosts"]}
    (standby,) = set(test_restore.CITY) - {city.primary()}
    unit, old = "/run/systemd/system/patroni.service.d", updates["postgresql-15"]["old"]
    only_old = f"[Service]\\nExecStartPre=/bin/sh -c 'dpkg-query -W postgresql-15 | grep -qF {old}'\\n"
    city.on(standby, f'mkdir -p {unit}; printf "{only_old}" >{unit}/bad.conf; systemctl daemon-reload')
    with city.used("a patch that does not start"):
        ended = city.deploy(expect=5)["patch"]
    assert (ended["done"], ended["errors"][0]["where"]) == ({}, standby)
    assert ended["errors"][0]["code"] == "host-patch-failed"
    assert "was rolled back:" in ended["errors"][0]["what"]
    city.well()
    city.on(standby, f"rm -r {unit}; systemctl daemon-reload")


def patches(city: YearCity) -> None:
    """A minor version of PostgreSQL and the base system; one host also asks for a reboot."""
    before = city.sql("records-north-1", "SHOW server_version_num")
    city.on("records-north-1", "touch /run/reboot-required")
    with city.used("patches"):
        done = city.deploy()["patch"]["done"]
    assert done["records-north-1"]["reboot"]
    assert all(city.sql(host, "SHOW server_version_num") > before for host in (*test_restore.CITY, test_restore.DR))
    facts = city.status()["things"]["upkeep"]["upkeep"]["facts"].values()
    assert not [one for one in facts if one["behind"] or one["patch_unfinished"]]


def stolen_secrets(city: YearCity) -> None:
    """Everything is renewed, with a kill -9 on the way; certificate, password and key from before are refused."""
    old, folders = replace(city).credentials, [city.folder / f"{age}-{time.time_ns()}" for age in ("old", "new")]
    city.run("inventory", "--output", folders[0])
    with city.used("secrets, first stage"):
        assert city.run("secrets renew", "all", "--step", "--yes", "--json").document["stage"] == "announce"
    with city.used("secrets, other stages"):
        started = city.govcloud.start("secrets", "renew", city.path, "--yes")
        started.wait_for_stderr("Patroni:")
        started.signal(signal.SIGKILL)
        started.wait()
        assert city.run("secrets renew", "--yes", "--json").document["stage"] is None
    now = replace(city)
    stolen, member = (
        replace(old, ca_certificate=now.credentials.ca_certificate),
        now.fleet.etcd_clusters()["quorum"][0].address,
    )
    login = DatabaseLogin(now.fleet.patroni_clusters()["records"][0].address, "permits", "permits")
    for use in (
        lambda keys: etcd.read_etcd(ProbeClient(keys, 3), member),
        lambda keys: query_row(login, keys, "SELECT 1", (), 3),
    ):
        use(now.credentials)
        with pytest.raises(NoAnswer):
            use(stolen)
    city.run("inventory", "--output", folders[1])
    tries = (subprocess.run([one / "on", "north", "etcd", "true"], timeout=60, check=False) for one in folders)
    assert [one.returncode for one in tries] == [1, 0]


def missed_renewal(city: YearCity) -> None:
    """A certificate near its end is told; afterwards each service shows the new one."""
    tls = "cd /etc/govcloud/tls"
    city.on("packages-away-1", f"{tls}; openssl req -x509 -key host.key -subj /CN=old -days 20 -out host.crt")
    until("S73", lambda: "S73" in city.told())
    until("CertificateExpiring", lambda: city.fires("CertificateExpiring"))
    city.run("secrets renew", "certificates", "--yes")
    for kind, ports in PORTS.items():
        place = city.fleet.of_kind(kind)[0]
        show = "timeout 5 openssl s_client -cert host.crt -key host.key -connect {}:{} </dev/null 2>&- | openssl x509"
        for port in (*ports, *(["5432 -starttls postgres"] if kind == "postgresql" else ())):
            city.on(place.name, f"{tls}; {show.format(place.address, port)} | cmp - host.crt")


def new_flavor_and_volume(city: YearCity) -> None:
    with city.edit() as data:
        data["services"]["records"]["flavor"] = {"vcpus": 1, "ram_gb": 2, "disk_gb": 10}
    with city.used("a new flavor"):
        city.deploy()
    with city.edit() as data:
        data["services"]["records"]["volume_gb"] = 30
    with city.used("a grown volume"):
        city.deploy()
    assert city.on(test_restore.DR, "df -BG --output=size /var/lib/postgresql").split()[-1] == "30G"


def site_lost_in_a_rolling_change(city: YearCity) -> None:
    """No further member of etcd goes down; the next deployment finishes it."""
    for site in city.cloud.sites:
        city.on(f"quorum-{site}-1", "touch /run/reboot-required; govcloud-patch report")
    with city.used("a site lost in a rolling change", 60):
        started = city.govcloud.start("deploy", city.path, "--yes", "--json")
        first = started.wait_for_stderr("host 1/3").split()[-1].split("-")[1]
        city.run("lab cut", "--site", "north" if first == "away" else "away")
        try:
            ended = started.wait(SECONDS)
        finally:
            city.run("lab heal")
        assert (ended.code, len(ended.document["patch"]["waiting"])) == (5, 3), ended.text
        city.well()
        assert len(city.deploy()["patch"]["done"]) == 3


def new_image(city: YearCity) -> None:
    """For the hosts with data; the other kinds get a new image in test_release.py."""
    recipe = (city.folder / "images/debian-12.yaml").read_text(encoding="utf-8")
    (city.folder / "images/newer.yaml").write_text(recipe.replace("  - file\n", ""), encoding="utf-8")
    with city.edit() as data:
        data["images"]["newer"] = {"file": "images/newer.yaml"}
        data["services"]["records"]["image"] = data["services"]["files"]["image"] = "newer"
    city.run("bundle", "--refresh")
    city.on(test_restore.DR, "touch /root/before")
    with city.used("a new image"):
        city.deploy("--reimage")
    city.on(test_restore.DR, "test ! -e /root/before")
    assert not city.deploy("--reimage")["reimage"]["done"]
    city.run("drift")
    city.run("restore", "--rehearse")


def full_etcd_and_weak_commits(city: YearCity) -> None:
    now, primary = replace(city), city.primary()
    member = now.fleet.etcd_clusters()["quorum"][0].address
    alarm = {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": etcd.read_etcd(now.web, member).member}
    etcd.call_etcd(now.web, member, "maintenance/alarm", alarm)
    city.sql(primary, "ALTER ROLE permits SET synchronous_commit = local")
    assert {"S08", "S14"} <= city.told()
    until("both alerts", lambda: city.fires("EtcdAlarm") and city.fires("SynchronousCommitWeakened"))
    failed = {row["rule"] for row in city.deploy(expect=1)["verify"]["rows"] if row["verdict"] != "pass"}
    city.sql(primary, "ALTER ROLE permits RESET synchronous_commit")
    assert failed == {"V01"}
    assert "S14" not in city.told()


def daily_backups_and_no_time_source(city: YearCity) -> None:
    """The declared server is a host of the city that serves no time. With -x chrony leaves the machine's clock alone."""
    with city.edit() as data:
        data["sites"]["away"]["time_servers"] = [city.fleet.of_kind("app")[0].address]
        data["tiers"]["critical"]["full_backup"] = "daily"
    calendar = "systemctl show --value -p TimersCalendar govcloud-backup-full@records.timer"
    assert "OnCalendar=Sun" in city.on("files-away-1", calendar)
    city.deploy()
    assert "OnCalendar=*-*-* 01:30" in city.on("files-away-1", calendar)
    city.on("packages-away-1", "systemd-run --unit=clock chronyd -n -x -f /etc/chrony/conf.d/govcloud.conf")
    until("S74", lambda: "S74" in city.told())
    until("NoTimeSource", lambda: city.fires("NoTimeSource"))
    city.on("packages-away-1", "systemctl stop clock")


def outrun_slots(city: YearCity, primary: str) -> None:
    """Stand in for days of writes: more WAL than the primary keeps for those who are away."""
    city.on(primary, "systemctl stop govcloud-catchup.timer")
    test_restore.sql(city, primary, "ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
    test_restore.sql(city, primary, *["SELECT txid_current()", "SELECT pg_switch_wal()"] * 45)
    until("queued", lambda: not city.on(primary, "find /var/lib/postgresql -name '*.ready'; :"))
    test_restore.sql(city, primary, "CHECKPOINT", "CHECKPOINT")
    city.on(primary, "systemctl start govcloud-catchup.timer")


def interrupted_rewind(city: YearCity) -> None:
    """A crashed primary is killed again once pg_rewind has emptied its first files; it is copied anew by itself."""
    host, since, kill = city.primary(), f"--since=@{time.time():.0f}", "systemctl kill -s KILL patroni"
    intact = "test -s /var/lib/postgresql/*/main/postgresql.base.conf"
    psql = "runuser -u postgres -- psql -qAtXc"
    diverge = f"kill -STOP $({psql} 'SELECT pid FROM pg_stat_replication'); {psql} CHECKPOINT"
    with city.used("an interrupted rewind", 60):
        city.on(host, f"{diverge}; {kill}; timeout 60 sh -c 'while {intact}; do sleep 0.01; done' && {kill}")
        city.well()
    assert "pg_rewind was interrupted" in city.on(host, f"{intact} && journalctl -u govcloud-catchup {since}")


def site_dark_for_long(city: YearCity) -> None:
    """The DR site, which is also a place for backups, comes back with nobody's help."""
    primary, since = city.primary(), f"--since=@{time.time():.0f}"
    city.run("lab cut", "--site", "away")
    try:
        outrun_slots(city, primary)
        until("S61", lambda: "S61" in city.told())
    finally:
        city.run("lab heal")
    until("the site is back", lambda: city.status()["ok"])
    assert "from the archive" in city.on(test_restore.DR, f"journalctl -u govcloud-catchup {since}")
    assert len(city.run("restore", "--rehearse", "--json").document["copies"]) >= 2


def dr_site_leads_for_long(city: YearCity) -> None:
    """It has backups of its own while the city is off, and fails back although the city's WAL is long gone."""
    duty = OnCallOperator(city.govcloud, city.path, {"second": city.folder / "second"})
    city.run("lab power off", "--site=north", "--site=south")
    duty.recover(1, "north", "south")
    outrun_slots(city, test_restore.DR)
    until("restorable", lambda: not city.run("restore", "--rehearse", "--from", "away", expect=None).code)
    city.run("lab power on", "--site=north", "--site=south")
    city.run("lab up")
    duty.recover(0, signed=True)
    assert city.primary() in test_restore.CITY


MONTHS = (
    site_lost_in_a_rolling_change,
    dr_site_leads_for_long,
    interrupted_rewind,
    patch_that_does_not_start,
    patches,
    stolen_secrets,
    missed_renewal,
    new_flavor_and_volume,
    site_dark_for_long,
    full_etcd_and_weak_commits,
    new_image,
    daily_backups_and_no_time_source,
)
DRILLS = (
    ("site-network-loss-fast", "switchover-and-back", "clock-step"),
    ("primary-crash", "frozen-primary", "one-line-cut"),
)
"""`dr-isolated` runs in test_drills.py: here, the comparison of a year's objects afterwards starves the test clients."""


def end_of_month(city: YearCity, month: int) -> None:
    if month % 2:
        aged = city.age_certificates(61)
        with city.used(f"the timer's renewal, {sum(days < RENEW_DAYS for days in aged)} certificates due"):
            city.run_timer()
        hosts = city.status()["things"]["upkeep"]["upkeep"]["facts"].values()
        left = [min(one["certificate_days"].values()) for one in hosts]
        print(f"  days left: {min(aged)} to {max(aged)} before, {min(left)} to {max(left)} on the hosts")
        assert min(left) >= RENEW_DAYS - 1
    else:
        assert city.run_timer()["verify"] is None, "nothing was due"
    for scenario in DRILLS[month % 2]:
        city.drill(scenario)


def test_city_loses_no_row_in_a_year(city: YearCity, subtests: pytest.Subtests) -> None:
    """Each event checks how it is reported and what clients experienced."""
    for month, event in enumerate(MONTHS):
        print(f"month {month + 1}: {event.__name__}")
        city.well()
        with subtests.test(event.__name__):  # a failure must not cost the rest of a two-hour run
            event(city)
        with subtests.test(f"end of month {month + 1}"):
            end_of_month(city, month)


def test_hosts_have_only_the_access_they_need(city: YearCity) -> None:
    """An application cannot reach etcd, and a repository cannot serve packages of its own."""
    tls, member = "cd /etc/govcloud/tls", city.fleet.etcd_clusters()["quorum"][0].address
    ask = f"{tls}; curl -so /dev/null -m 5 --cert host.crt --key host.key https://{member}:2379/version; echo $?"
    assert (city.on("records-north-1", ask), city.on("permits-north-1", ask)) == ("0", "7")
    fetch, deb = "cd /tmp; apt-get -qq download less >&2; echo $?; rm -f less_*", "$(echo /srv/*/bundle/debs/less_*)"
    assert city.on("permits-north-1", fetch) == "0"
    city.on(
        "packages-away-1", f"for f in {deb}; do cp $f $f.good; printf X | dd of=$f bs=1 seek=999 conv=notrunc; done"
    )
    assert city.on("permits-north-1", fetch) == "100"
    city.on("packages-away-1", "for f in /srv/*/bundle/debs/*.good; do mv $f ${f%.good}; done")
