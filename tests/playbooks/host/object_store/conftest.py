"""The object store that the tests of a module share. Each test uses an account of its own."""

from collections.abc import Iterator

import pytest

from tests.playbooks.host.object_store.cluster import Cluster, run_cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with run_cluster(tmp_path_factory.mktemp("store")) as running:
        yield running
