"""Turns a compose file's database, cache and object store into needs, and points connection settings at them."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import unquote

from govcloud.text import Text
from topology.editing.compose.engines import Engine
from topology.editing.compose.services import Service

SECRET_FIELDS = ("password", "secret_key")
_HOST_SUFFIX = re.compile(r"(?:HOST_?NAME|HOSTS?|SERVER|ADDR|ADDRESS|ENDPOINT(?:_URL)?|URL|URI|DSN)$")
_FIELD_SUFFIXES = {
    "database": {
        "password": r"PASS(?:WORD|WD)?|PWD",
        "user": r"USER(?:_?NAME)?|LOGIN|ROLE",
        "name": r"(?<!HOST)(?<!HOST_)NAME|DATABASE|(?<=[_.-])DB",
    },
    "cache": {"password": r"PASS(?:WORD|WD)?|PWD|AUTH"},
    "bucket": {
        "secret_key": r"SECRET(?:_?ACCESS)?(?:_?KEY)?|PASSWORD",
        "access_key": r"ACCESS_?KEY(?:_?ID)?|KEY(?:_?ID)?|USER(?:_?NAME)?",
        "bucket": r"BUCKET(?:_?NAME)?",
        "region": r"REGION(?:_?NAME)?",
    },
}
"""How the names of an application's variables end, by kind of need and template field. The first match counts."""
_REQUIRED_FIELDS = {"database": ("user", "password", "name"), "bucket": ("access_key", "secret_key", "bucket")}
_PARAMETER = re.compile(
    r"(?<!\w)(?:(?P<user>user(?:name| id)?|uid)|(?P<password>password|pwd)|(?P<name>dbname|database))="
    r"(?:'[^']*'|[^\s;&,]*)",
    re.IGNORECASE,
)
_REQUIREPASS = re.compile(r"""--requirepass[ =]["']?([^\s"']+)""")


