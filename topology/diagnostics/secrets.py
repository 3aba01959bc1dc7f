"""Finds passwords, tokens and private keys in text, so that messages can report them without revealing them."""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

HIDDEN = "***"
_NOT_NGINX = r"(?<!proxy_)(?<!cgi_)(?<!wsgi_)(?<!grpc_)"
"""A lookbehind that excludes nginx directives such as proxy_pass, whose value is a server and not a password."""
_PASSWORD = rf"(?:(?<!no)pass(?:word|wd|phrase)|(?<![a-z]){_NOT_NGINX}(?:pass|pw)|pwd|requirepass|masterauth|密码|口令)"
_TOKEN = (
    r"(?:secret|token|credentials?|authorization|cookie|(?<![a-z])(?:auth|sk)|密钥|秘钥|令牌"  # noqa: S105 - a regex
    r"|(?:api|access|app|secret|private|session|license|encryption|signing)[_ -]?key(?:[_-]?base)?)"
)
_NAME = rf"(?:{_PASSWORD}|{_TOKEN})"
_VALUE = r"(?P<value>[!#-&(-+\--:<-~]{1,500})"
"""Printable ASCII up to a quote, a comma or a semicolon."""
_ASSIGN = r"""["']?\s{0,8}(?:=>|[:=：]|是|为|\bis\b)\s{0,8}["']?"""
_ARGUMENTS = r"\b[^\n]{0,300}?\s"
_SECRET_NAME = re.compile(rf"{_NAME}$", re.IGNORECASE)
_REFERENCE = re.compile(r"^(?:[$%<~/=]|\./|@\w+@|#\{|\*+$|x+$|\.+$|-)|\{|^(?:file|env|vault|https?):|^\w[\w.:]*[(\[]")
_VARIABLE = re.compile(rf"^@?[a-z_]+(?:\.[a-z_]+)+\W?$|^[a-z_]*{_NAME}[a-z_]*\W?$", re.IGNORECASE)
_KEYWORD = re.compile(
    r"(?:true|false|yes|no|on|off|none|null|nil|required|optional|generated|given|bearer|basic|string|str|md5|prompt"
    r"|enabled|disabled|scram-sha-256)\W?$",
    re.IGNORECASE,
)
_CITATION = re.compile(r"(?:GB|GM|JR|ISO|RFC|CVE|SM\d|OAuth|SHA|AES|RSA|TLS|[A-Z]{2,8}-\d)|20\d\d[-./]?\d\d|v\d+\.\d")
"""Matches standards, algorithms, tickets, dates and versions, which are not secrets even next to a word like 密码."""
_COMPLETED_BY_VARIABLE = re.compile(r"""\$?\{[{ ]{0,3}[A-Za-z_]|\$[A-Za-z_]|(?<=[._:-])["'] ?[+.] ?[$A-Za-z_]""")
"""Matches a placeholder, or the concatenation with a variable, right after a text."""
_ENDS_WITH_VARIABLE = re.compile(r"(?<=[._:-])\$[A-Z][A-Z_]{2,80}$")
_ARGUMENT = re.compile(r"[A-Za-z_][\w.]{0,80}(?=[)\]}](?:[)\]},;:\s\"']|\.[a-z_]|$))")
"""Matches the last name in a call or a list, where a value would otherwise include the code after the bracket."""
_CHARACTER_CLASSES = tuple(map(re.compile, ("[a-z]", "[A-Z]", r"\d", r"[!@#$%^&*+?]")))
_MIN_LENGTH, _MIN_RANDOM_LENGTH = 6, 16


class SecretSpan(NamedTuple):
    """The position of a secret in a text."""

    start: int
    end: int


def _is_literal(value: str) -> bool:
    """Return whether a possible secret is a literal value rather than a placeholder, path, variable or keyword."""
    return not (_REFERENCE.search(value) or _KEYWORD.match(value))


def _is_constant(value: str) -> bool:
    return len(value) > 2 and _is_literal(value) and not _VARIABLE.match(value)


def _count_character_classes(value: str) -> int:
    return sum(bool(pattern.search(value)) for pattern in _CHARACTER_CLASSES)


