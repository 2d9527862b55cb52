"""Rules for ``update``: a rollout must be able to proceed, and to notice that its VMs fail."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template
    from controller.spec.model.update import Update
    from controller.spec.yaml.nodes import Path

_UPDATE: Path = (*SPEC, "update")


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for ``update``."""
    update = document.spec.update
    if update is None:
        return
    is_rolling = update.type == "RollingUpdate"
    yield from _followed_image(document, update)
    if is_rolling and is_zero(update.max_surge) and is_zero(update.max_unavailable or 0):
        yield Finding(
            Code.UPDATE,
            (*_UPDATE, "maxSurge"),
            "no VM can be replaced: neither an additional nor a missing VM is allowed",
            "increase `maxSurge` or `maxUnavailable`",
            also=((*_UPDATE, "maxUnavailable"), (*_UPDATE, "type")),
        )
        return
    if update.expire_after_days and update.replace == "Never":
        yield Finding(
            Code.UPDATE,
            (*_UPDATE, "expireAfterDays"),
            "`expireAfterDays` replaces VMs, which `replace: Never` forbids",
            "remove one of them",
        )
    elif is_rolling or update.expire_after_days:
        yield from _missing_health(document)
    yield from _ignored_surge(document, update)
    yield from _ignored_steps(update) if is_rolling else _ignored_without_rollouts(update)


def is_zero(share: int | str) -> bool:
    """Whether a number or percentage of VMs is 0."""
    return _number(share) == 0


def _followed_image(document: FleetDocument, update: Update) -> Iterator[Finding]:
    if update.image is None or not update.image.follow:
        return
    path = (*_UPDATE, "image", "follow")
    forbidding = {
        "type: OnDelete": update.type == "OnDelete",
        "replace: Never": update.replace == "Never",
    }
    for words in filter(forbidding.get, forbidding):
        message = f"`image.follow` replaces VMs, which `{words}` forbids"
        yield Finding(Code.UPDATE, path, message, "remove one of them")
    templates = [pool.template for pool in pools_of(document)]
    if all(one is not None and _is_fixed(one) for one in templates):
        yield _no_effect(
            ("image", "follow"),
            "`image.follow` has no effect, because no template asks for the latest version of its image",
            "write `version: latest`, or the id of a gallery image without a version",
        )


def _is_fixed(template: Template) -> bool:
    """Whether the image certainly has one version. An overlay may name another image."""
    image = template.image
    if "storageProfile" in template.overlay:
        return False
    named = image.id or image.shared_gallery_image_id or image.community_gallery_image_id
    if named is None:
        return (image.version or "latest").lower() != "latest"
    name, _, version = named.lower().partition("/versions/")
    return "galleries/" not in name or version.strip("/") not in {"", "latest"}


def _missing_health(document: FleetDocument) -> Iterator[Finding]:
    for pool in pools_of(document):
        if pool.template is not None and pool.template.health is None:
            where = f" of pool `{pool.name}`" if pool.name else ""
            yield Finding(
                Code.NO_HEALTH,
                _UPDATE,
                f"without `template.health`, a new VM{where} counts as available as soon as it runs, even if its application fails",
                "add `health` to the template, such as `health: {protocol: http, port: 8080, path: /healthz}`",
                severity=Severity.WARNING,
                also=(pool.at("template", "health"),),
                at_key=True,
            )


def _ignored_surge(document: FleetDocument, update: Update) -> Iterator[Finding]:
    missing = update.max_unavailable or 0
    smallest = min((pool.replicas for pool in pools_of(document) if pool.replicas), default=100)
    count = missing if isinstance(missing, int) else smallest * _number(missing) // 100
    if is_zero(update.max_surge) and not count and not document.spec.rebalance:
        yield _no_effect(
            ("maxSurge",),
            "`maxUnavailable` allows less than one missing VM, so one additional VM is created for a replacement",
            "to delete old VMs first, write `maxUnavailable: 1`",
        )


def _ignored_without_rollouts(update: Update) -> Iterator[Finding]:
    given = {
        "steps": update.steps and "steps" in update.model_fields_set,
        "onFailure": "on_failure" in update.model_fields_set,
    }
    for name in filter(given.get, given):
        yield _no_effect((name,), f"`{name}` has no effect with `type: OnDelete`", "remove it")


def _ignored_steps(update: Update) -> Iterator[Finding]:
    totals = [step.members for step in update.steps]
    if totals and is_zero(totals[0]):
        message = "the first step replaces one VM even if `members` is 0"
        remedy = "write 1; to delay a rollout, use the command `rollout pause`"
        yield _no_effect(("steps", 0, "members"), message, remedy)
    for index, (before, total) in enumerate(pairwise(totals), start=1):
        if type(before) is type(total) and _number(total) <= _number(before):
            yield _no_effect(
                ("steps", index, "members"),
                "this step replaces no VM, because `members` includes the VMs of earlier steps",
                f"write more than {before}",
            )


def _number(share: int | str) -> int:
    return int(str(share).removesuffix("%"))


def _no_effect(path: Path, message: str, remedy: str) -> Finding:
    return Finding(
        Code.NO_EFFECT,
        (*_UPDATE, *path),
        message,
        remedy,
        severity=Severity.WARNING,
        also=(_UPDATE,),
    )
