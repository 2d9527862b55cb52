"""Actions with ``--server``: the daemon makes the plan, the user confirms it, and the daemon carries it out."""

from __future__ import annotations

import os
from dataclasses import dataclass
from ipaddress import ip_address
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlsplit

from controller.cli.handlers.daemon_client import Server
from controller.cli.options.server import TOKEN_VARIABLE
from controller.cli.output.action_text import is_agreed, painted_diff, proposal_lines
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import legible
from controller.cli.output.suggested_command import suggested_command
from controller.engine.actions.table import ActionName
from controller.engine.system.clock import WallClock
from providers.encodings import decode_text, read_limited

if TYPE_CHECKING:
    from pathlib import Path

    from controller.cli.output.printer import Printer
    from controller.engine.actions.requests import ActionRequest
    from providers.base import Document

_MAX_TOKEN_BYTES = 4096
_MAX_PLANS = 10
"""How often a plan may change between its display and its confirmation."""
_POLL_SECONDS, _POLLS = 3.0, 200
"""A running deletion is waited for ten minutes."""
_EXIT_CODES = {"BadRequest": Exit.USAGE, "Busy": Exit.THROTTLED, "Unavailable": Exit.THROTTLED}


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoteOptions:
    """The daemon at ``url``, and how to act there. ``yes``: each plan counts as confirmed."""

    url: str
    printer: Printer
    token_file: Path | None = None
    insecure_http: bool = False
    dry_run: bool = False
    yes: bool = False


def act_at_daemon(options: RemoteOptions, request: ActionRequest) -> int:
    """Show the plan of an action, have it confirmed and carried out, and return the exit code. Raises ``CommandError``."""
    printer, action = options.printer, _Action(options, request, read_token(options))
    answer = action.ask(request.parameters())
    for _ in range(_MAX_PLANS):
        if "ticket" not in answer:
            _print_result(answer, printer)
            return Exit.DONE
        if printer.output == "text":
            printer.data("\n".join(proposal_lines(answer, printer.out)))
        elif options.dry_run or not options.yes:
            _print_result(answer, printer)
        if options.dry_run:
            return Exit.DONE
        _check_confirmed(options, request, answer)
        answer = action.confirm(answer["ticket"])
        if answer["done"]:
            _print_result(answer, printer, is_shown=True)
            return Exit.DONE
        printer.message("evenkeel: the plan has changed since it was shown; this is the new one")
    raise CommandError(
        "the plan keeps changing, so nothing was done",
        hint="pause the rollout or the fleet first",
        code=Exit.THROTTLED,
    )


@dataclass(frozen=True, slots=True)
class _Action:
    options: RemoteOptions
    request: ActionRequest
    token: str

    def ask(self, body: Document) -> dict[str, Any]:
        return self._checked(self._post(body))

    def confirm(self, ticket: str) -> dict[str, Any]:
        """Return the result, or the new plan. While a deletion runs, the ticket stays valid."""
        answer = self._post({"ticket": ticket})
        for poll in range(_POLLS):
            if answer.get("code") != "Busy":
                break
            if poll == 0:
                self.options.printer.message("evenkeel: waiting for a deletion to end")
            WallClock().wait(_POLL_SECONDS)
            answer = self._post({"ticket": ticket})
        return answer if answer.get("code") == "PlanChanged" else self._checked(answer)

    def _post(self, body: Document) -> dict[str, Any]:
        fleet = quote(self.request.key, safe="", errors="replace")
        path = f"/api/v1/fleets/{fleet}/actions/{self.request.action}"
        server = Server(self.options.url, self.options.printer)
        return server.post(path, body, self.token, changes="ticket" in body)

    def _checked(self, answer: dict[str, Any]) -> dict[str, Any]:
        if "error" not in answer:
            return answer
        printer, code, hint = self.options.printer, answer.get("code"), answer.get("hint", "")
        if code == "Unauthorized" and not self.token:
            hint = f"name a file with your token in --token-file, or set {TOKEN_VARIABLE}"
        command = ""
        if code == "EditByHand":
            printer.message(painted_diff(answer["edit"]["diff"], printer.err))
            request = self.request
            pool = ["--pool", request.pool] if request.pool else []
            timed = [*pool, "--replicas", str(request.replicas), "--for", "12h"]
            command = suggested_command("scale", request.key, options=timed)
        raise CommandError(
            legible(str(answer["error"])),
            hint=legible(str(hint)),
            command=command,
            code=_EXIT_CODES.get(str(code), Exit.ERROR),
        )


def _check_confirmed(
    options: RemoteOptions, request: ActionRequest, answer: dict[str, Any]
) -> None:
    """Raise ``CommandError`` unless the user agrees. A script has to name what it approves."""
    is_open_approval = request.action is ActionName.APPROVE and not request.approval
    if options.yes and not is_open_approval:
        return
    if options.printer.output == "text" and is_agreed("Carry this out?", options.printer):
        return
    if not is_open_approval:
        raise CommandError("nothing was changed", hint="to confirm without a question, add --yes")
    token = answer["parameters"]["approval"]
    raise CommandError(
        "nothing was approved",
        hint="to approve this plan, name its token:",
        command=suggested_command("approve", request.key, token, options=["--yes"]),
    )


def _print_result(answer: dict[str, Any], printer: Printer, *, is_shown: bool = False) -> None:
    """``is_shown``: the notes were printed with the plan."""
    if printer.output != "text":
        # With the keys of the same command without a daemon.
        own = {key: value for key, value in answer.items() if key not in {"ticket", "details"}}
        printer.document({**own, **answer["details"]})
        return
    lines = [answer["headline"], *(() if is_shown else answer["notes"])]
    printer.data("\n".join(printer.out.wrap(legible(line)) for line in lines))


def read_token(options: RemoteOptions) -> str:
    """Return the user's token; empty if there is none, because a proxy may name the user."""
    file, origin = options.token_file, options.token_file or TOKEN_VARIABLE
    try:
        given = decode_text(read_limited(file, _MAX_TOKEN_BYTES)) if file else None
    except OSError as error:
        raise CommandError(f"{file} cannot be read: {error.strerror}", code=Exit.USAGE) from error
    token = (os.environ.get(TOKEN_VARIABLE, "") if given is None else given).strip()
    if (file and not token) or " " in token or not token.isprintable():
        raise CommandError(f"{origin} must contain only your token, as one word", code=Exit.USAGE)
    if token and not (options.insecure_http or _is_private(options.url)):
        raise CommandError(
            f"the token would be sent unencrypted to {options.url}, so nothing was sent",
            hint="use https, or a tunnel to this machine such as `kubectl port-forward`; if you trust the "
            "network, add --insecure-http",
            code=Exit.USAGE,
        )
    return token


def _is_private(url: str) -> bool:
    """Whether nobody on the network can read a request to this address."""
    parts = urlsplit(url)
    if parts.scheme == "https" or parts.hostname == "localhost":
        return True
    try:
        return ip_address(parts.hostname or "").is_loopback
    except ValueError:
        return False
