"""Lets a department's stack read the ids of a site's shared resources from the site's foundation stack."""

from collections.abc import Mapping
from typing import Any

import pulumi


def foundation_output(foundation: pulumi.StackReference, name: str) -> pulumi.Output[Any]:
    """Return an output of the site's shared foundation stack. In a preview, a missing output is treated as unknown.

    Outside a preview, a missing output raises KeyError and fails the program, as `require_output` does.
    """
    preview = pulumi.runtime.is_dry_run()

    def pick(outputs: Mapping[str, Any]) -> Any:
        return pulumi.UNKNOWN if preview and name not in outputs else outputs[name]

    return foundation.outputs.apply(pick)
