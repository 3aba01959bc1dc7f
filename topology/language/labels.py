"""Display labels for verdicts and fault targets, shared by all commands and reports."""

from govcloud.text import Text

VERDICTS: dict[str, Text] = {
    "pass": Text("pass", "通过"),
    "fail": Text("FAIL", "未通过"),
    "unknown": Text("UNKNOWN", "无法判定"),
    "waived": Text("waived", "已豁免"),
    "not needed": Text("-", "-"),
}
TARGETS: dict[str, Text] = {
    "site": Text("site", "数据中心"),
    "link": Text("link", "线路"),
    "carrier": Text("carrier", "运营商"),
    "host": Text("host", "主机"),
    "service": Text("service", "服务"),
    "feed": Text("power feed", "供电"),
}
