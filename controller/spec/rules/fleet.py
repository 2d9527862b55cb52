"""Rules for the fleet as a whole: required fields, names, tags and annotations."""

from __future__ import annotations

from difflib import get_close_matches
from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.model.fleet import APPROVE
from controller.spec.rules.view import SPEC, Finding, duplicates, pools_of
from providers.limits import (
    MAX_TAG_NAME,
    MAX_TAG_VALUE,
    MAX_TAGS,
    MAX_VMS,
    MAX_VMS_MANAGED_IMAGE,
    NOT_IN_TAG_NAMES,
    RESERVED_TAG_PREFIXES,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.control import Suspension
    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.yaml.nodes import Path

_EVENKEEL_PREFIX = "evenkeel-"
_OWN_TAGS = 10
"""Number of tags that are reserved for the controller."""
_OWN_TAGS_WITH_LIFECYCLE = 20
_FOREIGN = (
    ("aks-managed-", "", "Azure Kubernetes Service"),
    ("resourcetype", "service fabric", "Service Fabric"),
)
"""Tags of products that manage their VMs themselves: start of the tag's name, its value, the product."""


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the fleet as a whole."""
    spec = document.spec
    yield from _pools_or_not(spec)
    yield from _duplicates(spec)
    yield from _annotations(document)
    yield from _tags(spec)
    yield from _too_many_replicas(document)
    yield from _conflicting_names(spec)


def _pools_or_not(spec: Spec) -> Iterator[Finding]:
    own = {
        "replicas": spec.replicas,
        "autoscale": spec.autoscale,
        "sizes": spec.sizes,
        "spot": spec.spot,
        "template": spec.template,
        "sizeAllocation": spec.size_allocation,
    }
    if spec.pools is not None:
        given = [name for name, value in own.items() if value is not None]
        if given:
            shown = ", ".join(f"`{name}`" for name in given)
            yield Finding(
                Code.FIELDS_EXCLUDE,
                (*SPEC, "pools"),
                f"`pools` cannot be combined with {shown}",
                "move these fields into each pool, or remove `pools`",
                at_key=True,
                also=tuple((*SPEC, name) for name in given),
            )
        return
    for name in ("replicas", "sizes", "template"):
        if own[name] is None and not (name == "replicas" and spec.autoscale):
            yield Finding(
                Code.MISSING_FIELD,
                (*SPEC, name),
                f"missing required field `{name}` in `spec`",
                f"add `{name}:`, or use `pools`",
                also=((*SPEC, "pools"), (*SPEC, "autoscale" if name == "replicas" else name)),
            )


def _duplicates(spec: Spec) -> Iterator[Finding]:
    lists: dict[Path, tuple[str, ...]] = {
        (*SPEC, "adopt"): spec.adopt,
        (*SPEC, "scaleIn", "remove"): spec.scale_in.remove,
        (*SPEC, "requiredTags"): spec.required_tags,
        (*SPEC, "pools"): tuple(pool.name for pool in spec.pools or ()),
        (*SPEC, "protection", "instances"): tuple(
            entry.name for entry in spec.protection.instances
        ),
        (*SPEC, "limits", "overrides"): tuple(entry.guard for entry in spec.limits.overrides),
        (*SPEC, "suspend"): tuple(entry.process for entry in _suspensions(spec)),
    }
    field = {"pools": "name", "instances": "name", "overrides": "guard", "suspend": "process"}
    for path, values in lists.items():
        for index, value in duplicates(values) if values else ():
            below = (field[str(path[-1])],) if path[-1] in field else ()
            yield Finding(
                Code.DUPLICATE_ENTRY,
                (*path, index, *below),
                f"`{value}` is listed twice in `{path[-1]}`",
                "remove one of the entries",
            )


def _annotations(document: FleetDocument) -> Iterator[Finding]:

    for name, value in document.metadata.annotations.items():
        path: Path = ("metadata", "annotations", name)
        if name == APPROVE and not value.strip():
            yield Finding(
                Code.ANNOTATION,
                path,
                f"annotation `{APPROVE}` is empty",
                "copy the token from the plan, or remove the annotation",
            )
        elif name.startswith("evenkeel/") and name != APPROVE:
            similar = get_close_matches(name, [APPROVE], n=1)
            yield Finding(
                Code.ANNOTATION,
                path,
                f"unknown annotation `{name}`",
                f"did you mean `{APPROVE}`?"
                if similar
                else f"the only supported annotation is `{APPROVE}`",
                at_key=True,
            )


def _tags(spec: Spec) -> Iterator[Finding]:
    path: Path = (*SPEC, "tags")
    present = {name.lower() for name in spec.tags}
    for index, name in enumerate(spec.required_tags):
        if name.lower() not in present:
            yield Finding(
                Code.TAG_REQUIRED,
                (*SPEC, "requiredTags", index),
                f"required tag `{name}` is missing in `tags`",
                f"add `{name}:` to `spec.tags`",
                also=(path,),
            )
    yield from _too_many_tags(spec)
    for index, duplicate in duplicates(spec.tags):
        yield Finding(
            Code.TAG_REFUSED,
            (*path, list(spec.tags)[index]),
            f"duplicate tag `{duplicate}`: Azure ignores the case of tag names",
            "remove one of them",
            at_key=True,
        )
    for name, value in spec.tags.items():
        yield from _tag(name, value)


def _too_many_tags(spec: Spec) -> Iterator[Finding]:
    scales = any(pool.autoscale for pool in spec.pools or ()) or spec.autoscale
    has_services = spec.backup or spec.data_collection_rules or spec.gone_hooks
    own = _OWN_TAGS_WITH_LIFECYCLE if has_services or spec.has_lifecycle or scales else _OWN_TAGS
    more = _more_own_tags(spec)
    limit = MAX_TAGS - own - sum(more.values())
    if len(spec.tags) > limit:
        needed = (
            f"{own} of them with `update`, `drain`, `repair`, `rebalance` or `operations`"
            if spec.has_lifecycle
            else f"{own} of them with `autoscale`"
            if scales
            else f"{own} of them with {'`goneHooks`' if spec.gone_hooks else '`backup` or `dataCollectionRules`'}"
            if has_services
            else "ten of them"
        )
        yield Finding(
            Code.TAG_REFUSED,
            (*SPEC, "tags"),
            f"{len(spec.tags)} tags exceed the limit of {limit}",
            f"remove some; Azure allows 50 tags on a resource, and Evenkeel needs {needed}"
            + "".join(
                f", and {'one' if n == 1 else f'{n} more'} for `{field}`"
                for field, n in more.items()
            ),
        )


def _more_own_tags(spec: Spec) -> dict[str, int]:
    """Return the fields that have records of their own, and how many tags each may take."""
    needs = {
        "naming": int(any(one.template and one.template.naming for one in spec.pools or (spec,))),
        "update.image": int(bool(spec.update and spec.update.image)),
        "goneHooks": 2 * bool(spec.gone_hooks),
        "how: Deallocate": 5 * (spec.scale_in.how == "Deallocate"),
    }
    return {field: number for field, number in needs.items() if number}


def _tag(name: str, value: str) -> Iterator[Finding]:
    path: Path = (*SPEC, "tags", name)
    lower = name.lower()
    owner = next(
        (
            owner_name
            for prefix, tag_value, owner_name in _FOREIGN
            if lower.startswith(prefix) and tag_value in {"", value.lower()}
        ),
        None,
    )
    if owner is not None:
        yield Finding(
            Code.FOREIGN_OWNER,
            path,
            f"tag `{name}` belongs to {owner}, which manages its VMs itself",
            "remove the tag, and use a scale set that nothing else manages",
            at_key=True,
        )
    reason = _tag_refusal(lower, name, value)
    if reason:
        yield Finding(
            Code.TAG_REFUSED,
            path,
            f"invalid tag `{name}`: {reason}",
            "use another name or a shorter value",
            at_key=True,
        )


def _tag_refusal(lower: str, name: str, value: str) -> str:
    if lower.startswith(_EVENKEEL_PREFIX):
        return f"names that start with `{_EVENKEEL_PREFIX}` are reserved for Evenkeel"
    if lower.startswith(RESERVED_TAG_PREFIXES):
        return "names that start with `azure`, `microsoft` or `windows` are reserved for Azure"
    if not name or len(name) > MAX_TAG_NAME or not set(name).isdisjoint(NOT_IN_TAG_NAMES):
        return f"names must have 1 to {MAX_TAG_NAME} characters, without `{NOT_IN_TAG_NAMES}`"
    if len(value) > MAX_TAG_VALUE:
        return f"values must have at most {MAX_TAG_VALUE} characters"
    return ""


def _too_many_replicas(document: FleetDocument) -> Iterator[Finding]:
    pools = pools_of(document)
    total = sum(pool.replicas for pool in pools)
    managed = any(
        pool.template is not None and is_managed_image(pool.template.image.id) for pool in pools
    )
    limit = MAX_VMS_MANAGED_IMAGE if managed else MAX_VMS
    if total <= limit:
        return
    remedy = (
        "move the image to a compute gallery, which allows 1,000 VMs"
        if managed and total <= MAX_VMS
        else "split the fleet into several fleets"
    )
    what = " with a managed image" if managed else ""
    largest = max(pools, key=lambda pool: pool.replicas)
    yield Finding(
        Code.TOO_MANY_REPLICAS,
        largest.at("autoscale", "maxReplicas") if largest.autoscale else largest.at("replicas"),
        f"{total:,} replicas; a Flexible scale set{what} can have at most {limit:,} VMs",
        remedy,
    )


def is_managed_image(image_id: str | None) -> bool:
    """Whether an ARM id is that of a managed image, and not of an image in a compute gallery."""
    return image_id is not None and "/galleries/" not in image_id.lower()


def _conflicting_names(spec: Spec) -> Iterator[Finding]:
    # A protection with an end only delays the deletion. Whether it has ended is for the planner to say.
    protected = {entry.name.lower() for entry in spec.protection.instances if entry.until is None}
    for index, name in enumerate(spec.scale_in.remove):
        if name.lower() in protected:
            yield Finding(
                Code.CONTRADICTORY_NAMES,
                (*SPEC, "scaleIn", "remove", index),
                f"`{name}` is listed in `scaleIn.remove` and in `protection.instances`",
                "remove it from one of the lists",
            )


def _suspensions(spec: Spec) -> tuple[Suspension, ...]:
    return () if isinstance(spec.suspend, bool) else spec.suspend
