"""Sets up state encryption for a cloud: one passphrase and one salt for all its stacks."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from govcloud.files import write_atomically
from govcloud.home import StateDirectory, load_or_create_passphrase
from govcloud.text import Text
from stacks.engine.secrets import SecretsCipher


def open_secrets(home: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]) -> SecretsCipher:
    """Return the cloud's secrets cipher. On first use, store a salt and, if no passphrase is set, a key file.

    Raises:
        InputInvalid: the passphrase is not the one this cloud was first deployed with.
    """
    home.make()
    phrase = load_or_create_passphrase(home, environ)
    if phrase.generated_file:
        note(
            Text(
                f"a new state encryption key was written to {phrase.generated_file}; back it up on another machine",
                f"已生成状态加密密钥：{phrase.generated_file}，请在其他机器上备份",
            )
        )
    file = home.folder / "salt"
    if file.exists():
        return SecretsCipher(phrase.text, file.read_text(encoding="ascii").strip())
    sealed = SecretsCipher(phrase.text)
    write_atomically(file, f"{sealed.salt}\n".encode())
    return sealed
