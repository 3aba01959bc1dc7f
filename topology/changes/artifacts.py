"""Finds the program artifacts whose URL and checksum do not change together, and missing new artifact files."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, Workload
from topology.changes.rules import MISMATCHED_ARTIFACT
from topology.model.applications import Artifact
from topology.review.artifacts import get_source_path

_VERSION = re.compile(r"\d+(?:\.\d+)+")


def find_mismatched_artifacts(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each artifact whose URL and checksum do not change together, or whose file is missing.

    Moving the same file to a mirror or into the repository is allowed.
    """
    for path, workload in change.head.workloads.items():
        earlier = _list_artifacts(change.base.workloads.get(path))
        for index, artifact in enumerate(_list_artifacts(workload)):
            if problem := _explain_mismatch(artifact, earlier, change.head.folder):
                yield Harm(MISMATCHED_ARTIFACT, (*path, "program", "artifacts", index), *problem)


def _list_artifacts(workload: Workload | None) -> Sequence[Artifact]:
    program = workload.application.spec.program if workload and workload.application else None
    return program.artifacts if program else ()


def _is_same_release(old: Artifact, new: Artifact) -> bool:
    """Guess from their URLs or paths whether two artifacts are the same version of a program.

    The version numbers, such as 1.2.3, in the two file names are compared. If either name has none, those in the whole
    paths are compared. If either path has none, the file names must be equal.
    """
    paths = [get_source_path(one) for one in (old, new)]
    names = [PurePosixPath(one).name for one in paths]
    for texts in (names, paths):
        was, now = (set(_VERSION.findall(one)) for one in texts)
        if was and now:
            return was <= now or now <= was
    return names[0] == names[1]


def _explain_mismatch(new: Artifact, earlier: Sequence[Artifact], folder: Path) -> tuple[Text, Text] | None:
    """Return the warning and advice for an artifact whose URL and checksum mismatch or whose file is missing.

    `govcloud bundle` would refuse such an artifact, or reuse the old version from its cache. Return None otherwise.
    """
    if any((old.url, old.file, old.sha256) == (new.url, new.file, new.sha256) for old in earlier):
        return None
    if new.file:
        missing = Text(f"the file {new.file} does not exist", f"文件 {new.file} 不存在")
        advice = Text("commit the file, or correct its path", "请提交该文件，或更正路径")
        return None if (folder / new.file).exists() else (missing, advice)  # rule T881 verifies its checksum
    advice = Text("change `url` and `sha256` together", "请同时修改 `url` 与 `sha256`")
    same_content = [old for old in earlier if old.sha256 == new.sha256]
    if same_content and not any(_is_same_release(old, new) for old in same_content):
        return Text(
            f"the artifact {new.to} has a new URL but its old checksum, so the old version stays or the download fails",
            f"制品 {new.to} 的 URL 已改变而校验和未变：要么仍安装旧版本，要么下载失败",
        ), advice
    if any(old.url == new.url for old in earlier):
        return Text(
            f"the artifact {new.to} has a new checksum but its old URL, "
            "so the checksum is wrong or the file was replaced",
            f"制品 {new.to} 的校验和已改变而 URL 未变：要么校验和有误，要么文件已被替换",
        ), advice
    return None
