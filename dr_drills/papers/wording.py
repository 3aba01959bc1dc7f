"""Formats dates, durations, lists and names for the printed drill documents, in English and Chinese."""

from collections.abc import Iterable, Mapping
from datetime import date, datetime
from typing import Any

from govcloud.text import Text
from topology.language.labels import TARGETS
from topology.language.time_zones import to_local_time
from topology.model import Cloud

NONE = Text("None", "无")
NOT_DECLARED = Text("Not declared", "未声明")
NOT_MEASURED = Text("Not measured", "未测量")
NOT_RECORDED = Text("Not recorded", "未记录")
SERIAL_NUMBER = Text("No.", "序号")
RESULT = Text("Result", "结果")


def format_date(day: date) -> Text:
    return Text(f"{day:%Y-%m-%d}", f"{day.year}年{day.month}月{day.day}日")


def format_time(cloud: Cloud, time: datetime) -> Text:
    """Format a date and time of day in the cloud's time zone."""
    local = to_local_time(cloud, time)
    day = format_date(local)
    return Text(f"{day.en} {local:%H:%M:%S}", f"{day.zh} {local:%H:%M:%S}")


def format_period(cloud: Cloud, began: datetime, ended: datetime | None) -> Text:
    """Format a period in the cloud's time zone, without repeating the date."""
    start = format_time(cloud, began)
    if ended is None:
        return Text(f"From {start.en}; no end was recorded", f"{start.zh} 开始，未记录结束时间")
    local, end = to_local_time(cloud, ended), format_time(cloud, ended)
    if local.date() == to_local_time(cloud, began).date():
        end = Text(f"{local:%H:%M:%S}", f"{local:%H:%M:%S}")
    return Text(f"{start.en} to {end.en}", f"{start.zh} 至 {end.zh}")


def describe_time_zone(cloud: Cloud, time: datetime) -> Text:
    """Return the name of the cloud's time zone, with its UTC offset at `time`."""
    offset = f"{to_local_time(cloud, time):%z}"
    offset = f"UTC{offset[:3]}:{offset[3:5]}"
    if cloud.time_zone == "Asia/Shanghai":
        return Text(f"Beijing time ({offset})", f"北京时间（{offset}）")
    if cloud.time_zone:
        return Text(f"{cloud.time_zone} ({offset})", f"{cloud.time_zone}（{offset}）")
    return Text(f"{offset} (the controller's time zone)", f"{offset}（控制机的时区）")


def format_measured_seconds(seconds: float | None) -> Text:
    return NOT_MEASURED if seconds is None else Text(f"{seconds:.1f} s", f"{seconds:.1f} 秒")


def join_names(names: Iterable[Text | str]) -> Text:
    """Join names without repetitions. An empty list is "None"."""
    texts = [one if isinstance(one, Text) else Text(one, one) for one in dict.fromkeys(names)]
    return Text(", ".join(one.en for one in texts), "、".join(one.zh for one in texts)) if texts else NONE


def label_value(label: Text, value: Text) -> Text:
    return Text(f"{label.en}: {value.en}", f"{label.zh}：{value.zh}")


def capitalize(text: Text) -> Text:
    return Text(text.en[:1].upper() + text.en[1:], text.zh)


def make_sentence(text: Text) -> Text:
    """Give a terminal message a capital letter and a full stop, and remove its backticks."""
    english, chinese = (one.replace("`", "").rstrip(".。 ") for one in text)
    return capitalize(Text(f"{english}.", f"{chinese}。"))


def read_text(stored: Mapping[str, Any]) -> Text:
    """Return the `en` and `zh` of a stored message."""
    return Text(str(stored["en"]), str(stored["zh"]))


def name_site(cloud: Cloud, site: str) -> Text:
    """Return a site's title, or its name if it has no title or is no longer in the topology."""
    return cloud.sites[site].title.to_text(site) if site in cloud.sites else Text(site, site)


def name_target(cloud: Cloud, kind: str, name: str) -> Text:
    """Return the kind and name of a drill's target, such as "host records-north-1"."""
    if kind == "site" and (title := name_site(cloud, name)) != Text(name, name):
        return title
    label = TARGETS.get(kind, Text(kind, kind))
    return Text(f"{label.en} {name}", f"{label.zh} {name}")
