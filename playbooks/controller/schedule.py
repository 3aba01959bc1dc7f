"""Arranges the plays that the hosts need in stages, whose tracks can run at the same time. No I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from playbooks.controller.plays import Play


@dataclass(frozen=True)
class Track:
    """Plays that one Ansible process runs in order. Each runs on those of `hosts` that it targets."""

    plays: tuple[Play, ...]
    hosts: tuple[str, ...]


Stage = tuple[Track, ...]


def schedule_plays(plays: Sequence[Play], needed: Mapping[str, Sequence[Play]]) -> list[Stage]:
    """Return the stages that give each host the plays that it needs. `plays` are all plays in the order of site.yml."""

    def build_track(chosen: Sequence[Play]) -> Track:
        hosts = (host for host, own in needed.items() if any(play in own for play in chosen))
        return Track(tuple(chosen), tuple(hosts))

    stages: list[Stage] = []
    wanted = [play for play in plays if any(play in own for own in needed.values())]
    for _, members in groupby(wanted, lambda play: play.stage):
        chosen = list(members)
        names = dict.fromkeys(play.track for play in chosen)
        tracks = tuple(build_track([play for play in chosen if play.track == name]) for name in names)
        # Two Ansible processes must not change one host at the same time.
        if sum(len(track.hosts) for track in tracks) > len(build_track(chosen).hosts):
            tracks = (build_track(chosen),)
        # Ansible needs seconds to start, so plays that cannot overlap share a process.
        if len(tracks) == 1 and stages and len(stages[-1]) == 1:
            tracks = (build_track([*stages.pop()[0].plays, *chosen]),)
        stages.append(tracks)
    return stages
