"""Sets up state encryption for a cloud: one passphrase and one salt for all its stacks."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from govcloud.files import write_durably
from govcloud.home import Home, passphrase
from govcloud.text import Text
from stacks.engine.secrets import Secrets


def open_secrets(home: Home, environ: Mapping[str, str], note: Callable[[Text], None]) -> Secrets:
    """Return the cloud's secrets cipher. On first use, store a salt and, if no passphrase is set, a key file.

    Raises:
        InputInvalid: the passphrase is not the one this cloud was first deployed with.
    """
    home.make()
    phrase = passphrase(home, environ)
    if phrase.made:
        note(
            Text(
                f"a new state encryption key was written to {phrase.made}; back it up on another machine",
                f"已生成状态加密密钥：{phrase.made}，请在其他机器上备份",
            )
        )
    file = home.folder / "salt"
    if file.exists():
        return Secrets(phrase.text, file.read_text(encoding="ascii").strip())
    sealed = Secrets(phrase.text)
    write_durably(file, f"{sealed.salt}\n".encode())
    return sealed
