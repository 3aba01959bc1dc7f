"""The secrets of the receivers of alerts and metrics: a URL and perhaps a signing key, a password, or a token."""

from collections.abc import Mapping
from urllib.parse import urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud
from topology.model.receivers import Receiver, RemoteWrite

SIGNING_KINDS = frozenset({"dingtalk", "feishu"})


def name_receiver_secret(receiver: str) -> str:
    return f"alert-receiver/{receiver}.secret"


def list_secret_holders(cloud: Cloud) -> dict[str, tuple[str, Receiver | RemoteWrite]]:
    """Return the receivers that can have a secret by name, each with its service."""
    holders: dict[str, tuple[str, Receiver | RemoteWrite]] = {}
    for key, service in cloud.declared_services.items():
        holders |= {name: (key, one) for name, one in service.receivers.items()}
        holders |= {name: (key, one) for name, one in service.remote_write.items() if one.auth != "none"}
    return holders


def build_receiver_secrets(cloud: Cloud, passwords: Mapping[str, str]) -> dict[str, str]:
    """Return each receiver's secret, which is empty until the operator has stored it."""
    return {name: passwords.get(name_receiver_secret(name), "") for name in list_secret_holders(cloud)}


def parse_receiver_secret(name: str, receiver: Receiver | RemoteWrite, text: str) -> str:
    """Return the lines of a secret without blank ones. Raises InputInvalid, whose message never has the text."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    kind = receiver.kind if isinstance(receiver, Receiver) else "remote_write"
    if kind in {"email", "remote_write"}:
        is_valid = len(lines) == 1
        fix = Text("give only the password or token, in ASCII", "请只提供密码或令牌，且只含 ASCII 字符")
    elif kind in SIGNING_KINDS:
        is_valid = len(lines) in {1, 2} and _is_url(lines[0])
        fix = Text(
            "give the robot's whole URL, and its signing key, if any, on a second line",
            "请提供机器人的完整 URL；如有签名密钥，写在第二行",
        )
    else:
        is_valid = len(lines) == 1 and _is_url(lines[0])
        fix = Text("give only the whole URL, without a login", "请只提供完整的 URL，不含登录信息")
    if not is_valid or not all(line.isascii() and line.isprintable() for line in lines):
        what = Text(f"this is not the secret of a {kind} receiver", f"这不是 {kind} 接收方的密钥")
        raise InputInvalid(what, code="receiver-secret-invalid", where=name, fix=fix)
    return "\n".join(lines)


def _is_url(text: str) -> bool:
    try:
        url = urlsplit(text)
        return url.scheme in {"http", "https"} and bool(url.hostname) and url.port != 0 and not {*"@ "} & {*url.netloc}
    except ValueError:
        return False
