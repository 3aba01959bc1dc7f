"""Sets up state encryption for a cloud: one passphrase and one salt for all its stacks."""

from collections.abc import Callable, Mapping

from govcloud.files import write_atomically
from govcloud.home import StateDirectory, load_or_create_passphrase
from govcloud.text import Text
from stacks.engine.secrets import SecretsCipher


def open_secrets(state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]) -> SecretsCipher:
    """Return the cloud's secrets cipher. On first use, store a salt and, if no passphrase is set, a key file.

    Raises:
        InputInvalid: the passphrase is not the one this cloud was first deployed with.
    """
    state_dir.make()
    passphrase = load_or_create_passphrase(state_dir, environ)
    if passphrase.generated_file:
        note(
            Text(
                f"a new state encryption key was written to {passphrase.generated_file}; back it up on another machine",
                f"已生成状态加密密钥：{passphrase.generated_file}，请在其他机器上备份",
            )
        )
    salt_file = state_dir.folder / "salt"
    if salt_file.exists():
        return SecretsCipher(passphrase.text, salt_file.read_text(encoding="ascii").strip())
    cipher = SecretsCipher(passphrase.text)
    write_atomically(salt_file, f"{cipher.salt}\n".encode())
    return cipher
