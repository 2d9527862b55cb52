"""Checks hooks and receivers without calling them: a call may drain a VM or wake a person."""

from __future__ import annotations

import asyncio
import os
import shutil
import ssl
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from controller.core.doctor.checks import Topic
from controller.engine.hooks.hook_definition import hooks_of
from controller.engine.hooks.hook_request import NotSentError, read_token, trusted_certificates

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.doctor.checks import Check
    from controller.engine.hooks.hook_definition import HookDefinition
    from controller.engine.notifications.receiver import Receiver
    from controller.spec.values import Fleet

_PORTS = {"http": 80, "https": 443}


async def read_hooks(
    fleets: Sequence[Fleet], defined: Mapping[str, HookDefinition], environment: Mapping[str, str]
) -> list[Check]:
    """Check the hooks of the config file, and that it has those of the specs."""
    found = [
        Topic("hook", name).failed(
            f"fleet {fleet.title} names it, but it is not defined",
            "add it below `hooks` in the config file (--config, by default /etc/evenkeel/config.yaml)",
        )
        for fleet in fleets
        for name in hooks_of(fleet)
        if name not in defined
    ]
    for name, hook in defined.items():
        topic = Topic("hook", name)
        found.append(
            _program(topic, hook, environment)
            if hook.command
            else await _url(topic, hook, environment)
        )
    return found


async def read_receiver(name: str, receiver: Receiver, environment: Mapping[str, str]) -> Check:
    """Check a receiver whose URL is valid."""
    access = receiver.access
    if receiver.url_env:
        access = replace(access, url=environment[receiver.url_env].strip())
    return await _url(Topic("receiver", name), access, environment)


def _program(topic: Topic, hook: HookDefinition, environment: Mapping[str, str]) -> Check:
    program = str(hook.directory / hook.target) if os.sep in hook.target else hook.target
    if shutil.which(program, path=environment.get("PATH", os.defpath)) is None:
        return topic.failed(
            f"{program} does not exist, or is not executable",
            "install it, make it executable with chmod +x, or correct the config file",
        )
    if unset := [name for name in hook.pass_env if name not in environment]:
        words = f"it would not get {', '.join(unset)}"
        return topic.warning(words, "set these variables, or remove them from the config file")
    return topic.ok(f"{program} is executable; it was not run")


async def _url(topic: Topic, access: HookDefinition, environment: Mapping[str, str]) -> Check:
    remedy = "start the service, open the firewall, or correct the URL"
    try:
        read_token(access, environment)
        await _connect(access)
    except NotSentError as error:
        return topic.failed(str(error), "supply it as the config file names it")
    except ssl.SSLError as error:
        words = f"the TLS handshake with {access.target} failed: {error.reason}"
        return topic.failed(words, "name the CA of its certificate in `caFile`, or correct the URL")
    except TimeoutError:
        words = f"no answer from {access.target} within {access.timeout_seconds:g} s"
        return topic.failed(words, remedy)
    except (OSError, ValueError) as error:
        return topic.failed(f"cannot connect to {access.target}: {_reason(error)}", remedy)
    return topic.ok(f"{access.target} accepts connections; nothing was sent")


async def _connect(access: HookDefinition) -> None:
    parts = urlsplit(access.url)
    trust = trusted_certificates(access) if parts.scheme == "https" else None
    async with asyncio.timeout(access.timeout_seconds):
        _, writer = await asyncio.open_connection(
            parts.hostname, parts.port or _PORTS[parts.scheme], ssl=trust
        )
    writer.transport.abort()


def _reason(error: Exception) -> str:
    code = getattr(error, "errno", None) or 0
    return (
        os.strerror(code) if code > 0 else getattr(error, "strerror", None) or "no address answers"
    )
