"""Runs reads of whole Azure resources for a command, and turns their errors into messages and exit codes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.cli.handlers.open_provider import FAILURE_CODES, open_provider
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.model.phrases import some
from controller.engine.pass_report import failure_verdict
from controller.formats.views.error_explanations import explain_failure
from controller.formats.views.phrases import counted
from controller.importing.commented_yaml import visible
from controller.importing.reading import Reader, ResourceReader
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from controller.cli.options.definitions import ProviderOptions


def need_azure(source: ProviderOptions, command: str) -> None:
    """Raise a usage error unless the provider is Azure."""
    if source.provider != "azure":
        raise CommandError(
            f"{command} reads Azure, but the provider is {source.provider or 'not set'}",
            hint="add --provider azure, or set EVENKEEL_PROVIDER=azure; for the emulator, add --arm-url too",
            code=Exit.USAGE,
        )


async def only_subscription(reader: Reader) -> str:
    """Return the one subscription that the identity can use. Raises ``CommandError`` if there are more, or none."""
    found = await reader.subscriptions()
    if len(found) != 1:
        raise CommandError(
            f"the identity can use {counted(len(found), 'subscription')}"
            + (f": {some(found)}" if found else ""),
            hint="choose one with --subscription or AZURE_SUBSCRIPTION_ID",
            code=Exit.USAGE,
        )
    return found[0]


def read_azure[T](source: ProviderOptions, work: Callable[[Reader], Coroutine[Any, Any, T]]) -> T:
    """Run ``work`` with a connection that refuses changes. Raises ``CommandError`` if a read fails."""
    with open_provider(source, read_only=True) as composition:
        provider = composition.provider
        if not isinstance(provider, ResourceReader):
            raise CommandError(f"the provider {source.provider} cannot read whole resources")
        try:
            return composition.run(work(Reader(provider, composition.clock)))
        except ProviderError as error:
            lines = map(visible, explain_failure(error.code, error.message))
            raise CommandError(
                "\n".join(("Azure could not be read completely, so nothing was written", *lines)),
                code=FAILURE_CODES.get(failure_verdict(error), Exit.ERROR),
            ) from error
