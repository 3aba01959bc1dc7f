"""Translates the variables of a compose file's services into templates that hold none of the vendor's secrets."""

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple
from urllib.parse import quote

from govcloud.text import Text
from topology.diagnostics.secrets import has_secret, is_secret_name
from topology.editing.compose.backends import Backend
from topology.editing.compose.report import Origin
from topology.editing.compose.services import Service

_JINJA = re.compile(r"\{(?=[{%#])")
_TEMPLATE = re.compile(r"\{\{ [\w.]+ \}\}")
_SWITCH = re.compile(r"true|false|yes|no|on|off|none|null|[01]|", re.IGNORECASE)
_MAY_BE_SECRET = re.compile(r"(?:AUTH|AUTHORIZATION|COOKIE|(?<!PUBLIC_)KEYS?|SALT|PEPPER)$|PASSW(?:OR)?D.|SECRET.")
"""Matches the names that also have settings, such as AUTH=ldap, so that only the value can tell."""
_PLAIN_VALUE = re.compile(r"[A-Za-z_ ,]{1,7}|\d{1,5}[a-z]?|(?:/[a-z0-9_.-]+)+|(?:/[\w.-]+)+\.\w+|https?://.*")
_SETTING_NAME = re.compile(r"_(?:FILE|PATH|DIR|POLICY|TYPE|MODE|METHOD|HASHERS?|ALGORITHM|NAME|HEADER|VALIDATORS?)$")
_OUTSIDE = re.compile(r"SMTP|MAIL|IMAP|LDAP|OIDC|OAUTH|SAML|SSO|CLIENT|AWS|S3|SMS|LICEN[CS]E|PROXY|PRIVATE|HASH|DB|SQL")
"""Matches the names of secrets that another system issues, or that have a format."""
_LOCAL_URL = re.compile(r"\w+://(?:localhost|127\.0\.0\.1)\b")


def _escape(value: str) -> str:
    return _JINJA.sub("{{ '{' }}", value)


def _is_secret_variable(name: str, value: str) -> bool:
    if _SWITCH.fullmatch(value) or _SETTING_NAME.search(name.upper()):
        return False
    if is_secret_name(name) and not name.upper().endswith(("AUTH", "AUTHORIZATION", "COOKIE", "PRIVATE_KEY")):
        return True
    return bool(_MAY_BE_SECRET.search(name.upper())) and not _PLAIN_VALUE.fullmatch(value)


class _Secret(NamedTuple):
    """A vendor's secret, the first variable that had it, and the need that replaces it."""

    name: str
    value: str
    kind: str
    template: str


