"""Finds the errors of a program's Jinja template without evaluating any part of it.

Only the parser runs. Jinja's compiler, and `jinja2.meta` with it, evaluates constant expressions, which would let a
department's template use the controller's CPU and memory.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from jinja2 import TemplateSyntaxError, nodes
from jinja2.sandbox import SandboxedEnvironment

from govcloud.text import Text
from topology.language.suggestions import suggest_value

_ENVIRONMENT = SandboxedEnvironment()
_BUILT_IN_NAMES = frozenset({*_ENVIRONMENT.globals, "loop", "caller", "varargs", "kwargs", "self"})
_MAPPING_METHODS = frozenset({"get", "items", "keys", "values"})
_LOADING_TAGS = (nodes.Include, nodes.Import, nodes.FromImport, nodes.Extends)
_ESCAPE_BRACES = Text(
    "correct the Jinja syntax; put literal {{, {% and {# between {% raw %} and {% endraw %}",
    "请更正 Jinja 语法；原样输出的 {{、{% 和 {# 须放在 {% raw %} 与 {% endraw %} 之间",
)


class TemplateProblem(NamedTuple):
    """An error at a line of a template."""

    line: int
    message: Text
    fix: Text


def find_template_problems(content: bytes, values: Mapping[str, tuple[str, ...]]) -> list[TemplateProblem]:
    """Return a template's errors in line order. `values` has the fields of each value that the template may use."""
    try:
        tree = _ENVIRONMENT.parse(content.decode())
        found = (*_find_unavailable_features(tree), *_find_unknown_values(tree, values))
    except UnicodeDecodeError as error:
        message = Text("the template is not UTF-8 text", "模板不是 UTF-8 文本")
        fix = Text("save it as UTF-8, or remove .j2 from its name", "请以 UTF-8 保存，或去掉文件名中的 .j2")
        return [TemplateProblem(content.count(b"\n", 0, error.start) + 1, message, fix)]
    except TemplateSyntaxError as error:
        message = Text(f"the template has a syntax error: {error.message}", f"模板有语法错误：{error.message}")
        return [TemplateProblem(error.lineno, message, _ESCAPE_BRACES)]
    except RecursionError, ValueError:
        message = Text(
            "the template is nested too deeply, or contains a number with too many digits", "模板嵌套过深，或数字过长"
        )
        return [TemplateProblem(1, message, Text("simplify the template", "请简化模板"))]
    return sorted(set(found))


def _find_unavailable_features(tree: nodes.Template) -> Iterator[TemplateProblem]:
    for tag in tree.find_all(_LOADING_TAGS):
        message = Text("a template cannot include, import or extend other files", "模板不能包含、导入或继承其他文件")
        yield TemplateProblem(tag.lineno, message, Text("copy the text into this template", "请将内容直接写入本模板"))
    for kind, known in ((nodes.Filter, _ENVIRONMENT.filters), (nodes.Test, _ENVIRONMENT.tests)):
        for call in tree.find_all(kind):
            if call.name not in known:
                message = Text(
                    f"Jinja has no filter or test {call.name}; those of Ansible are not available",
                    f"Jinja 没有名为 {call.name} 的过滤器或测试；Ansible 的扩展不可用",
                )
                yield TemplateProblem(call.lineno, message, suggest_value(call.name, known))
    for access in tree.find_all(nodes.Getattr):
        if access.attr.startswith("__"):
            message = Text(f"the sandbox forbids the attribute {access.attr}", f"沙箱禁止访问属性 {access.attr}")
            yield TemplateProblem(
                access.lineno, message, Text("use only the documented values", "请只使用文档列出的值")
            )


def _find_unknown_values(tree: nodes.Template, values: Mapping[str, tuple[str, ...]]) -> Iterator[TemplateProblem]:
    names = list(tree.find_all(nodes.Name))
    local = {name.name for name in names if name.ctx != "load"} | {macro.name for macro in tree.find_all(nodes.Macro)}
    allowed = {*values, *local, *_BUILT_IN_NAMES, *_list_optional_names(tree)}
    for name in names:
        if name.name not in allowed:
            message = Text(
                f"the variable {name.name} is undefined; a template can use only `app` and the entries under `needs`",
                f"该应用没有名为 {name.name} 的值；模板只能使用 `app` 及本应用的需求",
            )
            yield TemplateProblem(name.lineno, message, suggest_value(name.name, values))
    for owner, field in _list_field_accesses(tree):
        if owner.name in local or (fields := values.get(owner.name)) is None:
            continue
        message = Text(f"{owner.name} has no field {field}", f"{owner.name} 没有名为 {field} 的字段")
        if fields and field not in fields and field not in _MAPPING_METHODS:
            yield TemplateProblem(owner.lineno, message, suggest_value(field, fields))
        elif not fields and not hasattr(str, field):
            fix = Text(f"a secret is plain text: write {owner.name} alone", f"密钥是纯文本：请只写 {owner.name}")
            yield TemplateProblem(owner.lineno, message, fix)


def _list_optional_names(tree: nodes.Template) -> Iterator[str]:
    """Yield the variables that a template guards with `is defined` or `default`, and that may thus be undefined."""
    for guard in (*tree.find_all(nodes.Test), *tree.find_all(nodes.Filter)):
        if guard.name in {"defined", "undefined", "default", "d"} and isinstance(guard.node, nodes.Name):
            yield guard.node.name


def _list_field_accesses(tree: nodes.Template) -> Iterator[tuple[nodes.Name, str]]:
    """Yield the name and the field of each `name.field` and `name["field"]`."""
    for attribute in tree.find_all(nodes.Getattr):
        if isinstance(attribute.node, nodes.Name) and not attribute.attr.startswith("__"):
            yield attribute.node, attribute.attr
    for item in tree.find_all(nodes.Getitem):
        if isinstance(item.node, nodes.Name) and isinstance(item.arg, nodes.Const) and isinstance(item.arg.value, str):
            yield item.node, item.arg.value
