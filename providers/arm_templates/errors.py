"""The error of a template that cannot be evaluated."""

from __future__ import annotations

from providers.errors import ProviderError


class TemplateError(ProviderError):
    """The template, or an expression in it, is invalid or not supported."""

    def __init__(self, message: str) -> None:
        super().__init__("InvalidTemplate", message)
