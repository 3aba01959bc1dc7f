"""The timer's result reaches the node exporter of each monitoring server."""

import subprocess
from types import SimpleNamespace

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.exporter import parse_samples
from operations.readiness import publish
from operations.readiness.checks import judge_readiness


def test_result_reaches_the_servers_that_answer(ready, tmp_path, monkeypatch):
    """One that does not answer is named in a warning."""

    def run(host, argv, seconds, stdin):
        if host == "away":
            raise NoAnswer(Text("no answer", "没有应答"))
        subprocess.run(argv, input=stdin.encode(), check=True, timeout=seconds)

    registry = SimpleNamespace(of_kind=lambda _: [SimpleNamespace(name=name) for name in ("away", "near")])
    monkeypatch.setattr(publish, "EXPORTER_FOLDER", str(tmp_path))
    ready.change_hosts(logins={})
    notes = []
    cloud = SimpleNamespace(
        cloud=ready.evidence.workspace.cloud, registry=registry, hosts=SimpleNamespace(run=run), note=notes.append
    )

    publish.publish_readiness(cloud, ready.evidence, judge_readiness(ready.evidence))

    (file,) = tmp_path.glob("readiness.*.prom")
    values = {labels.get("check", name): value for name, labels, value in parse_samples(file.read_text())}
    assert abs(values.pop(publish.TIME_METRIC) - ready.evidence.now.timestamp()) <= 1
    assert [check for check, value in values.items() if value != 1] == ["ssh"]
    assert ["away" in note.en for note in notes] == [True]
