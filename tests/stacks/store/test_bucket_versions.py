"""Tests of signing S3 requests that list object versions."""

from datetime import UTC, datetime

from stacks.store.objects import presign_url
from stacks.store.s3_settings import BucketSettings, S3Credentials


def test_signature_matches_the_published_example() -> None:
    """The expected value is the presigned URL example from the Amazon S3 reference."""
    keys = S3Credentials("AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
    # The example signs an object, whose name takes the place of the bucket's in the path.
    settings = BucketSettings("test.txt", "", "https://examplebucket.s3.amazonaws.com", "us-east-1", keys)

    found = presign_url(settings, {}, datetime(2013, 5, 24, tzinfo=UTC), "86400")

    assert found.endswith("=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404")
