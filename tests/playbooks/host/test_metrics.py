"""Tests of the Prometheus text that hosts and the controller write."""

from playbooks.host.metrics import format_sample


def test_any_label_value_stays_on_one_valid_line():
    """Prometheus knows only three escapes, and requires UTF-8. A role or a file may have any name."""
    line = format_sample("size", 3, name='a"b\\c\n泉\udcff', value="x")

    assert line == 'size{name="a\\"b\\\\c\\n泉?",value="x"} 3\n'