class EnvironmentTranslator:
    """Translates the variables of all containers. A secret that two containers shared stays shared.

    `add_secret` takes a variable's name, `generated` or `given`, and its origin. It returns the key of a new need.
    """

    def __init__(
        self, clients: Sequence[Service], backends: Sequence[Backend], add_secret: Callable[[str, str, Origin], str]
    ) -> None:
        self._clients, self._backends, self._add_secret = clients, backends, add_secret
        self._secrets: list[_Secret] = []
        self._whole = {client.name: self._replace_whole_values(client) for client in clients}
        known = {secret.value: secret.template for secret in self._secrets}
        known |= (pair for backend in backends for pair in backend.list_passwords())
        names = [
            text for one in (*clients, *(one.service for one in backends)) for text in (one.image, *one.host_names)
        ]
        names += (text for one in backends for part in ("user", "name") for text in one.vendor_values.get(part, ()))
        # A password such as `redmine` is also a word with other uses, and is recognised only by its variable's name.
        self._known = {value: one for value, one in known.items() if not any(value in name for name in names)}
        self._embedded = {
            form: template
            for value, template in self._known.items()
            for form in (_escape(value), quote(value, safe=""))
            if len(value) >= 8 or (len(value) >= 6 and not value.isalpha())
            if value.lower() != "password"
        }
        forms = "|".join(map(re.escape, sorted(self._embedded, key=len, reverse=True))) or "(?!)"
        # It matches templates too, so that nothing inside one is replaced.
        self._embedded_pattern = re.compile(rf"{_TEMPLATE.pattern}|(?:(?<![^\W_])|(?<=-p))(?:{forms})(?![^\W_])")

    def translate(self, client: Service) -> dict[str, str]:
        """Return a container's `environment`."""
        whole = self._whole[client.name]
        templates = {name: whole.get(name) or self._rewrite(name, *one) for name, one in client.environment.items()}
        for name, (value, origin) in client.environment.items():
            if _TEMPLATE.search(templates[name]):
                if not any((one.name, one.value) == (name, value) for one in self._secrets):
                    origin.record(name, templates[name])
            elif _LOCAL_URL.match(value):
                what = Text(f"{name} is a URL on localhost", f"{name} 是指向本机的 URL")
                origin.warn(
                    what, Text("write {{ app.url }} if browsers use it", "若供浏览器使用，请改为 {{ app.url }}")
                )
            elif not value and re.search(r"(?:PASSWORD|SECRET|SECRET_KEY)$", name):
                fix = Text(
                    "if it is required, add a secret to `needs` and use it here",
                    "若为必填项，请在 `needs` 中添加密钥并在此引用",
                )
                origin.warn(Text(f"{name} is empty", f"{name} 为空"), fix)
        return templates

    def has_vendor_secret(self, text: str) -> bool:
        """Return whether a text that is not a template, such as a command, has one of the known secrets."""
        return any(found[0] in self._embedded for found in self._embedded_pattern.finditer(_escape(text)))

    def _replace_whole_values(self, client: Service) -> dict[str, str]:
        """Return the templates of the variables that are nothing but a secret or a part of a login."""
        values, templates = {name: setting.value for name, setting in client.environment.items()}, {}
        for name, (value, origin) in client.environment.items():
            matches = [(found, one) for one in self._backends if (found := one.match_variable(name, values))]
            best = [(found[1], one) for found, one in matches if found[0] == max(other[0] for other, _ in matches)]
            if len(best) > 1:
                names = ", ".join(backend.service.name for _, backend in best)
                what = Text(
                    f"{name} could belong to any of these: {names}", f"无法确定 {name} 属于以下哪个服务：{names}"
                )
                origin.refuse(what, Text("give these services different values", "请为这些服务设置不同的值"))
            if best:
                part, backend = best[0]
                templates[name] = backend.build_template(part)
                backend.stores |= {value} if value and part in {"name", "bucket"} else set()
            elif _is_secret_variable(name, value) and all(one.rewrite(name, value) == value for one in self._backends):
                templates[name] = self._use_secret(name, value, origin, is_given=bool(_OUTSIDE.search(name.upper())))
        return templates

    def _use_secret(self, name: str, value: str, origin: Origin, *, is_given: bool) -> str:
        has_format = value.startswith(("base64:", "-----", "$")) or "://" in value
        kind = "given" if is_given or has_format else "generated"
        for secret in (one for one in self._secrets if one.value == value):
            # Two variables of one container, or two logins elsewhere, merely had the same placeholder.
            is_beside = any({name, secret.name} <= client.environment.keys() for client in self._clients)
            if name == secret.name or (kind == secret.kind == "generated" and not is_beside):
                return secret.template
        self._secrets.append(_Secret(name, value, kind, f"{{{{ {self._add_secret(name, kind, origin)} }}}}"))
        return self._secrets[-1].template

    def _rewrite(self, name: str, value: str, origin: Origin) -> str:
        if value in self._known and (len(value) >= 6 or not value.isdecimal()):
            return self._known[value]
        text = _escape(value)
        for backend in self._backends:
            text = backend.rewrite(name, text)
        is_connection = bool(_TEMPLATE.search(text))
        if not is_connection and re.search(r"://[^\s/]*:[^\s/]+@", value):  # a login at another system
            return self._use_secret(name, value, origin, is_given=True)
        text = self._embedded_pattern.sub(lambda found: self._embedded.get(found[0], found[0]), text)
        if not has_secret(_TEMPLATE.sub("{secret}", text)):
            return text
        if is_connection:
            what = Text(
                f"{name} has a secret besides the login that govcloud provides",
                f"{name} 除 govcloud 提供的登录信息外还含有密钥",
            )
            origin.refuse(what, Text("move that secret to a variable of its own", "请将该密钥移到单独的变量中"))
            return ""
        return self._use_secret(name, value, origin, is_given=True)
