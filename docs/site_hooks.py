"""Hooks of MkDocs, with which pages that are written to be read in the repository also make a site."""

from __future__ import annotations

import logging
import re
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig
    from mkdocs.structure.pages import Page

_log = logging.getLogger("mkdocs.hooks.evenkeel")
_PAGE_LINK = re.compile(r"^- \[([^\]]+)\]\((\w[^)#]*)\)", re.MULTILINE)
_UPWARD_LINK = re.compile(r"\[([^\]]+)\]\((\.\./[^)#]+)[^)]*\)")


def on_config(config: MkDocsConfig) -> None:
    """Make the headings and lists of the first page the navigation."""
    sections = Path(config.docs_dir, "README.md").read_text(encoding="utf-8").split("\n## ")[1:]
    config.nav = ["README.md"]
    for section in sections:
        pages = [{title: path} for title, path in _PAGE_LINK.findall(section)]
        config.nav.append({section.partition("\n")[0]: pages})


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, **_: object) -> str:
    """Replace links to other files of the repository, which the site lacks, by their paths."""
    docs = Path(config.docs_dir).resolve()

    def shown(link: re.Match[str]) -> str:
        text, path = link.groups()
        target = ((docs / page.file.src_uri).parent / path).resolve()
        if target.is_relative_to(docs):
            return link.group()
        if not target.exists():
            _log.warning("%s links to %s, which does not exist", page.file.src_uri, path)
        name = target.relative_to(docs.parent).as_posix()
        return f"`{name}`" if text.strip("`") == name else f"{text} (`{name}`)"

    return _UPWARD_LINK.sub(shown, markdown)
