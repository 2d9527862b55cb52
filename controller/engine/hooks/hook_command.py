"""Runs a hook that is a command."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from controller.core.model.hooks import HookResult
from controller.engine.hooks.hook_reply import MAX_OUTPUT_BYTES, Reply, failure
from controller.engine.system.programs import Capture, run_program
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.hooks.hook_definition import HookDefinition

if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)

_RESULTS = {0: HookResult.DONE, os.EX_TEMPFAIL: HookResult.PENDING}


async def run_command(hook: HookDefinition, body: bytes, environment: Mapping[str, str]) -> Reply:
    """Run the command with ``body`` as its input. If this is cancelled, its process group is killed."""
    try:
        finished = await run_program(
            hook.command,
            directory=hook.directory,
            environment=environment,
            pass_env=hook.pass_env,
            capture=Capture(MAX_OUTPUT_BYTES),
            stdin=body,
        )
    except OSError as error:
        return failure(f"cannot run {error.filename or hook.target}: {error.strerror}")
    code = finished.code
    problem = f"ended by signal {-code}" if code < 0 else f"exit code {code}"
    result = _RESULTS.get(code, HookResult.FAILED)
    return Reply(result, "" if code in _RESULTS else problem, finished.output, finished.secrets)
