"""Changes of a template that running VMs can take over: extensions and user data.

First the tag ``evenkeel-template`` of the VM gets the new fingerprint beside the old one, so that a rollback, or another edit,
knows that the VM may have parts of both templates. Then each difference takes one request. In the end the tag gets the new
fingerprint alone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import extensions_in
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import TEMPLATE, VALUE_LIMIT, created_from
from controller.core.rollout import members, versions
from controller.spec.values import Action, ReplacePolicy, without_spelling
from providers.base import InstallExtension, RemoveExtension, SetUserData, TagChange

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool, PoolVersion, Template
    from providers.base import Operation

_IN_PLACE = frozenset({"extensions", "userData"})


@dataclass(frozen=True, slots=True)
class Request:
    """One request of a change in place. ``is_first``: it begins the change, so that none was sent before."""

    what: str
    operation: Operation
    is_first: bool = False


def action_for(context: PlanningContext, pool: Pool, progress: Progress, member: Member) -> Action:
    """Return whether an outdated VM is updated in place or replaced."""
    wanted = members.wanted_version(context, pool, progress)
    if wanted is None or context.fleet.update.replace is ReplacePolicy.ALWAYS:
        return Action.REPLACE
    if _needs_new_vm_anyway(context, pool, progress, member):
        return Action.REPLACE
    key = (action_for, id(wanted.template), pool.name, member.fingerprint)
    is_possible = context.cached(key, lambda facts: _is_possible(facts, wanted, member))
    # Extensions need a running VM.
    if is_possible and classify(member.instance, context.now) is not Phase.FAILED:
        return Action.UPDATE
    return Action.REPLACE


def is_being_replaced(context: PlanningContext, member: Member) -> bool:
    """Whether a rollout has marked a VM for replacement. A process that lacks the earlier template would mark it again and again."""
    record = context.disruption_records.get(member.name)
    return bool(record and record.reason is Reason.DRIFTED and record.action is Action.REPLACE)


def lacks_template(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether the template of a VM or the wanted one is unknown, and nothing else rules out a change in place."""
    if _needs_new_vm_anyway(context, pool, progress, member):
        return False
    wanted = members.wanted_version(context, pool, progress)
    return wanted is None or not _templates_of(context, member)


def _needs_new_vm_anyway(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether something other than the difference of two templates rules out a change in place."""
    is_restarted = (serial_of(member.name) or 0) < progress.oldest
    if is_restarted or member.adopted or not member.fingerprint:
        return True
    wanted = members.wanted_version(context, pool, progress)
    return wanted is not None and (
        created_from(wanted.template, member.fingerprint)
        or not members.has_size(wanted, member)
        or members.has_bad_image(context, pool, progress, member)
    )


def _is_possible(context: PlanningContext, wanted: PoolVersion, member: Member) -> bool:
    had = _templates_of(context, member)
    fits = len(_changing_to(member, wanted.template)) <= VALUE_LIMIT
    return fits and bool(had) and all(_fixed(one) == _fixed(wanted.template) for one in had)


def _templates_of(context: PlanningContext, member: Member) -> list[Template]:
    """Return the templates of which a VM may have parts; none if one of them is unknown."""
    known = context.observed.versions
    found = [versions.find_template(known, one) for one in versions.fingerprints_of(member)]
    return [] if None in found else [one for one in found if one]


def needs_no_new_vm(before: Template, after: Template) -> bool:
    """Whether running VMs can take over an edit of their template."""
    return _fixed(before) == _fixed(after)


def _fixed(template: Template) -> tuple[object, ...]:
    """Return the parts of a template that only a new VM can get.

    Identities are left out: the fingerprint of a VM does not say which it has, so its template may be that of another pool.
    """
    document = {key: value for key, value in template.document.items() if key not in _IN_PLACE}
    return without_spelling(document), template.os


def _changing_to(member: Member, wanted: Template) -> str:
    """Return the value of ``evenkeel-template`` while a VM is being changed. It has at least two fingerprints, the wanted one last."""
    others = (one for one in versions.fingerprints_of(member) if one != wanted.fingerprint)
    return versions.CHANGING.join((*others, wanted.fingerprint))


def next_request(context: PlanningContext, member: Member, wanted: Template, sent: int) -> Request:
    """Return the next request for a VM, after ``sent`` were accepted, not counting those that change its tag."""
    changing = _changing_to(member, wanted)
    if member.fingerprint != changing:
        return Request("begin the update", TagChange({TEMPLATE: changing}), is_first=True)
    last = Request("record the new template", TagChange({TEMPLATE: wanted.fingerprint}))
    requests = (*_differences(_templates_of(context, member), wanted), last)
    return requests[min(sent, len(requests) - 1)]


def _differences(had: Sequence[Template], wanted: Template) -> Iterator[Request]:
    before = [
        {name.lower(): without_spelling(one) for name, one in extensions_in(template)}
        for template in had
    ]
    after = {name.lower() for name, _ in extensions_in(wanted)}
    for name in dict.fromkeys(name for template in had for name, _ in extensions_in(template)):
        if name.lower() not in after:
            yield Request(f"remove extension {name}", RemoveExtension(name))
    # Extensions may read the user data.
    user_data = wanted.document.get("userData")
    if any(one.document.get("userData") != user_data for one in had):
        yield Request("set the user data", SetUserData(str(user_data or "")))
    for name, properties in extensions_in(wanted):
        if any(one.get(name.lower()) != without_spelling(properties) for one in before):
            yield Request(f"install extension {name}", InstallExtension(name, properties))
