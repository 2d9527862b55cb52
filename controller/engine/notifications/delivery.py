"""Sends one request to a receiver. Problems never quote its URL, which is usually the secret."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.hooks import HookResult
from controller.core.model.suggestions import Invocation
from controller.engine.hooks.hook_request import NotSentError, post, read_token
from controller.engine.notifications.bodies import Sender, body_of
from controller.engine.notifications.receiver import Format

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.status.notifications import Notification
    from controller.engine.notifications.receiver import Receiver


async def deliver(
    receiver: Receiver,
    batch: Sequence[Notification],
    *,
    environment: Mapping[str, str],
    simulated: bool,
    invocation: Invocation | None = None,
) -> str:
    """Send a batch. Return why the receiver has not accepted it; empty if it has."""
    access, sender = receiver.access, Sender(simulated, invocation=invocation or Invocation())
    if receiver.url_env:
        access = replace(access, url=environment.get(receiver.url_env, "").strip())
    try:
        if receiver.format is Format.PAGER_DUTY:
            sender = replace(sender, token=read_token(access, environment))
            access = replace(access, token_env="", token_file="")
        body = json.dumps(body_of(receiver.format, batch, sender)).encode()
        async with asyncio.timeout(access.timeout_seconds):
            reply = await post(access, body, environment, any_success=True)
    except NotSentError as error:
        return str(error)
    except TimeoutError:
        return f"no answer from {access.target} within {access.timeout_seconds:g} s"
    except Exception as error:  # noqa: BLE001 -- the text may have the URL
        return f"cannot call {receiver.target}: {type(error).__name__}"
    if reply.result is HookResult.DONE:
        return ""
    return replace(reply, secrets=(*reply.secrets, sender.token)).message