def _resembles_secret(value: str) -> bool:
    """Return whether a value looks like a password: long enough, and containing digits or symbols."""
    is_unusual = re.search(r"[\d!@#$%^&*+]", value.rstrip(".!)"))
    return len(value) >= _MIN_LENGTH and bool(is_unusual) and _is_constant(value) and not _CITATION.match(value)


def _is_complex(value: str) -> bool:
    return _resembles_secret(value) and _count_character_classes(value) > 2


def _is_random(value: str) -> bool:
    """Return whether a value looks like a generated key: long, with alternating letters and digits."""
    compact = value.replace("-", "")
    return len(compact) >= _MIN_RANDOM_LENGTH and _is_literal(value) and len(re.findall(r"\d[A-Za-z]", compact)) > 2


def looks_like_secret_alone(value: str) -> bool:
    """Return whether a value would be taken for a password or key even without a name before it."""
    return _is_complex(value) or _is_random(value)


def _is_computed(text: str, span: SecretSpan) -> bool:
    """Return whether a match is the public prefix of a value that a variable completes, or a variable in a call."""
    value = text[span.start : span.end]
    if variable := _ENDS_WITH_VARIABLE.search(value):
        return not looks_like_secret_alone(value[: variable.start()])
    if _COMPLETED_BY_VARIABLE.match(text, span.end):
        return not (looks_like_secret_alone(value) or value.startswith("-----"))
    argument = _ARGUMENT.match(text, span.start)
    return bool(argument and _VARIABLE.match(argument[0]) and text[span.start - 1] not in "\"'")


class _SecretPattern(NamedTuple):
    """A regular expression that finds a secret in its group `value`, with a function that confirms each match.

    `applies_to_prose` is false for a pattern that would give false positives in titles and comments.
    """

    pattern: re.Pattern[str]
    confirms: Callable[[str], bool]
    applies_to_prose: bool


def _compile(pattern: str, confirms: Callable[[str], bool], *, prose: bool = True) -> _SecretPattern:
    return _SecretPattern(re.compile(pattern, re.IGNORECASE), confirms, prose)


