"""The environment of the programs that the lab runs."""

from lab.commands import run_command


def test_programs_get_proxies_and_no_secrets(monkeypatch):
    """A daemon would expose secrets in /proc for as long as the lab runs."""
    for name in ("PULUMI_CONFIG_PASSPHRASE", "OS_PASSWORD", "GOVCLOUD_STORE", "https_proxy"):
        monkeypatch.setenv(name, "marked")

    assert [line for line in run_command("env").splitlines() if line.endswith("=marked")] == ["https_proxy=marked"]
