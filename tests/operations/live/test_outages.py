"""What counts as an outage, and what is known about its start."""

from dataclasses import replace
from datetime import timedelta

import pytest

from health.probes.application_agent import InstanceReading, InstanceState
from health.probes.application_instances import read_instance
from health.probes.exporter import WriteStall, read_host
from health.probes.patroni import read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.status.report import evaluate_health
from operations.live.outages import DATABASE, Availability, OutageTracker, list_availability
from tests.dr_drills import city
from topology.derived.protection import list_protection


def track(*rounds, reported_s=0.0):
    """Return (last served, since, down since) in seconds. Each round is (its end, whether served), and takes 1 s."""
    tracker = OutageTracker()
    for second, is_served in rounds:
        ended = city.AT + timedelta(seconds=second)
        seen = Availability(DATABASE, "db", is_served, reported_s=reported_s)
        tracker.record([seen], ended - timedelta(seconds=1), ended)
    return [
        tuple(at and (at - city.AT).total_seconds() for at in (one.served_at, one.since, one.down_since))
        for one in tracker.outages
    ]


def list_unserved(readings):
    health = evaluate_health(city.everyone(), readings, {}, list_protection(city.cloud()))
    return {one.name: one for one in list_availability(city.everyone(), readings, health) if not one.is_served}


def stall(host):
    reading = city.well().of(read_host)[host]
    watches = replace(reading.watches, stalls={"postgresql": WriteStall("volume-stalled", 90.0)})
    return city.swapped(read_host, {host: replace(reading, watches=watches)})


def test_start_lies_between_the_last_good_round_and_the_first_bad_one():
    """Without a good round it has no lower bound, and a later outage does not inherit the start of an earlier one."""
    assert track((10, True), (12, False), (30, False)) == [(9, 12, 12)]
    assert track((12, False), (30, False)) == [(None, 12, 12)]
    assert track((12, False), (30, True)) == []
    assert track((12, False), (30, True), (32, False)) == [(29, 32, 32)]


def test_time_without_an_observation_is_not_counted_as_down():
    """An unknown round restarts only the confirmed time, and a long pause of the dashboard restarts both."""
    assert track((10, True), (12, None), (20, None)) == [(9, 12, None)]
    assert track((10, True), (12, False), (14, None), (20, False)) == [(9, 12, 20)]
    assert track((10, True), (12, False), (900, False)) == [(9, 900, 900)]


def test_stalled_primary_is_down_for_as_long_as_its_host_reports():
    """A stalled standby is no outage, and rounds that missed the stall do not bound its start."""
    found = list_unserved(stall(city.PRIMARY))["citizen-db"]

    assert (found.is_served, found.reported_s) == (False, 90.0)
    assert list_unserved(stall(city.STANDBY)) == {}
    assert track((98, True), (100, False), reported_s=90.0) == [(None, 10, 10)]


def test_silent_primary_is_unknown_and_a_stopped_one_is_down():
    """Applications follow their database. A lost standby, or an application without a probe, is no outage."""
    stopped = list_unserved(city.swapped(read_patroni, {city.PRIMARY: city.SHUT}))
    silent = list_unserved(city.dark("donghai", "anxi"))

    assert list_unserved(city.well()) == list_unserved(city.dark("anxi")) == {}
    assert {one.is_served for one in stopped.values()} == {False}
    assert {one.is_served for one in silent.values()} == {None}
    assert {"citizen-db"} < stopped.keys() <= silent.keys()


def test_application_is_down_only_when_all_its_instances_fail():
    """Its database is healthy."""
    failed = dict.fromkeys(city.well().of(read_instance), InstanceReading(InstanceState.FAILED))
    down = list_unserved(city.swapped(read_instance, failed))

    assert {(one.kind.en, one.is_served) for one in down.values()} == {("application", False)}
    assert list_unserved(city.swapped(read_instance, dict([failed.popitem()]))) == {}


@pytest.mark.parametrize(
    ("primary", "silent_sites", "expected"),
    [
        (city.SILENT, (), False),
        (city.SILENT, ("donghai",), False),
        (city.SILENT, ("donghai", "anxi"), None),
        (city.patroni(city.PRIMARY), (), False),
        (city.patroni(city.PRIMARY), ("anxi",), True),
    ],
)
def test_proxies_without_a_backend_confirm_an_outage_if_enough_of_them_answer(primary, silent_sites, expected):
    """The DR site alone proves nothing, because the city may only be cut off from it."""
    readings = city.swapped(read_patroni, {city.PRIMARY: primary}, city.dark(*silent_sites))
    empty = {host: ProxyReading({}) for host, one in readings.of(read_proxy).items() if isinstance(one, ProxyReading)}

    found = list_unserved(city.swapped(read_proxy, empty, readings)).get("citizen-db")

    assert (found.is_served if found else True) is expected


def test_primary_whose_commits_wait_for_a_missing_standby_is_an_outage():
    """It runs, and the proxies route to it."""
    found = list_unserved(
        city.swapped(read_patroni, {city.PRIMARY: city.patroni(city.PRIMARY, followers=())}, city.dark("anxi"))
    )

    assert found["citizen-db"].is_served is False
