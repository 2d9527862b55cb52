"""An error in one spec affects only its own fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import FreezeReason
from providers.base import InstallExtension, PowerOperation, TrafficChange

if TYPE_CHECKING:
    from providers.base import ScaleSetRef
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth
    from tests.harness.simulation.process import Process

_OWN_SPEC_REASONS = frozenset(
    {
        FreezeReason.SPEC_BROKEN,
        FreezeReason.SPEC_VANISHED,
        FreezeReason.SOURCE_INCOMPLETE,
        FreezeReason.CLAIMED_TWICE,
    }
)
"""Reasons of freezes that are caused by the fleet's own spec."""
_MISSING = frozenset({"ScaleOut", "Evicted", "FailedCreate", "SlotEmpty"})
"""Reasons for a VM that its pool lacks, as opposed to the successor of one that it has."""
_COMPANIONS = ({"BackupMissing"}, {"AssociationMissing"})


def only_valid_specs(truth: GroundTruth, process: Process, change: Change) -> None:
    """I15: no change is made for a spec that was not valid in the last commit that its process had read.

    A fleet with ``autoscale`` still grows by its last valid spec.
    """
    intent = change.intent
    if intent is None or intent.fleet is None:
        return
    if intent.fleet.pools[0].autoscale and _only_adds(change, set(intent.reasons.values())):
        return
    observation_received = truth.view(process, change.ref).pass_started_at
    valid = truth.world.history.valid(process, observation_received)
    if valid is not None and intent.fleet.spec_digest not in valid:
        truth.world.report(
            "I15", f"{change.verb} of {change.ref.name} for a spec that was missing or invalid"
        )


def _only_adds(change: Change, reasons: set[str]) -> bool:
    """Whether a change only brings a missing VM into service, or writes records."""
    request = change.request
    if isinstance(request, TrafficChange):
        return not request.stop
    if request is PowerOperation.START:
        return reasons == {"WarmPool"}
    if change.verb in {"create", "prepare"}:
        return reasons <= _MISSING
    is_set_up = isinstance(request, InstallExtension) or reasons in _COMPANIONS
    return change.verb == "putGroup" or is_set_up


def others_not_frozen(truth: GroundTruth, process: Process, ref: ScaleSetRef, freeze: str) -> None:
    """I15: no fleet is frozen because of an error in the spec of another one."""
    commit = truth.world.history.latest.get(process)
    if freeze not in _OWN_SPEC_REASONS or commit is None or truth.world.second_repository.commits:
        return
    specs = truth.world.repository.specs_of(commit)
    # A second spec may claim the scale set while its own spec is truncated before the name of the set, or of the fleet.
    broken, valid = ({one.name for one in group} for group in (specs.broken, specs.fleets))
    is_unnamed = freeze == FreezeReason.CLAIMED_TWICE and None in broken and ref.name not in valid
    if ref.name in broken or is_unnamed:
        return
    if ref.id.lower() in {one.ref.id.lower() for one in specs.fleets}:
        truth.world.report("I15", f"{ref.name} is frozen ({freeze}) although its spec is valid")
