"""Writes container image archives in Docker's and OCI's formats."""

import io
import json
import tarfile
from collections.abc import Mapping
from hashlib import sha256
from typing import Any


def pack_files(files: Mapping[str, bytes]) -> bytes:
    with io.BytesIO() as buffer:
        with tarfile.open(fileobj=buffer, mode="w") as tar:
            for name, content in files.items():
                member = tarfile.TarInfo(name)
                member.size, member.mode = len(content), 0o755
                tar.addfile(member, io.BytesIO(content))
        return buffer.getvalue()


def build_image_files(
    images: Mapping[str, Mapping[str, Any]], layout: str = "docker", architecture: str = "amd64", *layers: bytes
) -> dict[str, bytes]:
    """Return the files of an archive. `images` maps each name to its defaults, such as `Cmd` and `Volumes`."""
    files: dict[str, bytes] = {}
    layers = layers or (pack_files({"data": bytes(range(256)) * 100}),)

    def add(kind: str, content: Any) -> dict[str, Any]:
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        files[f"blobs/sha256/{(digest := sha256(data).hexdigest())}"] = data
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    entries, parts = [], [add("layer.v1.tar", layer) for layer in layers]
    for name, defaults in images.items():
        root = {"type": "layers", "diff_ids": [part["digest"] for part in parts]}
        config = add(
            "config.v1+json", {"os": "linux", "architecture": architecture, "config": defaults, "rootfs": root}
        )
        if layout == "docker":
            paths = [f"blobs/{one['digest'].replace(':', '/')}" for one in (config, *parts)]
            entries.append({"Config": paths[0], "RepoTags": [name], "Layers": paths[1:]})
        else:
            manifest = add("manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": parts})
            entries.append(manifest | {"annotations": {"org.opencontainers.image.ref.name": name}})
    if layout == "docker":
        return files | {"manifest.json": json.dumps(entries).encode()}
    index = json.dumps({"schemaVersion": 2, "manifests": entries}).encode()
    return files | {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}', "index.json": index}
