"""The on-disk state of one stack: a snapshot (checkpoint) in Pulumi's format and a journal of later changes."""

import hashlib
import json
import os
import threading
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.files import sync_folder
from govcloud.text import Text
from stacks.engine import deployment
from stacks.engine.deployment import OperationIntent, Resource
from stacks.engine.journal import JournalRecord, StackJournal, read_journal, state_files, state_write_error
from stacks.engine.secrets import SecretsCipher
from stacks.engine.urns import STACK_TYPE, provider_urn


class StackState:
    """The state of one stack. Secrets stay encrypted in memory, as on disk; `secrets.decrypt` decrypts them.

    `live` is keyed by URN, `pending_deletes` (replaced but not yet deleted) by URN and ID, and `intents` (unfinished
    operations) by number. Thread-safe, but the caller must lock against other processes.
    """

    def __init__(self, folder: Path, name: str, secrets: SecretsCipher) -> None:
        self.name, self.secrets = name, secrets
        self.live: dict[str, Resource] = {}
        self.pending_deletes: dict[tuple[str, str], Resource] = {}
        self.intents: dict[int, OperationIntent] = {}
        self._checkpoint, self._journal_path = state_files(folder, name)
        self._base = ""
        self._next = 1
        self._lock = threading.RLock()
        self._dirty = False
        self._journal = StackJournal(self._journal_path, 0)

    @classmethod
    def open(cls, folder: Path, name: str, secrets: SecretsCipher) -> StackState:
        """Load a stack's state from disk, without writing or decrypting anything. A new stack's state is empty.

        Raises InputInvalid if the checkpoint or the journal cannot be read; neither is modified.
        """
        if not name or "/" in name or name.startswith("."):
            raise ValueError(f"not a stack name: {name!r}")
        state = cls(folder, name, secrets)
        state._load_checkpoint()
        state._load_journal()
        return state

    def _load_checkpoint(self) -> None:
        try:
            raw = self._checkpoint.read_bytes()
        except FileNotFoundError:
            return
        try:
            data = json.loads(raw)
        except ValueError as err:
            raise InputInvalid(
                Text(f"the state file is corrupt: {err}", f"状态文件已损坏：{err}"),
                code="stack-checkpoint-corrupt",
                where=str(self._checkpoint),
                fix=Text(
                    "restore the state file from the replica at another site; the file was not modified",
                    "请用其他中心的副本恢复；该文件未被改动",
                ),
            ) from err
        self._base = hashlib.sha256(raw).hexdigest()
        self._load_content(deployment.parse_deployment(data, str(self._checkpoint)))

    def _load_content(self, content: deployment.DeploymentContent) -> None:
        self.live, self.pending_deletes = content.live, content.pending_deletes
        self.intents = dict(enumerate(content.intents, 1))
        self._next = len(self.intents) + 1
        if content.salt:
            self.secrets = self.secrets.with_salt(content.salt)

    def _load_journal(self) -> None:
        records, valid_bytes = read_journal(self._journal_path)
        self._journal = StackJournal(self._journal_path, valid_bytes)
        if not records:
            return
        head, last = records[0], records[-1]
        if head["base"] != self._base:
            if last["k"] == "into" and last["sha"] == self._base:
                # The process was killed after renaming the new checkpoint and before emptying the journal.
                self._journal = StackJournal(self._journal_path, 0)
                return
            raise self._journal_mismatch_error()
        self.secrets = self.secrets.with_salt(head["salt"])
        for record in records[1:]:
            self._apply(record)

    def _journal_mismatch_error(self) -> InputInvalid:
        journal, checkpoint = self._journal_path.name, self._checkpoint.name
        return InputInvalid(
            Text(
                f"the state journal {journal} does not belong to the state file {checkpoint}",
                f"状态日志 {journal} 与状态文件 {checkpoint} 不匹配",
            ),
            code="stack-journal-mismatch",
            where=str(self._journal_path),
            fix=Text(
                "one of the files was replaced: restore both from the same backup, or move the journal away and deploy"
                " with --refresh",
                "其中一个文件被替换过：请从同一份备份恢复两者，或移走日志后用 --refresh 部署",
            ),
        )

    def record_intent(self, op: str, resource: Resource) -> int:
        """Record in the on-disk journal that an operation is about to start, and return the number of that record.

        If this raises OutsideFailed, the caller must not run the operation.
        """
        with self._lock:
            number, self._next = self._next, self._next + 1
        record = {"k": "intent", "n": number, "op": op, "at": time.time(), "res": self.secrets.encrypt(resource)}
        self._write(record, sync=True)
        with self._lock:
            self._apply(record)
        return number

    def put(self, resource: Resource, intent: int = 0, *, sync: bool = True) -> None:
        """Store a resource in the state, and mark the journaled operation number `intent` as finished.

        If the resource had an object with another ID before, that object is queued for deletion.
        """
        self._record({"k": "put", "n": intent, "res": self.secrets.encrypt(resource)}, sync=sync)

    def record_deleted(self, resource: Resource, intent: int = 0, *, pending: bool = False) -> None:
        """Record in the state that an object was deleted. With `pending`, its URN is kept for a replacement object."""
        record = {"k": "gone", "n": intent, "urn": resource["urn"], "id": resource.get("id", ""), "pending": pending}
        self._record(record, sync=pending)

    def drop_intent(self, intent: int) -> None:
        """Record in the journal that the started operation number `intent` ended without changing anything."""
        self._record({"k": "drop", "n": intent}, sync=False)

    def rename(self, old: str, new: str) -> None:
        """Record a resource's new URN and update all references to it."""
        self._record({"k": "rename", "old": old, "new": new}, sync=False)

    def _record(self, record: JournalRecord, *, sync: bool) -> None:
        # Apply the result in memory first: if the disk is full now, the checkpoint may still succeed later.
        with self._lock:
            self._apply(record)
        self._write(record, sync=sync)

    def _write(self, record: JournalRecord, *, sync: bool) -> None:
        with self._lock:
            if not self._journal.size:
                self._journal.append({"k": "begin", "base": self._base, "salt": self.secrets.salt}, sync=False)
            self._dirty = True
        self._journal.append(record, sync=sync)

    def _apply(self, record: JournalRecord) -> None:
        match record["k"]:
            case "intent":
                self._next = max(self._next, record["n"] + 1)
                self.intents[record["n"]] = OperationIntent(record["op"], record["res"], record["at"])
                return
            case "put":
                self._apply_put(record["res"])
            case "gone":
                self._apply_gone(record)
            case "rename":
                self._apply_rename(record["old"], record["new"])
        self.intents.pop(record.get("n", 0), None)

    def _apply_put(self, resource: Resource) -> None:
        old = self.live.get(resource["urn"])
        kept = old and not old.get("external") and not old.get("pendingReplacement")
        if old and kept and old.get("id", "") != resource.get("id", ""):
            self.pending_deletes[old["urn"], old.get("id", "")] = {**old, "delete": True}
        self.live[resource["urn"]] = resource

    def _apply_gone(self, record: JournalRecord) -> None:
        urn, id_ = record["urn"], record["id"]
        if self.pending_deletes.pop((urn, id_), None):
            return
        old = self.live.get(urn)
        if old is None or old.get("id", "") != id_:
            return
        if record["pending"]:
            self.live[urn] = {**old, "pendingReplacement": True}
        else:
            del self.live[urn]

    def _apply_rename(self, old: str, new: str) -> None:
        if old in self.live:
            self.live = {new if urn == old else urn: _replace_urn(res, old, new) for urn, res in self.live.items()}
            self.pending_deletes = {
                (new if urn == old else urn, id_): _replace_urn(r, old, new)
                for (urn, id_), r in self.pending_deletes.items()
            }
            self.intents = {
                n: OperationIntent(i.op, _replace_urn(i.resource, old, new), i.at) for n, i in self.intents.items()
            }

    def outputs(self) -> dict[str, Any]:
        """Return the stack's outputs, with secrets decrypted but still marked (see `reveal_secrets`)."""
        for resource in self.live.values():
            if resource["type"] == STACK_TYPE:
                opened: dict[str, Any] = self.secrets.decrypt(resource.get("outputs") or {})
                return opened
        return {}

    def export_deployment(self) -> dict[str, Any]:
        """Return the state as a version 3 Pulumi deployment, with encrypted secrets and pending operations."""
        with self._lock:
            return deployment.build_deployment(
                self.live, self.pending_deletes.values(), self.intents.values(), self.secrets.salt
            )

    def import_deployment(self, data: Mapping[str, Any], where: str = "deployment") -> None:
        """Replace the whole state with one in Pulumi's export format.

        Raises InputInvalid, without changing anything, if `data` is not usable.
        """
        content = deployment.parse_deployment(data, where)
        if deployment.has_secret_as(data, "plaintext") and not deployment.has_secret_as(data, "ciphertext"):
            # The salt may belong to another passphrase, which an export with --show-secrets does not need.
            content = replace(content, salt="")
        secrets = self.secrets.with_salt(content.salt) if content.salt else self.secrets
        for resource in (*content.live.values(), *content.pending_deletes.values()):
            secrets.decrypt(resource)
        with self._lock:
            self._load_content(content)
            self.secrets = secrets
            self.live = {urn: _encrypt_plaintext(secrets, resource) for urn, resource in self.live.items()}
            self.pending_deletes = {
                key: _encrypt_plaintext(secrets, resource) for key, resource in self.pending_deletes.items()
            }
            self.intents = {
                number: replace(intent, resource=_encrypt_plaintext(secrets, intent.resource))
                for number, intent in self.intents.items()
            }
            self._dirty = True
            self.compact()

    def compact(self) -> None:
        """Merge the journal into a new state snapshot (checkpoint), then empty the journal.

        A crash at any point leaves a valid state. Raises OutsideFailed if the files cannot be written.
        """
        with self._lock:
            if not self._dirty and not self._journal.size:
                return
            raw = json.dumps(self.export_deployment(), ensure_ascii=False, separators=(",", ":")).encode()
            sha = hashlib.sha256(raw).hexdigest()
            try:
                self._write_checkpoint(raw, sha)
            except OSError as err:
                raise state_write_error(self._checkpoint, err) from err
            self._base, self._dirty = sha, False
            self._journal.clear()

    def _write_checkpoint(self, raw: bytes, sha: str) -> None:
        self._checkpoint.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        new = self._checkpoint.with_suffix(".json.new")
        try:
            with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                file.write(raw)
                file.flush()
                os.fsync(file.fileno())
            if self._journal.size:
                self._journal.append({"k": "into", "sha": sha})
            else:
                self._journal.clear()
            new.replace(self._checkpoint)
        finally:
            new.unlink(missing_ok=True)
        sync_folder(self._checkpoint.parent)

    def close(self) -> None:
        self._journal.close()


def _encrypt_plaintext(secrets: SecretsCipher, resource: Resource) -> Resource:
    if not deployment.has_secret_as(resource, "plaintext"):
        return resource
    sealed: Resource = secrets.encrypt(secrets.decrypt(resource))
    return sealed


def _replace_urn(resource: Resource, old: str, new: str) -> Resource:
    changed: Resource = {key: new for key in ("urn", "parent", "deletedWith") if resource.get(key) == old}
    if old in (resource.get("dependencies") or ()):
        changed["dependencies"] = [new if urn == old else urn for urn in resource["dependencies"]]
    depends = resource.get("propertyDependencies") or {}
    if any(old in (urns or ()) for urns in depends.values()):
        changed["propertyDependencies"] = {
            key: [new if urn == old else urn for urn in urns or ()] for key, urns in depends.items()
        }
    if provider_urn(resource.get("provider") or "") == old:
        changed["provider"] = new + resource["provider"].removeprefix(old)
    return {**resource, **changed} if changed else resource
