"""The names on which an application's host and the object store agree for a replicated folder."""

BUCKET = "data"
DIRECTORY_TYPE = "application/x-directory"
"""The content type of the empty object NAME/ that stands for a directory."""
WRITER_HEADER = "X-Govcloud-Writer"
"""The request header in which a mount names its host."""
VERSION_KEY, WRITER_KEY = "Govcloud-Version", "Govcloud-Writer"
"""The object metadata that the store adds to its answers: the time of the last write, and the host that made it."""
PLACEHOLDER_KEY = "Govcloud-Placeholder"
"""The object metadata of the empty object that stands for a new file until it is closed. It gets no history."""
MAX_FILE_BYTES = 5 << 30
"""S3's limit for one upload or copy."""
