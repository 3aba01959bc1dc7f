"""The secrets of alert receivers: a URL and perhaps a signing key, or a mail password."""

from collections.abc import Mapping
from urllib.parse import urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud
from topology.model.receivers import Receiver

SIGNING_KINDS = frozenset({"dingtalk", "feishu"})


def name_receiver_secret(receiver: str) -> str:
    return f"alert-receiver/{receiver}.secret"


def build_receiver_secrets(cloud: Cloud, passwords: Mapping[str, str]) -> dict[str, str]:
    """Return each receiver's secret, which is empty until the operator has stored it."""
    names = (name for service in cloud.services.values() for name in service.receivers)
    return {name: passwords.get(name_receiver_secret(name), "") for name in names}


def parse_receiver_secret(name: str, receiver: Receiver, text: str) -> str:
    """Return the lines of a secret without blank ones. Raises InputInvalid, whose message never has the text."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if receiver.kind == "email":
        is_valid, fix = len(lines) == 1, Text("give only the password, in ASCII", "请只提供密码，且只含 ASCII 字符")
    elif receiver.kind in SIGNING_KINDS:
        is_valid = len(lines) in {1, 2} and _is_url(lines[0])
        fix = Text(
            "give the robot's whole URL, and its signing key, if any, on a second line",
            "请提供机器人的完整 URL；如有签名密钥，写在第二行",
        )
    else:
        is_valid = len(lines) == 1 and _is_url(lines[0])
        fix = Text("give only the whole URL, without a login", "请只提供完整的 URL，不含登录信息")
    if not is_valid or not all(line.isascii() and line.isprintable() for line in lines):
        what = Text(f"this is not the secret of a {receiver.kind} receiver", f"这不是 {receiver.kind} 接收方的密钥")
        raise InputInvalid(what, code="receiver-secret-invalid", where=name, fix=fix)
    return "\n".join(lines)


def _is_url(text: str) -> bool:
    try:
        url = urlsplit(text)
        return url.scheme in {"http", "https"} and bool(url.hostname) and url.port != 0 and not {*"@ "} & {*url.netloc}
    except ValueError:
        return False
