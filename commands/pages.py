"""The templates of the commands' HTML pages, which share the styles and macros of the drill report."""

from functools import cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from jinja2 import Environment


@cache
def load_page_templates() -> Environment:
    from jinja2 import ChoiceLoader, PackageLoader

    from dr_drills.evidence.report.page import TEMPLATES

    loaders = [PackageLoader("commands"), PackageLoader("dr_drills.evidence.report")]
    return TEMPLATES.overlay(loader=ChoiceLoader(loaders))
