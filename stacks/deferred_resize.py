"""Defers the resize of servers, so that a rolling restart can apply it to one server at a time."""

from __future__ import annotations

from collections.abc import Collection

import pulumi

_INSTANCE = "openstack:compute/instance:Instance"


def defer_resize(servers: Collection[str]) -> pulumi.ResourceTransformation:
    """Return a Pulumi transformation that ignores flavor changes of the named servers, so they are not resized yet.

    The transformation works with both the embedded engine and the Pulumi CLI.
    """

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if args.type_ != _INSTANCE or args.name not in servers:
            return None
        keep_flavor = pulumi.ResourceOptions(ignore_changes=["flavor_id"])
        return pulumi.ResourceTransformationResult(args.props, pulumi.ResourceOptions.merge(args.opts, keep_flavor))

    return transform