_PATTERNS = (
    _compile(r"(?P<value>-----BEGIN [A-Z ]{0,20}PRIVATE KEY[\s\S]*)", bool),
    _compile(
        r"(?<![a-z0-9])(?P<value>(?-i:(?:AKIA|LTAI|AKID)[A-Za-z0-9]{12,40}|(?:gh[pos]_|glpat-|xox[bp]-)[\w-]{16,100}"
        r"|sk-[A-Za-z0-9]{20,100}|eyJ[\w-]{8,500}\.eyJ[\w.-]{8,2000}))",
        bool,
    ),
    _compile(r"://[^\s/:@]{0,100}:(?P<value>[^\s/]{1,200})@", _is_literal),
    _compile(r"[?&](?:key|sig|sign|[\w-]{0,20}signature|auth_key)=(?P<value>[^\s&'\"]{8,500})", _is_literal),
    _compile(r"hooks?[\w.]{0,30}/(?:[\w-]{1,30}/){0,4}(?P<value>[\w-]{16,200})", _is_random),
    _compile(r"\b(?:Bearer|Basic|Token)\s(?P<value>[\w.~+/=-]{8,2000})", _resembles_secret, prose=False),
    _compile(r"\b(?:Bearer|Basic|Token)\s(?P<value>[\w.~+/=-]{8,2000})", _is_random),
    _compile(rf"authorization{_ASSIGN}(?:Bearer|Basic|Token)\s{_VALUE}", _is_literal),
    _compile(rf"{_NAME}{_ASSIGN}{_VALUE}", _resembles_secret),
    _compile(
        rf"""(?:{_PASSWORD}|secret)["']?[ \t]{{0,8}}(?:=>|[:=])[ \t]{{0,8}}["']?{_VALUE}""", _is_constant, prose=False
    ),
    _compile(rf"{_TOKEN}={_VALUE}", _is_constant, prose=False),
    _compile(rf"{_PASSWORD}={_VALUE}", _is_constant),
    _compile(rf"""{_NAME}[ \t]{{1,8}}["']?{_VALUE}""", _resembles_secret),
    _compile(rf"(?:密码|口令|密钥){_VALUE}", _resembles_secret),
    _compile(rf"(?<![a-z])key{_ASSIGN}{_VALUE}", _is_random),
    _compile(
        r"(?<![\w/.-])(?:admin|administrator|root|sa|sysdba|system) ?[/:] ?(?P<value>[!-.0-~]{6,100})", _is_complex
    ),
    _compile(
        rf"(?<!\S)--?(?!-?(?:no|ask|skip|prompt)-)(?:\w[\w-]{{0,30}})?{_NAME} {_VALUE}", _is_constant, prose=False
    ),
    _compile(rf"(?:ipmitool|ipmiutil){_ARGUMENTS}(?-i:-P) ?{_VALUE}", _is_literal),
    _compile(
        rf"(?:sshpass|fence_\w{{1,30}}|racadm|ipmipower|ilorest|redfishtool){_ARGUMENTS}(?-i:-p) ?{_VALUE}", _is_literal
    ),
    _compile(rf"(?:mysql\w{{0,10}}|mariadb|obclient){_ARGUMENTS}(?-i:-p){_VALUE}", _is_literal),
    _compile(rf"(?:redis-cli{_ARGUMENTS}-a|snmp(?:set|get|walk){_ARGUMENTS}-c) {_VALUE}", _is_literal),
    _compile(rf"""curl{_ARGUMENTS}(?:-u|--user)[ =]?["']?[^\s:]{{1,100}}:{_VALUE}""", _is_literal),
    _compile(r"(?:sqlplus|disql)(?: -\w{1,20}){0,4} \w{1,30}/(?P<value>[^\s@]{1,100})", _is_literal),
    _compile(rf"(?<!\S)-[pw] {_VALUE}", _is_complex, prose=False),
    _compile(r"""(?:\bpassword|identified by) ["'](?P<value>[^"'\n]{1,200})["']""", _is_literal, prose=False),
    _compile(
        rf"^(?:\S{{1,100}} \S{{1,100}}/\S{{1,100}} password|requirepass|masterauth) {_VALUE}", _is_literal, prose=False
    ),
    _compile(rf"<[\w.-]{{0,30}}{_NAME}>(?P<value>[^<\s]{{1,200}})</", _is_literal),
    _compile(rf"""{_NAME}["'] value=["']{_VALUE}""", _is_literal),
)
_MAY_HOLD_SECRET = re.compile(
    r"pass|pw|secret|token|credential|auth|cookie|key|sk|密|秘|令|://|[?&]|hook|bearer|basic|identified| -|/|:"
    r"|akia|ltai|akid|gh[pos]_|glpat|xox|eyj"
)
"""A fast pre-filter: every secret pattern requires one of these substrings, and most texts have none."""


def find_secrets(text: str, *, is_prose: bool = False) -> Iterator[SecretSpan]:
    """Yield the positions of the secrets in a text; they may overlap.

    In prose, such as titles and comments, an ordinary word after "password:" is not taken for a password.
    """
    if not _MAY_HOLD_SECRET.search(text.lower()):
        return
    for pattern, confirms, applies_to_prose in _PATTERNS:
        if applies_to_prose or not is_prose:
            spans = (SecretSpan(*found.span("value")) for found in pattern.finditer(text) if confirms(found["value"]))
            yield from (span for span in spans if not _is_computed(text, span))


def has_secret(text: str, *, is_prose: bool = False) -> bool:
    return any(find_secrets(text, is_prose=is_prose))


def hide_secrets(text: str, *, is_prose: bool = False) -> str:
    """Return a text with each secret replaced by asterisks."""
    parts, position = [], 0
    for start, end in sorted(find_secrets(text, is_prose=is_prose)):
        if start >= position:
            parts += [text[position:start], HIDDEN]
        position = max(position, end)
    return "".join((*parts, text[position:]))


def is_secret_name(name: str) -> bool:
    """Return whether the value of a key, header or field with this name is likely to be a secret."""
    return bool(_SECRET_NAME.search(name))
