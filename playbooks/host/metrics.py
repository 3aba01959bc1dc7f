"""Writes the text format of Prometheus, for the hosts and the controller."""

_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def format_sample(name: str, value: float | str, /, **labels: object) -> str:
    """Return the line of one sample."""
    return f"{name}{{{format_labels(**labels)}}} {value}\n" if labels else f"{name} {value}\n"


def format_labels(**labels: object) -> str:
    """Return labels without their braces. The node exporter drops a whole file for one value that is not UTF-8."""
    text = ",".join(f'{name}="{str(value).translate(_ESCAPES)}"' for name, value in labels.items())
    return text.encode(errors="replace").decode()


def format_header(name: str, description: str = "", kind: str = "gauge") -> str:
    """Return the HELP and TYPE lines of a metric.

    A metric that is in several files needs a description. The node exporter drops a metric whose descriptions differ,
    and its default description names the file.
    """
    return (f"# HELP {name} {description}\n" if description else "") + f"# TYPE {name} {kind}\n"