@dataclass
class Backend:
    """A server that the need `key` replaces. `clients` are the services that become containers.

    `stores` collects the vendor's names of the databases or buckets that the clients use on it.
    """

    service: Service
    engine: Engine
    key: str
    clients: Sequence[Service]
    stores: set[str] = field(default_factory=set)

    @cached_property
    def vendor_values(self) -> dict[str, set[str]]:
        """The logins and database names that the vendor gave this server, by template field."""
        settings, values = self.service.environment.items(), dict[str, set[str]]()
        for name, pattern in self.engine.settings.items():
            values[name] = {setting.value for variable, setting in settings if re.fullmatch(pattern, variable)}
        for name, default in self.engine.defaults.items():
            if name == "user" or not values[name]:
                values[name].add(default)
        if "name" in values and not values["name"]:
            values["name"] = set(values["user"])
        if self.engine.need == "cache":
            texts = [" ".join(self.service.read_words("command") or ()), *(one.value for _, one in settings)]
            values["password"] |= {found for text in texts for found in _REQUIREPASS.findall(text)}
        return values

    @cached_property
    def address(self) -> tuple[str, int]:
        """The host name and port that the clients' settings use. A need has only one of each."""
        hosts, ports = list[str](), list[str]()
        for client in self.clients:
            for name, (value, _) in client.environment.items():
                if found := self._find_host(name, value):
                    hosts.append(found["host"])
                    separate = client.environment.get(_HOST_SUFFIX.sub("PORT", name))
                    ports.append(found["port"] or (separate.value if separate else ""))
        numbers = {int(port) for port in ports if re.fullmatch(r"[0-9]{1,5}", port)}
        port = self.engine.port if self.engine.port in numbers else min(numbers, default=self.engine.port)
        return max(self.service.host_names, key=hosts.count), port

    @cached_property
    def _host(self) -> str:
        names = "|".join(map(re.escape, self.service.host_names))
        return rf"(?P<host>{names})(?![\w.@-]|:[^\s/]*@)(?::(?P<port>\d+))?"

    @cached_property
    def _url(self) -> re.Pattern[str]:
        """Matches a URL, or a Go data source name such as `user:password@tcp(db:3306)/name`."""
        start = r"(?:(?<=://)|^(?=[^\s/]*:[^\s/]*@))(?P<login>[^\s/]*@)?(?P<open>tcp\()?"
        return re.compile(rf"""{start}{self._host}(?P<close>\))?(?:/(?P<store>[^\s/?;#&,"']+))?""")

    def _find_host(self, name: str, value: str) -> re.Match[str] | None:
        whole = re.fullmatch(self._host, value)
        if whole and (whole["port"] or _HOST_SUFFIX.search(name.upper())):
            return whole
        pair = rf"(?i:(?<![\w.])(?:host|server|data source)=){self._host}"
        return self._url.search(value) or re.search(pair, value) or re.match(rf"{self._host}(?=,)", value)

    def build_template(self, name: str) -> str:
        return f"{{{{ {self.key}.{name} }}}}"

    def match_variable(self, name: str, environment: Mapping[str, str]) -> tuple[int, str] | None:
        """Return how certain it is that a variable is a part of this server's login, and the part's template field."""
        upper, value = name.upper(), environment[name]
        suffixes = _FIELD_SUFFIXES[self.engine.need].items()
        found = next(((part, end) for part, one in suffixes if (end := re.search(rf"(?:{one})$", upper))), None)
        if found is None or (not value and self.engine.need == "cache"):
            return None
        part, stem = found[0], upper[: found[1].start()]
        siblings = [
            self._find_host(other, text)
            for other, text in environment.items()
            if (suffix := _HOST_SUFFIX.search(other.upper())) and other.upper()[: suffix.start()] == stem
        ]
        if siblings:  # such as DB_HOST beside DB_PASSWORD, which may also name another server
            return (2, part) if any(siblings) else None
        is_used = any(self._find_host(*pair) or pair[1] == self.address[0] for pair in environment.items())
        is_same = value in (self.vendor_values.get(part) or {""}) if part in self.vendor_values else is_used
        return (int(is_used), part) if is_same and re.search(self.engine.topic, upper) else None

    def rewrite(self, name: str, text: str) -> str:
        """Return a variable's value with the need's host name, login and database in any connection string."""
        if not (found := self._find_host(name, text)):
            return text
        text = text[: found.start("host")] + self.address[0] + text[found.end("host") :]
        return _PARAMETER.sub(self._rewrite_parameter, self._url.sub(self._rewrite_url, text))

    def _rewrite_url(self, url: re.Match[str]) -> str:
        user, password, store = _REQUIRED_FIELDS.get(self.engine.need, ("", "password", ""))
        login = f"{user and self.build_template(user)}:{self.build_template(password)}@" if url["login"] else ""
        port, path = (f"{mark}{url[part]}" if url[part] else "" for mark, part in ((":", "port"), ("/", "store")))
        if path and store:
            self.stores.add(unquote(url["store"]))
            path = f"/{self.build_template(store)}"
        return f"{login}{url['open'] or ''}{self.address[0]}{port}{url['close'] or ''}{path}"

    def _rewrite_parameter(self, pair: re.Match[str]) -> str:
        part, (key, _, value) = str(pair.lastgroup), pair[0].partition("=")
        follows_address = pair.string[: pair.start()].endswith(("?", "&", ";", ","))
        if part not in self.vendor_values or not (follows_address or value.strip("'") in self.vendor_values[part]):
            return pair[0]
        self.stores |= {value.strip("'")} if part == "name" else set()
        return f"{key}={self.build_template(part)}"

    def list_passwords(self) -> Iterator[tuple[str, str]]:
        """Yield each password that the vendor's files have for this server, with the template that replaces it."""
        for part in (one for one in SECRET_FIELDS if one in self.vendor_values):
            in_urls = (
                url["login"][:-1].partition(":")[2]
                for client in self.clients
                for setting in client.environment.values()
                for url in self._url.finditer(setting.value)
                if url["login"]
            )
            yield from (
                (one, self.build_template(part)) for one in sorted({*self.vendor_values[part], *in_urls}) if one
            )

    def report_gaps(self, templates: str) -> None:
        """Report what the need does not take over. `templates` are the values of all the containers' variables."""
        entry, name = self.service.entry, self.service.name
        required = map(self.build_template, _REQUIRED_FIELDS.get(self.engine.need, ()))
        if missing := ", ".join(template for template in required if template not in templates):
            what = Text(
                f"no variable passes {missing} to a container, so the image's built-in login for {name} will fail",
                f"没有变量向容器传递 {missing}，镜像内置的 {name} 登录信息将无法使用",
            )
            fix = Text(
                "add the variables that the image's manual names to each container's `environment`",
                "请按镜像的文档，在各容器的 `environment` 中添加相应的变量",
            )
            entry.warn(what, fix)
        if len(self.stores) > 1:
            names = ", ".join(sorted(self.stores))
            what = Text(
                f"a need has one database or bucket, but {name} has several: {names}",
                f"每项需求只有一个数据库或存储桶，而 {name} 有多个：{names}",
            )
            entry.refuse(
                what, Text("give each its own service in the compose file", "请在 compose 文件中为其各设一个服务")
            )
        if options := re.findall(r"(?<!\S)(?:--|-c )([a-z][\w-]*)", " ".join(self.service.read_words("command") or ())):
            listed = ", ".join(one for one in options if one not in {"requirepass", "console-address"})
            what = Text(f"these server options are not applied: {listed}", f"以下服务器选项不会生效：{listed}")
            fix = Text("compare them with the settings of the cloud's service", "请与本云相应服务的设置核对")
            if listed:
                entry.get("command").warn(what, fix)
        if self.engine.need == "cache":
            what = Text(
                f"{name} becomes a cache, which a failover may empty", f"{name} 将成为缓存，故障切换时可能被清空"
            )
            fix = Text(
                "check that the application can lose its content, such as queued jobs",
                "请确认应用可以丢失其内容，如排队的任务",
            )
            entry.warn(what, fix)
