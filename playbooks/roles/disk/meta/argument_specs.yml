---
argument_specs:
  main:
    short_description: A host's data on its volume
    options:
      disk_volume: {type: str, required: true, description: The volume's id.}
      disk_gb: {type: int, required: true, description: "Its size in GiB: the file system grows with it."}
      disk_path: {type: path, required: true, description: The data directory and mount point.}
      disk_units: {type: list, elements: str, required: true, description: Services that must not start without the volume.}
