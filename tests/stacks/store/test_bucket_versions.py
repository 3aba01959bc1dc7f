"""Tests of signing S3 requests that list object versions."""

from __future__ import annotations

from datetime import UTC, datetime

from stacks.store.bucket_versions import VersionedBucket


def test_signature_matches_the_published_example() -> None:
    """The expected value is the presigned URL example from the Amazon S3 reference."""
    keys = ("AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
    asked = VersionedBucket("https://examplebucket.s3.amazonaws.com/test.txt", "us-east-1", keys)

    found = asked.presign_url({}, datetime(2013, 5, 24, tzinfo=UTC), "86400")

    assert found.endswith("=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404")
