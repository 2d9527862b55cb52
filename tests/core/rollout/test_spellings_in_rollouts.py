"""Another spelling of a template changes no VM."""

from __future__ import annotations

from dataclasses import replace

from controller.core.context.planning_context import build_context
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.core.rollout import in_place
from controller.core.rollout.members import is_outdated
from controller.core.rollout.progress import Progress, State
from controller.core.rollout.versions import version_of, with_versions
from controller.spec.values import Action, Fleet
from tests.harness.builders import NOW, a_member, observed
from tests.spec.spec_texts import WEB, compiled

DISKS = "    dataDisks: [{{lun: {}, sizeGiB: 8}}, {{lun: {}, sizeGiB: 8}}]\n"
HEALTH = "    health: {{protocol: http, path: /h{}}}\n"


def fleet_with(*lines: str) -> Fleet:
    return compiled(WEB + "".join(lines)).fleets[0]


def test_vm_of_the_released_version() -> None:
    """A VM whose tag has the fingerprint of another spelling is up to date if that template is stored."""
    before, after = (fleet_with(DISKS.format(*luns)) for luns in ((1, 0), (0, 1)))
    member = replace(a_member(), fingerprint=before.pools[0].template.exact_fingerprint)
    seen = with_versions(observed([member]), (version_of(before.pools[0]),))
    assert not is_outdated(after.pools[0], seen.members[0])
    assert plan(after, seen, Memory(), NOW).drift == ()


def test_spelling_beside_a_change_in_place() -> None:
    """If the user data is edited together with spellings, the VM stays, and only gets the user data."""
    before = fleet_with(DISKS.format(0, 1), HEALTH.format(""))
    after = fleet_with(
        DISKS.format(1, 0), HEALTH.format(", port: 80"), "    userData: {inline: new}\n"
    )
    old, new = (version_of(one.pools[0]) for one in (before, after))
    tag = f"{old.template.fingerprint}>{new.template.fingerprint}"
    member = replace(a_member(), fingerprint=tag)
    context = build_context(after, with_versions(observed([member]), (old, new)), Memory(), NOW)
    progress = Progress("", "", State.ROLLING)
    assert in_place.action_for(context, after.pools[0], progress, member) is Action.UPDATE
    requests = [in_place.next_request(context, member, new.template, sent).what for sent in (0, 1)]
    assert requests == ["set the user data", "record the new template"]


def test_pools_that_differ_only_in_identities() -> None:
    """A VM is updated in place also if its stored template is that of a pool with another identity."""
    after = fleet_with("    userData: {inline: new}\n")
    old = version_of(fleet_with().pools[0])
    old = replace(old, template=replace(old.template, identity_ids=("/of-another-pool",)))
    member = replace(a_member(), fingerprint=old.template.fingerprint)
    context = build_context(after, with_versions(observed([member]), (old,)), Memory(), NOW)
    progress = Progress("", "", State.ROLLING)
    assert in_place.action_for(context, after.pools[0], progress, member) is Action.UPDATE
