"""Runs the example CI pipelines and the pre-commit hooks on a harmless and a harmful topology change."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import parse_qs

import pytest
import yaml

from tests.repository.sources import ROOT
from tests.topology.language.test_revision import GIT_IDENTITY, git
from tests.topology.town import write_town

PIPELINES = ROOT / "docs" / "ci"
PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")
HARMLESS = "quota: &quota {vcpus: 8,", "quota: &quota {vcpus: 9,"
HARMFUL = SAFE, PORTAL
GH = """\
#!{python}
import json, os, sys
from pathlib import Path
comments = Path({comments!r})
known = json.loads(comments.read_text())
address = next(word for word in sys.argv if word.startswith("repos/"))
if "--method" not in sys.argv:
    print(*[number for number, body in known.items() if body.startswith(os.environ["MARK"])], sep="\\n")
else:
    field, _, file = sys.argv[sys.argv.index("-F") + 1].partition("=@")
    number = address.rpartition("/")[2] if "PATCH" in sys.argv else str(len(known) + 1)
    comments.write_text(json.dumps(known | {{number: Path(file).read_text()}}))
"""
"""A fake `gh` command that stores comments in a file."""


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    """Return a repository, on the branch `change`, whose topology has one warning and meets its objectives."""
    folder = tmp_path / "clouds"
    (folder / "topology").mkdir(parents=True)
    write_town(folder / "topology", (PORTAL, SAFE), ("latency_ms: 0.5", "latency_ms: 0.01"), name="mycity.yaml")
    git(folder, "init", "-q", "-b", "main")
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "first")
    git(folder, "checkout", "-q", "-b", "change")
    return folder


def commit(repository: Path, change: tuple[str, str]) -> None:
    path = repository / "topology" / "mycity.yaml"
    text = path.read_text(encoding="utf-8")
    assert change[0] in text
    path.write_text(text.replace(*change), encoding="utf-8")
    git(repository, "commit", "-q", "-a", "-m", "change")


def run(repository: Path, script: str, settings: Mapping[str, str]) -> int:
    """Run a script as a runner does, with this tree's govcloud installed, and return its exit code."""
    path = f"{repository.parent}:{Path(sys.executable).parent}:/usr/bin:/bin"
    known = {"PATH": path, "HOME": str(repository.parent), "LC_ALL": "C.UTF-8", "PYTHONPATH": str(ROOT), **settings}
    words = ["bash", "-eo", "pipefail", "-c", script]
    done = subprocess.run(words, cwd=repository, env=known, capture_output=True, text=True, check=False, timeout=120)
    print(done.stdout, done.stderr)
    return done.returncode


def github(repository: Path) -> tuple[int, list[str]]:
    """Merge the branch as GitHub does, run the workflow's steps, return the exit code and all comments."""
    workflow = yaml.safe_load((PIPELINES / "github.yaml").read_text(encoding="utf-8"))
    job = workflow["jobs"]["topology"]
    comments = repository.parent / "comments.json"
    if not comments.exists():
        comments.write_text('{"1": "an unrelated comment"}', encoding="utf-8")
    gh = repository.parent / "gh"
    gh.write_text(GH.format(python=sys.executable, comments=str(comments)), encoding="utf-8")
    gh.chmod(0o755)
    git(repository, "checkout", "-q", "--detach", "main")
    git(repository, "merge", "-q", "--no-ff", "-m", "merge", "change")
    given = {"GITHUB_REPOSITORY": "city/clouds", "GITHUB_STEP_SUMMARY": str(repository.parent / "summary.md")}
    code = 0
    for step in job["steps"]:
        told = {"NUMBER": "7"} | {k: v for k, v in (job["env"] | step.get("env", {})).items() if "${{" not in v}
        if "run" in step and (not code or "cancelled" in step.get("if", "")):
            code = run(repository, step["run"], given | told) or code
    git(repository, "checkout", "-q", "change")
    return code, list(json.loads(comments.read_text(encoding="utf-8")).values())


class Notes(BaseHTTPRequestHandler):
    """A fake GitLab API that stores the notes of a merge request."""

    kept: dict[int, str]

    def log_message(self, *_: Any) -> None:
        """Suppress the request log."""

    def do_GET(self) -> None:
        self.answer([{"id": number, "body": body} for number, body in self.kept.items()])

    def do_POST(self) -> None:
        self.keep(max(self.kept) + 1)

    def do_PUT(self) -> None:
        self.keep(int(self.path.rpartition("/")[2]))

    def keep(self, number: int) -> None:
        assert self.headers["PRIVATE-TOKEN"] == "a token"
        text = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.kept[number] = parse_qs(text)["body"][0]
        self.answer({"id": number})

    def answer(self, document: Any) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())


