"""English and Chinese descriptions of the receivers of alerts and metrics."""

from govcloud.text import Text

RECEIVER_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "Receiver": Text(
        "A recipient of alerts. `govcloud secrets receiver` stores its URL or password.",
        "告警的接收方；其 URL 或密码用 `govcloud secrets receiver` 保存。",
    ),
    "Mail": Text("The mail server and the addresses of an e-mail receiver.", "邮件接收方的邮件服务器和地址。"),
    "RemoteWrite": Text(
        "A destination of metrics. `govcloud secrets receiver` stores its password or token.",
        "指标的接收方；其密码或令牌用 `govcloud secrets receiver` 保存。",
    ),
}

RECEIVER_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Receiver": {
        "kind": Text(
            "A messenger's group robot, e-mail, a webhook for Alertmanager's JSON, or a URL to call every minute.",
            "钉钉、企业微信或飞书的群机器人，邮件，接收 Alertmanager JSON 的 webhook，或每分钟调用一次的心跳 URL。",
        ),
        "severity": Text("The lowest severity that it gets.", "接收的最低告警级别。"),
        "departments": Text(
            "Only alerts about these departments' services and applications; default: all alerts.",
            "只接收这些部门的服务和应用的告警；省略时接收全部告警。",
        ),
        "language": Text("The language of its messages.", "消息的语言。"),
        "mail": Text("Required for the kind `email`.", "`email` 类型必须填写。"),
    },
    "Mail": {
        "to": Text("The recipients' addresses.", "收件地址。"),
        "sender": Text("The sender's address, which is also the login name.", "发件地址，也用作登录名。"),
        "server": Text("The SMTP server, by name or address.", "SMTP 服务器（名称或地址）。"),
        "port": Text("The server's port.", "服务器端口。"),
        "tls": Text("TLS from the start, after STARTTLS, or none.", "连接即使用 TLS、通过 STARTTLS 启用，或不加密。"),
        "login": Text("Whether the sender logs in; this needs TLS.", "发件时是否登录；登录须使用 TLS。"),
    },
    "RemoteWrite": {
        "url": Text("Its remote write URL, without a login or query.", "其远程写入 URL，不含登录信息和查询参数。"),
        "auth": Text("No login, a user and password, or a token.", "不登录、使用用户名和密码，或使用令牌。"),
        "user": Text("The user, for `auth: basic`.", "`auth: basic` 的用户名。"),
    },
}
