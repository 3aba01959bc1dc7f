"""Tunes how SQLAlchemy loads the relationships of Neutron's models; must be applied before the first query."""

# Saves 90 s in `make demo`.

from __future__ import annotations

import importlib
from collections.abc import Mapping
from functools import cache
from typing import Any, Literal, NamedTuple

from sqlalchemy import event, inspect
from sqlalchemy.orm import Session
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.interfaces import ONETOMANY

How = Literal["joined", "select", "noload"]


class Relation(NamedTuple):
    """A model relationship whose loading strategy is changed; with `back`, the change applies to its backref.

    `of` is the API extension that writes the relationship; without that extension it is always empty.
    """

    module: str
    model: str
    name: str
    back: bool = False
    of: str = ""


SMALL_RELATIONS = (
    Relation("db.models.tag", "Tag", "standard_attr", back=True),
    Relation("db.models.allowed_address_pair", "AllowedAddressPair", "port", back=True),
    Relation("db.extra_dhcp_opt.models", "ExtraDhcpOpt", "ports", back=True),
    Relation("plugins.ml2.models", "PortBindingLevel", "port", back=True),
    Relation("db.models.subnet_service_type", "SubnetServiceType", "subnet", back=True),
    Relation("db.models.l3", "RouterRoute", "router", back=True),
    Relation("db.models_v2", "Port", "fixed_ips"),
    Relation("db.models_v2", "Subnet", "routes"),
    Relation("db.models_v2", "Subnet", "dns_nameservers"),
    Relation("db.models_v2", "Subnet", "allocation_pools"),
    # Neutron checks for every rule it reads whether the rule belongs to a default security group.
    Relation("db.models.securitygroup", "DefaultSecurityGroup", "security_group_rule", back=True),
)
"""Neutron model relationships with one or two rows per object; they are loaded by a join, not an extra query."""
RARELY_USED = (
    Relation("db.models_v2", "Subnet", "network_standard_attr"),
    Relation("db.models.securitygroup", "DefaultSecurityGroup", "security_group"),
    Relation("db.models.securitygroup", "DefaultSecurityGroup", "security_group_rule"),
)
"""Neutron model relationships that are rarely used; they are loaded only when accessed."""
UNUSED = (
    Relation("db.qos.models", "QosNetworkPolicyBinding", "network", back=True, of="qos"),
    Relation("db.qos.models", "QosNetworkPolicyBinding", "port", back=True, of="qos"),
    Relation("db.qos.models", "QosNetworkPolicyBinding", "floatingip", back=True, of="qos"),
    Relation("db.qos.models", "QosFIPPolicyBinding", "floatingip", back=True, of="qos"),
    Relation("db.qos.models", "QosRouterGatewayIPPolicyBinding", "router", back=True, of="qos"),
    Relation("db.qos.models", "QosPortPolicyBinding", "port", back=True, of="qos"),
    Relation("db.models.dns", "PortDNS", "port", back=True, of="dns-integration"),
    Relation("db.models.dns", "FloatingIPDNS", "floatingip", back=True, of="dns-integration"),
    Relation("db.models.dns", "NetworkDNSDomain", "network", back=True, of="dns-integration"),
    Relation("db.models.dns", "SubnetDNSPublishFixedIP", "subnet", back=True, of="subnet-dns-publish-fixed-ip"),
    Relation("db.models.data_plane_status", "PortDataPlaneStatus", "port", back=True, of="data-plane-status"),
    Relation(
        *("db.models.uplink_status_propagation", "PortUplinkStatusPropagation", "port"),
        back=True,
        of="uplink-status-propagation",
    ),
    Relation(
        *("db.models.port_hardware_offload_type", "PortHardwareOffloadType", "port"),
        back=True,
        of="port-hardware-offload-type",
    ),
    Relation("db.models.port_hints", "PortHints", "port", back=True, of="port-hints"),
    Relation("db.models.port_trusted", "PortTrusted", "port", back=True, of="port-trusted-vif"),
    Relation("db.models.port_forwarding", "PortForwarding", "port", back=True, of="floating-ip-port-forwarding"),
    Relation("db.models.port_forwarding", "PortForwarding", "floating_ip", back=True, of="floating-ip-port-forwarding"),
    Relation("db.models.conntrack_helper", "ConntrackHelper", "router", back=True, of="l3-conntrack-helper"),
    Relation("db.models.ndp_proxy", "RouterNDPProxyState", "router", back=True, of="l3-ndp-proxy"),
    Relation("db.models.segment", "SegmentHostMapping", "network_segment", back=True, of="segment"),
    Relation("services.trunk.models", "Trunk", "port", back=True, of="trunk"),
    Relation("services.trunk.models", "SubPort", "port", back=True, of="trunk"),
)
"""Relationships of extensions that a lab site does not load: always empty, so never loaded."""
AGENTLESS = (
    Relation("db.models_v2", "Network", "dhcp_agents"),
    Relation("db.models.l3", "Router", "l3_agents"),
)
"""Relationships to agents: never loaded, because there are no agents."""
CHOICES: Mapping[tuple[Relation, ...], How] = {
    SMALL_RELATIONS: "joined",
    RARELY_USED: "select",
    UNUSED: "noload",
    AGENTLESS: "noload",
}


def set_loading_strategies() -> None:
    """Set how SQLAlchemy loads Neutron's relationships: join the small ones, and skip those that are always empty."""
    for relations, how in CHOICES.items():
        for relation in relations:
            _set_loading_strategy(relation, how)


def _set_loading_strategy(relation: Relation, how: How) -> None:
    found = find(relation)
    if relation.back:
        found.backref[1]["lazy"] = how
    else:
        found.lazy, found.strategy_key = how, (("lazy", how),)


def find(relation: Relation) -> Any:
    """Return the SQLAlchemy property that declares the relationship."""
    owner = getattr(importlib.import_module(f"neutron.{relation.module}"), relation.model)
    return getattr(owner, relation.name).comparator.prop


CREATED_CLASSES_KEY = "govlab_made"
"""The key in `session.info` for the model classes of which the session has created objects."""


def skip_child_queries_of_new_objects() -> None:
    """Patch Neutron not to query the child rows of a newly created object when there can be none.

    There can be none if the object's transaction created no rows of the child's model class.
    """
    event.listen(Session, "after_flush", _record_new_classes)
    event.listen(Session, "before_commit", _mark_children_empty, insert=True)  # before Neutron's hook loads the rest


def _record_new_classes(session: Any, _flushed: Any) -> None:
    session.info.setdefault(CREATED_CLASSES_KEY, set()).update(type(instance) for instance in session.new)


def _mark_children_empty(session: Any) -> None:
    if session.new:
        session.flush()
    if session.get_transaction().nested:
        return
    kinds = session.info.pop(CREATED_CLASSES_KEY, ())
    for instance in session.info.get("_load_rels", ()):
        state = inspect(instance)
        for name, kind, many in _child_relationships(state.mapper) if instance in session else ():
            if name not in state.dict and not any(issubclass(made, kind) for made in kinds):
                set_committed_value(instance, name, [] if many else None)


@cache
def _child_relationships(mapper: Any) -> tuple[tuple[str, type, bool], ...]:
    """Return (name, class, is_list) for each eagerly loaded relationship to rows with a foreign key to this model."""
    return tuple(
        (relation.key, relation.mapper.class_, bool(relation.uselist))
        for relation in mapper.relationships
        if relation.direction is ONETOMANY
        and relation.lazy in {"joined", "subquery", "selectin"}
        and all(any(key.column is ours for key in theirs.foreign_keys) for ours, theirs in relation.local_remote_pairs)
    )
