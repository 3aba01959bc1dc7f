"""The three-site model that plans act on, with observations that can be wrong or incomplete."""

from dataclasses import replace

from tests.topology.planning.sites import CITY, DR, NEW, OLD, OPERATOR, SITES, EtcdCluster, ThreeSiteState
from topology.planning.cluster_state import (
    NO_SITE,
    UNKNOWN_SITE,
    ClusterSide,
    ClusterState,
    EtcdMemberState,
    NodeRole,
    ObservedNode,
    ObservedSite,
    Tristate,
    to_tristate,
)
from topology.planning.steps import PlanContext, PlanStep, StepAction


class SimulatedCloud(ThreeSiteState):
    """The actual state of the sites, with methods to observe it and to apply plan steps."""

    # Observation
    def observe(self, observer: str) -> ClusterState:
        """Return the cluster state as seen from a site or by the operator."""
        reachable = {site: self.linked(observer, site) for site in SITES}
        observer = self.ear(observer)
        number = self.store_of(observer)
        has_quorum = self.quorum(observer) and (number == NEW or len(self.stores[number].members) > 1)
        store = self.stores[number]
        forced = self._forced()
        recorded = store.copies if has_quorum and store.lease != NO_SITE else store.copies | {store.last}
        is_vacant = has_quorum and store.lease == NO_SITE and not self.city_follows
        return ClusterState(
            sites={site: self._site(site, reachable) for site in SITES},
            nodes={site: self._node(site, reachable) for site in SITES},
            city=CITY,
            dr=DR,
            holder=store.lease if has_quorum else UNKNOWN_SITE,
            copies=recorded if has_quorum or observer not in self.wiped else None,
            quorum=to_tristate(has_quorum),
            members={site: self._member(site, store) if has_quorum else EtcdMemberState.UNKNOWN for site in SITES},
            one_store=to_tristate(self._one_store() if all(reachable.values()) else None),
            forced=forced if forced and has_quorum and reachable[forced] else NO_SITE,
            follows={
                ClusterSide.CITY: to_tristate(self.city_follows if any(reachable[s] for s in CITY) else None),
                ClusterSide.DR: to_tristate(self.dr_follows if reachable[DR] else None),
            },
            forked=to_tristate(self._forked() if self.compared else None),
            saved=to_tristate(True if self.counted or self.city_follows or self.dr_follows else None),
            lost_saved=to_tristate(self.counted or None),
            prepared=self.prepared,
            needs_partner=self.needs_partner,
            route=self.route,
            writes=to_tristate(self.wrote_last),
            outdated=frozenset(CITY) - store.copies - {store.last} if is_vacant else frozenset(),
        )

    def _one_store(self) -> bool:
        return not self.wiped and len(set(dict(self.view).values())) == 1

    def _forced(self) -> str:
        """Return the site that leads the forced etcd cluster, or NO_SITE once every member has rejoined."""
        members = self.stores[NEW].members
        if members in (frozenset(), frozenset(SITES)):
            return NO_SITE
        return next(iter(members)) if len(members) == 1 else self.stores[NEW].lease

    def _member(self, site: str, store: EtcdCluster) -> EtcdMemberState:
        if site in store.members:
            return EtcdMemberState.IN
        return EtcdMemberState.WIPED if site in self.wiped else EtcdMemberState.OLD

    def _forked(self) -> bool:
        return any(self.log(DR)[: len(self.log(site))] != self.log(site) for site in CITY)

    def _site(self, site: str, reachable: dict[str, bool]) -> ObservedSite:
        borders = [other for other in SITES if other != site and reachable[other]]
        lists = {(other, site) in self.fences for other in borders}
        fenced = next(iter(lists)) if len(lists) == 1 else None
        off = site in self.touched and (site in self.stopped or site not in self.up)
        return ObservedSite(to_tristate(reachable[site]), to_tristate(fenced), to_tristate(off))

    def _node(self, site: str, reachable: dict[str, bool]) -> ObservedNode:
        if not reachable[site] or (site in self.booted and site not in self.stopped):
            return ObservedNode(NodeRole.UNKNOWN, Tristate.UNKNOWN, Tristate.UNKNOWN)
        if not self.runs(site):
            return ObservedNode(NodeRole.STOPPED, Tristate.NO, Tristate.UNKNOWN)
        source = self._source(site)
        streams = source != NO_SITE and self.linked(site, source) and self._is_prefix(site, source)
        return ObservedNode(
            self._role(site), to_tristate(streams or source == NO_SITE), self._complete(site, reachable)
        )

    def _role(self, site: str) -> NodeRole:
        if site == DR:
            return NodeRole.PRIMARY if self.dr_leads else NodeRole.STANDBY_LEADER
        return NodeRole.PRIMARY if site in self.minds else NodeRole.STANDBY

    def _source(self, site: str) -> str:
        """Return the site that this site replicates from, or NO_SITE if it is primary or there is no primary."""
        if site == DR:
            return NO_SITE if self.dr_leads else self.primary_of_city()
        if self.city_follows:
            return DR
        return NO_SITE if site in self.minds else self.primary_of_city()

    def _is_prefix(self, site: str, source: str) -> bool:
        return self.log(source)[: len(self.log(site))] == self.log(site)

    def _complete(self, site: str, reachable: dict[str, bool]) -> Tristate:
        """Compare a site with the leader of the other cluster, as the real observer does."""
        leader = self.stores[self.store_of(self.ear(OPERATOR))].lease
        others = (DR,) if site != DR else (leader,) if self.city_follows and leader else CITY
        if not all(reachable[other] for other in others):
            return Tristate.UNKNOWN
        return to_tristate(all(set(self.log(other)) <= set(self.log(site)) for other in others))

    # Effects of plan steps
    def act(self, step: PlanStep, context: PlanContext, observer: str) -> SimulatedCloud:
        """Return the state after a step, performed as far as the observer's connectivity allows."""
        seat = observer if step.rule.action is StepAction.FENCE else self.ear(observer)
        return getattr(self, f"_{step.rule.action.name.lower()}")(step.target, context, seat)  # type: ignore[no-any-return]  # every action returns a Truth

    def _fence(self, site: str, _context: PlanContext, observer: str) -> SimulatedCloud:
        return replace(self, fences=self.fences | {(o, site) for o in SITES if o != site and self.linked(observer, o)})

    def _unfence(self, site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, fences=frozenset(f for f in self.fences if f[1] != site))

    def _prove_off(self, site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        """Stop the site's databases if its hosts are reachable; otherwise power the site off."""
        proven = replace(self, touched=self.touched | {site})
        if not self.linked(OPERATOR, site):
            return proven.without_power(site)
        stopped = replace(proven, stopped=self.stopped | {site}, minds=self.minds - {site})
        return replace(stopped, watched=frozenset()) if site == DR else stopped

    def _switch(self, to: str, _context: PlanContext, observer: str) -> SimulatedCloud:
        number = self.store_of(observer)
        store, leader = self.stores[number], self.primary_of_city()
        if not (leader and self.quorum(observer) and to in store.copies and self.linked(leader, to)):
            return self
        moved = replace(self, minds=(self.minds - {leader}) | {to}).with_log(to, self.log(leader))
        moved = moved.with_store(number, replace(store, lease=to, last=to, copies=frozenset()))
        return replace(moved.waiting_for(to, frozenset()), wrote_last=False)

    def _release_lease(self, to: str, context: PlanContext, observer: str) -> SimulatedCloud:
        """Move the lease in one transaction, which fails if the lease or the synchronous standbys have changed."""
        number = self.store_of(observer)
        store = self.stores[number]
        if not (
            self.quorum(observer) and self.runs(to) and to in store.copies and store.lease in (*context.lost, NO_SITE)
        ):
            return self
        moved = replace(self, minds=self.minds | {to}).with_store(
            number, replace(store, lease=to, last=to, copies=frozenset())
        )
        return replace(moved.waiting_for(to, frozenset()), wrote_last=False)

    def _force_promotion(self, to: str, context: PlanContext, observer: str) -> SimulatedCloud:
        if to == DR:
            return self._promote_dr(to, context, observer)
        number = self.store_of(to)
        if not (self.quorum(to) and self.runs(to) and self.stores[number].lease == NO_SITE):
            return self
        return replace(self._elected(to, number, self.stores[number]), wrote_last=False)

    def _await_lease(self, _to: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return self

    def _force_store(self, to: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        old = self.stores[self.store_of(to)]
        view = tuple((site, NEW if site == to else OLD) for site in SITES)
        return replace(self, view=view, counted=False).with_store(NEW, replace(old, members=frozenset({to})))

    def _wipe_member(self, site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, wiped=self.wiped | {site})

    def _add_member(self, site: str, _context: PlanContext, observer: str) -> SimulatedCloud:
        number = self.store_of(observer)
        if not (self.quorum(observer) and self.linked(observer, site)):
            return self
        view = tuple((s, number if s == site else n) for s, n in self.view)
        joined = replace(self, view=view, wiped=self.wiped - {site})
        store = self.stores[number]
        return joined.with_store(number, replace(store, members=store.members | {site}))

    def _start(self, site: str, context: PlanContext, _observer: str) -> SimulatedCloud:
        started = replace(self, stopped=self.stopped - {site}, touched=self.touched - {site})
        if site == context.to and site not in context.lost:  # an approved takeover, which may lose the others' writes
            started = replace(started, excused=self.excused | (self.acked - set(self.log(site))))
        return replace(started, booted=self.booted - {site})

    def _promote_dr(self, _site: str, context: PlanContext, _observer: str) -> SimulatedCloud:
        """Promote the DR site, accepting the loss of the writes that only the city has."""
        if not self.runs(DR):
            return self
        lost = self.acked - set(self.log(DR))
        promoted = replace(self, dr_leads=True, dr_follows=False, excused=self.excused | lost, compared=False)
        return replace(promoted, wrote_last=False, counted=False, needs_partner=self.needs_partner and not context.lost)

    def _serve_alone(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, needs_partner=False)

    def _compare_forks(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, compared=True)

    def _save_diverged(self, _site: str, context: PlanContext, _observer: str) -> SimulatedCloud:
        if not all(self.linked(OPERATOR, site) for site in SITES):
            return self
        primary = context.to if DR in context.lost else DR
        beyond = {row for site in SITES for row in self.log(site)} - set(self.log(primary))
        return replace(self, saved=self.saved | beyond, counted=True)

    def _prepare_move(self, to: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, prepared=to) if self.runs(to) else self

    def _rebuild_city(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        rebuilt = self
        for site in CITY:
            rebuilt = rebuilt.rewind_to_dr(site)
        return rebuilt

    def _attach_city(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        """Stop the city's primary cleanly, ship its remaining writes, and make the city follow the DR site."""
        leader = self.primary_of_city()
        after = replace(self, city_follows=True, minds=frozenset(), stopped=self.stopped - set(CITY), wrote_last=False)
        after = replace(after, touched=self.touched - set(CITY), booted=self.booted - set(CITY))
        if leader and self.linked(leader, DR) and not self.dr_leads:
            after = after.with_log(DR, self.log(leader))
        store = after.stores[after.store_of(CITY[0])]
        return after.with_store(
            after.store_of(CITY[0]), replace(store, lease=leader or CITY[0], last=leader or CITY[0], copies=frozenset())
        )

    def _move_standby_leader(self, to: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        number = self.store_of(to)
        is_possible = self.city_follows and self.quorum(to) and self.runs(to)
        return self.with_store(number, replace(self.stores[number], lease=to, last=to)) if is_possible else self

    def _demote_dr(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        after = replace(self, dr_leads=False, dr_follows=True, wrote_last=False)
        for site in CITY:
            if self.linked(site, DR) and self.runs(site):
                after = after.rewind_to_dr(site)
        return after

    def _promote_city(self, to: str, _context: PlanContext, observer: str) -> SimulatedCloud:
        number = self.store_of(to)
        if not self.quorum(to) or self.dr_leads:
            return self
        del observer
        promoted = self.with_store(number, replace(self.stores[number], lease=to, last=to, copies=frozenset()))
        return replace(promoted, city_follows=False, minds=frozenset({to}), wrote_last=False).waiting_for(
            to, frozenset()
        )

    def _force_city(self, to: str, context: PlanContext, observer: str) -> SimulatedCloud:
        """Promote the city. A DR database that runs as a primary is not asked, so only the guards stop a split-brain."""
        if not self.runs(to):
            return self
        excused = self.excused | (self.acked - set(self.log(to)))
        promoted = replace(self, dr_leads=False, excused=excused)._promote_city(to, context, observer)
        return replace(promoted, dr_leads=self.dr_leads, needs_partner=self.needs_partner and all(map(self.runs, CITY)))

    def _attach_dr(self, site: str, context: PlanContext, observer: str) -> SimulatedCloud:
        if not self.linked(OPERATOR, site):
            return self
        return replace(self, dr_leads=False, dr_follows=True)._start(site, context, observer)

    def _route(self, _site: str, context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self, route=ClusterSide.DR if context.to == DR else ClusterSide.CITY)

    def _await_copy(self, _site: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return self

    def _verify_write(self, to: str, _context: PlanContext, _observer: str) -> SimulatedCloud:
        return replace(self.write(to), prepared=NO_SITE)
