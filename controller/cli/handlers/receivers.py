"""The receivers of the running command: checks their secrets, starts their task, and sends a test."""

from __future__ import annotations

import asyncio
import os
import socket
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.cli.config.fields import FieldError, check_private_url
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.status.alerts import Kind
from controller.core.status.notifications import Notification, Sent, State
from controller.engine.notifications.delivery import deliver
from controller.engine.notifications.notifier import Notifications, Surroundings
from controller.engine.observe.template_stores import DocumentTemplateStore
from controller.engine.system.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.suggestions import Invocation
    from controller.engine.daemon.pass_log import PassLog
    from controller.engine.daemon.state_store import StateStore
    from controller.engine.notifications.receiver import Receiver
    from controller.engine.setup.compose import Composition
    from controller.engine.system.state_directory import StateDirectory


def check_urls(receivers: Mapping[str, Receiver]) -> None:
    """Raise CommandError if the variable of a receiver has no usable URL."""
    for name, one in receivers.items():
        url = os.environ.get(one.url_env, "").strip()
        try:
            if one.url_env:
                check_private_url(url)
        except FieldError as error:
            words = f"receiver {name}: the variable {one.url_env} {error if url else 'is not set'}"
            hint = error.remedy or "set it to the URL of the webhook"
            raise CommandError(words, code=Exit.USAGE, hint=hint) from None


def start_notifications(
    receivers: Mapping[str, Receiver],
    store: StateStore,
    composition: Composition,
    state: StateDirectory,
    log: PassLog,
    *,
    simulated: bool,
    invocation: Invocation | None = None,
) -> asyncio.Task[None]:
    """Start the task that notifies the receivers until it is cancelled."""
    around = Surroundings(
        view=store.view,
        deliver=partial(
            deliver, environment=os.environ, simulated=simulated, invocation=invocation
        ),
        clock=composition.clock,
        timer=composition.monotonic_clock,
        host=state.host,
        file=state.path / f"notifications{'-simulated' if simulated else ''}.json",
        log=lambda **facts: log.line("notify", composition.clock.now, **facts),
        host_name=socket.gethostname(),
    )
    templates = composition.services.templates
    if isinstance(templates, DocumentTemplateStore) and templates.is_shared:
        around = replace(around, documents=templates.documents, scope=templates.scope)
    return asyncio.create_task(Notifications(receivers, around).run())


async def send_test(receiver: Receiver) -> str:
    """Send an alert about a fleet that does not exist, and resolve it. Return the problem; empty without one."""
    now = WallClock().now
    record = Sent("test", Kind.STALLED, "test", (), now, now)
    firing = Notification(State.FIRING, record, "This is a test of Evenkeel's notifications.")
    send = partial(deliver, receiver, environment=os.environ, simulated=True)
    return await send([firing]) or await send([Notification(State.RESOLVED, record)])
