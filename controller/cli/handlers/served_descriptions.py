"""The texts that the daemon serves, with that of ``rollout status``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.cli.handlers.rollout_status import status_of
from controller.cli.output.daemon_text import DaemonDescriptions
from controller.cli.output.rollout_text import status_document, status_lines
from controller.cli.output.screen import Screen
from controller.formats.views.phrases import moment

if TYPE_CHECKING:
    from controller.engine.daemon.state_store import FleetState
    from providers.base import Document


class ServedDescriptions(DaemonDescriptions):
    """Adds the status of rollouts, from the last pass of the daemon."""

    def rollout(self, state: FleetState, width: int) -> tuple[str, Document]:
        """Return the text and the document of ``rollout status``. Raises LookupError if there is no plan."""
        fleet, report = state.accepted_spec.fleet, state.last_plan_report
        if fleet is None or report is None or report.status is None:
            raise LookupError(f"fleet {state.label} has not been observed yet")
        screen, freeze = Screen().with_columns(width), state.accepted_spec.freeze
        notes = [f"The fleet is frozen: {freeze.detail}"] if freeze else []
        if state.has_new_spec or report is not state.report:
            notes.append(
                f"This is the state of {moment(report.ended_at)}; no pass has succeeded since."
            )
        status = status_of(replace(fleet, label=state.label), report)
        lines = [*status_lines(status, screen), *(screen.wrap(one, "  ") for one in notes)]
        return "\n".join(lines), {**status_document(status), "notes": [*notes]}