@pytest.fixture
def notes() -> Iterator[ThreadingHTTPServer]:
    Notes.kept = {1: "an unrelated comment"}
    with ThreadingHTTPServer(("127.0.0.1", 0), Notes) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def gitlab(repository: Path, notes: ThreadingHTTPServer) -> tuple[int, list[str]]:
    """Run the job on the branch, then its after_script, and return the exit code and all comments."""
    job = yaml.safe_load((PIPELINES / "gitlab.yaml").read_text(encoding="utf-8"))["govcloud"]
    base = subprocess.check_output(["git", "merge-base", "main", "change"], cwd=repository, text=True, timeout=30)
    given = {
        "TOPOLOGY": job["variables"]["TOPOLOGY"],
        "CI_MERGE_REQUEST_DIFF_BASE_SHA": base.strip(),
        "CI_API_V4_URL": f"http://127.0.0.1:{notes.server_port}/api/v4",
        "CI_MERGE_REQUEST_PROJECT_ID": "1",
        "CI_MERGE_REQUEST_IID": "7",
        "GITLAB_TOKEN": "a token",
    }
    code = run(repository, "\n".join(job["script"]), given)
    assert run(repository, "\n".join(job["after_script"]), given) == 0
    return code, list(Notes.kept.values())


@pytest.mark.slow
@pytest.mark.parametrize("host", ["github", "gitlab"])
def test_pipeline_passes_a_harmless_change_and_fails_a_harmful_one(
    host: str, repository: Path, notes: ThreadingHTTPServer
) -> None:
    """An existing warning does not fail the pipeline, and a second run updates the same comment."""
    commit(repository, HARMLESS)
    code, comments = github(repository) if host == "github" else gitlab(repository, notes)
    assert code == 0
    assert len(comments) == 2
    assert "✅" in comments[1]
    assert "❌" not in comments[1]

    commit(repository, HARMFUL)
    code, comments = github(repository) if host == "github" else gitlab(repository, notes)
    assert code == 1
    assert comments[0] == "an unrelated comment"
    assert len(comments) == 2
    assert comments[1].splitlines()[1].startswith("❌ **health-portal loses")
    assert "✅" not in comments[1]


@pytest.mark.slow
def test_pipeline_that_cannot_check_replaces_its_comment(repository: Path, notes: ThreadingHTTPServer) -> None:
    """Otherwise the tick of an earlier run would stay. Here govcloud itself fails before it writes a report."""
    broken = repository.parent / "govcloud"
    broken.write_text("#!/bin/sh\nexit 5\n", encoding="utf-8")
    broken.chmod(0o755)

    code, comments = gitlab(repository, notes)

    assert (code, comments[1].splitlines()[1][0]) == (5, "❌")


@pytest.mark.skipif(not (shutil.which("actionlint") and shutil.which("shellcheck")), reason="needs both linters")
def test_github_workflow_passes_actionlint_with_shellcheck() -> None:
    """The linter runs shellcheck on every script if it is on PATH."""
    subprocess.run(["actionlint", str(PIPELINES / "github.yaml")], check=True, timeout=60)


@pytest.mark.slow
def test_hooks_of_pre_commit_judge_a_commit(repository: Path) -> None:
    """The real pre-commit accepts a commit that leaves the topology unchanged and rejects a harmful one."""
    program = shutil.which("pre-commit")
    if program is None:
        pytest.skip("no pre-commit on PATH: pip install pre-commit")
    shutil.copy(ROOT / ".pre-commit-hooks.yaml", repository.parent)
    hooks = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text(encoding="utf-8"))
    given = {"language": "system", "args": ["topology/mycity.yaml"]}
    config = {"repos": [{"repo": "local", "hooks": [hook | given for hook in hooks]}]}
    (repository / ".pre-commit-config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")
    git(repository, "add", "-A")
    settings = {**os.environ, "PYTHONPATH": str(ROOT), "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}

    def committed() -> tuple[int, str]:
        words = ["git", *GIT_IDENTITY, "commit", "-a", "-m", "change"]
        done = subprocess.run(
            words, cwd=repository, env=settings, capture_output=True, text=True, check=False, timeout=120
        )
        return done.returncode, done.stdout + done.stderr

    subprocess.run([program, "install"], cwd=repository, env=settings, check=True, capture_output=True, timeout=60)
    assert committed()[0] == 0
    path = repository / "topology" / "mycity.yaml"
    path.write_text(path.read_text(encoding="utf-8").replace(*HARMFUL), encoding="utf-8")
    code, told = committed()
    assert code == 1
    assert "this topology change would violate a tier's RTO or RPO" in told
