"""Writing to stdout and stderr, with secrets removed."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

import click

from controller.cli.output.screen import Screen, screen_of
from controller.cli.output.standard_output import write
from controller.cli.output.suggested_command import current_invocation
from controller.formats.redact import redact, redact_text
from controller.formats.text import json_text
from controller.formats.yaml_text import yaml_text

if TYPE_CHECKING:
    from controller.core.model.suggestions import Invocation
    from providers.base import Document, Json

__all__ = ["Printer", "write"]


@dataclass(frozen=True)
class Printer:
    """Writes what a command prints: data to stdout, messages to stderr, both without secrets.

    ``output`` is the format of documents. Not slotted, because the two screens are cached properties.
    """

    output: str = "text"
    verbose: int = 0
    log_format: str = "console"
    color: str = "auto"
    invocation: Invocation = field(default_factory=current_invocation, compare=False)

    @cached_property
    def out(self) -> Screen:
        """The capabilities of stdout."""
        return replace(screen_of(sys.stdout, self.color, os.environ), invocation=self.invocation)

    @cached_property
    def err(self) -> Screen:
        """The capabilities of stderr."""
        return replace(screen_of(sys.stderr, self.color, os.environ), invocation=self.invocation)

    def data(self, text: str) -> None:
        """Write data to stdout, with exactly one line end."""
        write(redact_text(text.rstrip("\n")))

    def line(self, text: str) -> None:
        """Write one line of data, which may be empty, to stdout."""
        write(redact_text(text))

    def document(self, document: Document) -> None:
        """Write a document to stdout, as YAML when that was asked for and as JSON otherwise."""
        self.value(document, self.output)

    def value(self, value: Json, form: str) -> None:
        """Write any JSON value to stdout, as YAML when ``form`` says so and as JSON otherwise."""
        clean = redact(value)
        if form == "yaml":
            write(yaml_text(clean).rstrip("\n"))
        else:
            write(json_text(clean).rstrip("\n"))

    def message(self, text: str) -> None:
        """Write a line to stderr. If that fails, the line is lost, but the command does its work."""
        with suppress(OSError):
            click.echo(redact_text(text), err=True, color=True)
