"""A local directory that stands in for a journal head destination at another site."""

from dataclasses import dataclass
from pathlib import Path

from dr_drills.evidence.journal.heads import write_text_atomically


@dataclass(frozen=True)
class FolderDestination:
    folder: Path

    @property
    def name(self) -> str:
        return str(self.folder)

    def put(self, name: str, text: str) -> None:
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_text_atomically(self.folder / name, text)
