"""The state directory and its passphrase."""

import stat
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import StateDirectory, get_state_directory, list_local_clouds, load_or_create_passphrase


def test_home_of_a_set_variable_wins(tmp_path: Path) -> None:
    """GOVCLOUD_HOME is the root of everything."""
    assert get_state_directory("c", {"GOVCLOUD_HOME": str(tmp_path)}).folder == tmp_path / "stacks" / "c"


def test_home_made_folders_are_private(tmp_path: Path) -> None:
    """Other users cannot read a cloud's directories."""
    home = StateDirectory(tmp_path / "home", "c")
    home.make()
    assert {stat.S_IMODE(p.stat().st_mode) for p in (home.root, home.folder, home.states, home.records)} == {0o700}
    assert list_local_clouds(home.root) == ("c",)


def test_passphrase_without_settings_is_generated_once(tmp_path: Path) -> None:
    """The first use makes a private key file and says so; the second finds it."""
    home = StateDirectory(tmp_path / "home", "c")
    first, second = load_or_create_passphrase(home, {}), load_or_create_passphrase(home, {})
    assert first.text == second.text
    assert (first.generated_file, second.generated_file) == (home.key_file, None)
    assert len(first.text) >= 40
    assert stat.S_IMODE(home.key_file.stat().st_mode) == 0o600
    assert first.text not in repr(first)


@pytest.mark.parametrize("variable", ["GOVCLOUD_PASSPHRASE_FILE", "PULUMI_CONFIG_PASSPHRASE_FILE"])
def test_passphrase_file_named_in_the_environment_is_read(tmp_path: Path, variable: str) -> None:
    """A named file is used, without its line end."""
    (tmp_path / "p").write_text("open sesame\n")
    assert (
        load_or_create_passphrase(StateDirectory(tmp_path, "c"), {variable: str(tmp_path / "p")}).text == "open sesame"
    )


def test_passphrase_file_that_is_missing_is_invalid_input(tmp_path: Path) -> None:
    """A named file that is not there is an error, never a reason to generate a key."""
    with pytest.raises(InputInvalid, check=lambda error: error.code == "passphrase-file-unreadable"):
        load_or_create_passphrase(StateDirectory(tmp_path, "c"), {"GOVCLOUD_PASSPHRASE_FILE": str(tmp_path / "none")})


def test_passphrase_file_that_is_empty_is_invalid_input(tmp_path: Path) -> None:
    """An empty passphrase is rejected."""
    (tmp_path / "p").write_text("\n")
    with pytest.raises(InputInvalid, check=lambda error: error.code == "passphrase-file-empty"):
        load_or_create_passphrase(StateDirectory(tmp_path, "c"), {"GOVCLOUD_PASSPHRASE_FILE": str(tmp_path / "p")})


def test_passphrase_key_file_open_to_others_is_refused(tmp_path: Path) -> None:
    """A key that others may read protects nothing."""
    home = StateDirectory(tmp_path, "c")
    load_or_create_passphrase(home, {})
    home.key_file.chmod(0o640)
    with pytest.raises(GateRefused, check=lambda error: error.code == "passphrase-file-exposed"):
        load_or_create_passphrase(home, {})


def test_passphrase_lost_with_state_there_is_refused(tmp_path: Path) -> None:
    """A new key could not open the old state, so none is made."""
    home = StateDirectory(tmp_path, "c")
    home.make()
    (home.states / "c.east.foundation.json").write_text("{}")
    with pytest.raises(GateRefused, check=lambda error: error.code == "passphrase-missing"):
        load_or_create_passphrase(home, {})
    assert not home.key_file.exists()
