"""Where a monitoring service sends its alerts and metrics."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from topology.model.values import Name, Port, Strict, TimeServer, Webhook

Mailbox = Annotated[
    str,
    StringConstraints(pattern=r"^[A-Za-z0-9._+-]{1,64}@[A-Za-z0-9][A-Za-z0-9.-]{0,252}$"),
    Field(examples=["duty@example.gov.cn"]),
]


class Mail(Strict):
    """An SMTP server with the addresses to use there. With `login`, the sender logs in with the receiver's secret."""

    to: Annotated[tuple[Mailbox, ...], Field(min_length=1, max_length=50)]
    sender: Mailbox
    server: TimeServer
    port: Port = 465
    tls: Literal["implicit", "starttls", "none"] = "implicit"
    login: Annotated[bool, Field(strict=True)] = True


class Receiver(Strict):
    """A recipient of alerts. Its URL or password is a secret, and so is not in the topology."""

    kind: Literal["dingtalk", "wecom", "feishu", "email", "webhook", "heartbeat"]
    severity: Literal["warning", "critical"] = "warning"
    departments: tuple[Name, ...] = ()
    language: Literal["zh", "en"] = "zh"
    mail: Mail | None = None


class RemoteWrite(Strict):
    """An existing Prometheus, or a compatible store, that gets all metrics. Its password or token is a secret."""

    url: Webhook
    auth: Literal["none", "basic", "bearer"] = "none"
    user: Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9._@-]{1,64}$"), Field(examples=["govcloud"])] | None = (
        None
    )
