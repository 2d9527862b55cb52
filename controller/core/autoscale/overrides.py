"""A person's override of the count of a pool: whether it is possible, and its entry in ``evenkeel-replicas``."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale import counts
from controller.core.autoscale.replicas import (
    MAX_OWNER,
    MAX_REASON,
    PoolCount,
    parse_counts,
    stored_length,
)
from controller.core.migration import share
from controller.core.model import manager, tag_values, tags
from controller.core.model.autoscale import State
from controller.core.model.pools import read_pools
from controller.core.protection import limits
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.rollout.progress import key_of_pool

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.autoscale import Override
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet, Pool


def refusal(context: PlanningContext, pool: Pool, override: Override) -> str | None:
    """Return why a pool of the context cannot have this override."""
    fleet, rules = context.fleet, pool.autoscale
    wanted = counts.with_spare(fleet, pool, override.replicas)
    others = sum(counts.most_replicas(one) for one in fleet.pools if one.name != pool.name)
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    value = with_override(context, pool, override)[tags.REPLICAS]
    is_full = len(tag_values.with_value(found, tags.REPLICAS, value)) > tags.TAG_LIMIT
    objections = (
        (fleet.absent, "its spec has state: Absent"),
        (fleet.suspended, "it is suspended"),
        (fleet.quorum is not None, "it is a voting group, whose size only its spec may change"),
        (rules and wanted > rules.max_replicas, f"maxReplicas is {rules and rules.max_replicas}"),
        (rules and wanted < rules.min_replicas, f"minReplicas is {rules and rules.min_replicas}"),
        (
            not rules and wanted + others > limits.set_limit(fleet),
            f"a scale set can have at most {limits.set_limit(fleet)} VMs",
        ),
        (
            stored_length(override.reason) > MAX_REASON,
            f"the reason is longer than {MAX_REASON} characters",
        ),
        (
            stored_length(override.owner) > MAX_OWNER,
            f"the owner is longer than {MAX_OWNER} characters",
        ),
        (is_full, f"its scale set has no room for the tag {tags.REPLICAS}"),
        (
            len(tag_values.split(value)) > tag_values.MAX_PARTS,
            "too many of its pools have an override",
        ),
    )
    return next((words for applies, words in objections if applies), None)


def needed_consent(context: PlanningContext, pool: Pool, override: Override) -> str | None:
    """Return why the deletions of an override would need an approval if a spec asked for them."""
    existing = counts.count_members(context.fleet, context.observed)
    existing[pool.name] += _old_vms_of(context.fleet, context.observed, pool)
    # These count for no approval until they have their tags back.
    untagged = len(context.members_of(pool, context.unclaimed))
    existing[pool.name] += untagged
    total = counts.with_spare(context.fleet, pool, override.replicas)
    joining = _joining(context, pool, total)
    existing[pool.name] += joining
    # A minimum deletes VMs too, if an edit that waits for approval has lowered the number.
    deleted = existing[pool.name] - max(total, pool.wanted.total * override.is_minimum)
    if limits.is_large_deletion(deleted, existing.total()):
        return (
            f"{deleted} of {existing.total()} VMs would be deleted, which is more than "
            f"{limits.APPROVAL_SHARE_PERCENT} % and more than {limits.APPROVAL_COUNT}"
        )
    # The way back to ``replicas`` needs no approval, and without this pool the rest of an edit may need none either.
    # An autoscaled pool may shrink without an approval, so only the VMs that join it count.
    surplus = joining if pool.autoscale else existing[pool.name] - pool.wanted.left
    will_wait = joining or (untagged > 0 and limits.is_large_deletion(surplus, existing.total()))
    if surplus <= 0 or not (will_wait or is_scale_in_unapproved(context)):
        return _consent_for_migration(context)
    return (
        f"{surplus} of {existing.total()} VMs would be deleted when the override ends, "
        "for an edit that waits for approval"
    )


def _consent_for_migration(context: PlanningContext) -> str | None:
    """A migration that is paused or goes back asks for no approval yet, and under an override it never would."""
    observed, resumed = context.observed, share.resumed(context.fleet)
    if resumed.migration == context.fleet.migration:
        return None
    fleet = counts.with_counts(resumed, observed)
    new = counts.count_members(fleet, observed).total()
    existing = new + share.old_vms_in_place(fleet, observed, new)
    # A lower override ends with this one.
    removed = existing - sum(max(pool.wanted.left, pool.replicas) for pool in fleet.pools)
    if not limits.is_large_deletion(removed, existing):
        return None
    return f"{removed} of {existing} VMs would be deleted when the migration continues and the override ends"


def _joining(context: PlanningContext, pool: Pool, count: int) -> int:
    """Count the VMs of removed pools that a pool with this count would take. Their deletion needs an approval."""
    fleet, outside = context.fleet, context.by_phase.outside
    pools = tuple(one.supposing(count) if one.name == pool.name else one for one in fleet.pools)
    assigned = read_pools(replace(fleet, pools=pools), context.observed, now=context.now)
    return sum(vm.name in assigned for vm in outside)


def _old_vms_of(fleet: Fleet, observed: Observed, pool: Pool) -> int:
    """The old VMs of a migration have no pool. Those that the other pools do not need count for this one."""
    others = (other for other in fleet.pools if other.name != pool.name)
    wanted = Counter({other.name: other.wanted.total for other in others})
    existing = counts.count_members(fleet, observed)
    lacking = wanted - existing
    return max(0, share.old_vms_in_place(fleet, observed, existing.total()) - lacking.total())


def override_of(context: PlanningContext, pool: Pool) -> Override | None:
    """Return the override of a pool, also one that the spec of this process would end."""
    found = _stored(context).get(key_of_pool(pool.name))
    override = found.state.override if found else None
    return override if override and override.until > context.now else None


def with_override(
    context: PlanningContext, pool: Pool, override: Override | None
) -> dict[str, str]:
    """Return the tag ``evenkeel-replicas`` with its new value. None cancels the override. The entries of other pools stay as they are."""
    fleet, observed, key = context.fleet, context.observed, key_of_pool(pool.name)
    stored, is_foreign = _stored(context), _has_other_spec(context)
    existing = counts.count_members(fleet, observed)[pool.name]
    if override is None:
        if key in stored:
            stored[key] = counts.without_override(
                stored[key], pool.autoscale, existing, context.now
            )
        return {tags.REPLICAS: counts.formatted(fleet, observed, stored)}
    entry = stored.get(key) if is_foreign else counts.read_counts(fleet, observed).get(pool.name)
    old = _old_vms_of(share.resumed(fleet), observed, pool)
    before = existing + old if is_foreign else pool.wanted.total
    entry = entry or PoolCount(State(before), existing)
    first = entry.state.override
    # The VMs of the first override remain those of an override, unless demand has passed it.
    is_continued = (
        first and pool.autoscale and (first.earlier or 0) <= entry.count <= first.replicas
    )
    first = first if entry.is_unconfirmed or is_continued else None
    entry = counts.without_override(entry, pool.autoscale, existing, context.now)
    total = counts.with_spare(fleet, pool, override.replicas)
    override = replace(override, replicas=total, earlier=first.earlier if first else entry.count)
    fixed = None if pool.autoscale else pool.replicas
    if is_foreign:
        # Only an entry that the daemon has confirmed tells its ``replicas``.
        fixed = None if entry.is_unconfirmed else entry.state.spec_replicas
    entry = entry.with_state(replace(entry.state, override=override, spec_replicas=fixed))
    wanted = max(override.replicas, entry.count if override.is_minimum else 0)
    entry = entry.changed_to(wanted, context.now)
    highest, is_unconfirmed = max(entry.highest, existing), is_foreign and fixed is None
    stored[key] = replace(entry, highest=highest, is_unconfirmed=is_unconfirmed)
    return {tags.REPLICAS: counts.formatted(fleet, observed, stored)}


def _stored(context: PlanningContext) -> dict[str, PoolCount]:
    return parse_counts(tag_values.read(context.observed, tags.REPLICAS))


def _has_other_spec(context: PlanningContext) -> bool:
    """Whether a daemon uses another spec, whose ``replicas`` must not be taken for an edit that ends the override."""
    scale_set = context.observed.scale_set
    record = manager.parse(scale_set.tags.get(tags.MANAGER)) if scale_set else None
    is_valid = record is not None and record.is_valid(context.now)
    return record is not None and is_valid and not record.is_for(context.fleet.spec_digest)
