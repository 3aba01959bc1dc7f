"""Converts property values to and from protobuf's Struct. Only a run of the engine needs this, and protobuf with it."""

from collections.abc import Mapping
from typing import Any

from google.protobuf import struct_pb2

from stacks.engine.provider import Unsupported
from stacks.engine.values import SIGNATURE, UNKNOWN

_ASSET_SIGNATURES = ("c44067f5952c0a294b673a41bacd8c17", "0def7320c3a5731c473e5ecbe6d01bc7")


def from_struct(struct: struct_pb2.Struct) -> dict[str, Any]:
    """Convert a protobuf Struct to a dict. Whole numbers become int, and secrets stay marked as secret.

    Raises Unsupported for Pulumi assets and archives.
    """
    found = {key: _from_value(value) for key, value in struct.fields.items()}
    if found.get(SIGNATURE) in _ASSET_SIGNATURES:
        raise Unsupported("the embedded engine does not support assets and archives; give the content or a path")
    return found


def _from_value(value: struct_pb2.Value) -> Any:
    match value.WhichOneof("kind"):
        case "string_value":
            text = value.string_value
            return UNKNOWN if text.startswith(UNKNOWN) else text
        case "struct_value":
            return from_struct(value.struct_value)
        case "list_value":
            return [_from_value(item) for item in value.list_value.values]
        case "bool_value":
            return value.bool_value
        case "number_value":
            number = value.number_value
            return int(number) if number.is_integer() else number
    return None


def to_struct(values: Mapping[str, Any]) -> struct_pb2.Struct:
    """Convert a dict of property values, which may include secrets, to a protobuf Struct for the Pulumi SDK."""
    struct = struct_pb2.Struct()
    fields = struct.fields
    for key, value in values.items():
        _fill_value(fields[key], value)
    return struct


def _fill_value(slot: struct_pb2.Value, value: Any) -> None:
    if value is None:
        slot.null_value = struct_pb2.NULL_VALUE
    elif isinstance(value, str):
        slot.string_value = value
    elif isinstance(value, bool):
        slot.bool_value = value
    elif isinstance(value, int | float):
        slot.number_value = value
    elif isinstance(value, Mapping):
        slot.struct_value.SetInParent()
        for key, item in value.items():
            _fill_value(slot.struct_value.fields[key], item)
    else:
        slot.list_value.SetInParent()
        for item in value:
            _fill_value(slot.list_value.values.add(), item)
