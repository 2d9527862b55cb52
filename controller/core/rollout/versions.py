"""The templates and sizes that pools have or had, and the exact versions of their images."""

from __future__ import annotations

import hashlib
import json
import re
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.tags import created_from
from controller.core.rollout.progress import read_progress
from controller.spec.values import PoolVersion, Template
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Create
    from controller.spec.values import Fleet, Pool, SizeChoice
    from providers.base import Document

CHANGING = ">"
"""Separates fingerprints in the tag ``evenkeel-template`` of a VM that is being changed in place. It may have parts of each template."""

_GALLERY_KEYS = ("id", "sharedGalleryImageId", "communityGalleryImageId")
_FLOATING = re.compile(r"(.*galleries/[^/]+/images/[^/]+)(?:/versions/latest)?/?", re.IGNORECASE)


def version_of(pool: Pool) -> PoolVersion:
    """Return the template and sizes of a pool."""
    return PoolVersion(pool.template, pool.sizes)


def digest_of(version: PoolVersion) -> str:
    """Identify a template and sizes."""
    return _digest(version, version.template.fingerprint)


def has_digest(version: PoolVersion, digest: str) -> bool:
    """Whether this or an earlier version of Evenkeel identifies a template and sizes by a digest."""
    template = version.template
    fingerprints = (template.fingerprint, *template.earlier_fingerprints)
    return any(_digest(version, one) == digest for one in fingerprints)


def _digest(version: PoolVersion, fingerprint: str) -> str:
    text = "|".join((fingerprint, *sorted(one.name.lower() for one in version.sizes)))
    return hashlib.sha256(text.encode()).hexdigest()[:6]


def find_version(versions: Iterable[PoolVersion], digest: str) -> PoolVersion | None:
    """Return the template and sizes with a digest; None if they are unknown."""
    return next((one for one in versions if has_digest(one, digest)), None)


def find_template(versions: Iterable[PoolVersion], fingerprint: str | None) -> Template | None:
    """Return the template with a fingerprint; None if it is unknown."""
    return next((one.template for one in versions if created_from(one.template, fingerprint)), None)


def in_tags(members: Sequence[Member], sizes: Sequence[SizeChoice]) -> Iterator[PoolVersion]:
    """Yield the templates that the tags of VMs name, the most common first, each with the sizes that these VMs have.

    The templates have no content: VMs can be compared with them, but not be created from them. ``sizes`` are those of the spec.
    """
    counts = Counter(member.fingerprint for member in members if not member.adopted)
    for fingerprint, _ in counts.most_common():
        if fingerprint and CHANGING not in fingerprint:
            names = {vm.instance.size for vm in members if vm.fingerprint == fingerprint}
            used = tuple(replace(sizes[0], name=name) for name in sorted(names))
            yield PoolVersion(Template({}, fingerprint), used)


def find_in_tags(
    members: Sequence[Member], sizes: tuple[SizeChoice, ...], digest: str
) -> PoolVersion | None:
    """Return the template of ``in_tags`` that has a digest, with the sizes of the spec or those of its VMs; None if none has."""
    tagged = list(in_tags(members, sizes))
    return find_version((*(replace(version, sizes=sizes) for version in tagged), *tagged), digest)


def fingerprints_of(member: Member) -> list[str]:
    """Return the fingerprint of a VM, or several while it is being changed in place."""
    return member.fingerprint.split(CHANGING) if member.fingerprint else []


def with_versions(observed: Observed, versions: tuple[PoolVersion, ...]) -> Observed:
    """Return the observation with these templates, each also at the VMs that were created from it."""
    if not versions:
        return observed
    fingerprints = {one.fingerprint for one in observed.members}
    known = {one: find_template(versions, one) for one in fingerprints}
    is_assigned = all(one.template is known[one.fingerprint] for one in observed.members)
    if is_assigned and versions == observed.versions:
        return observed
    members = tuple(
        one
        if one.template is known[one.fingerprint]
        else replace(one, template=known[one.fingerprint])
        for one in observed.members
    )
    return replace(observed, members=members, versions=versions)


def with_those_of_spec(fleet: Fleet, versions: Iterable[PoolVersion]) -> tuple[PoolVersion, ...]:
    """Add the templates and sizes of the spec to earlier ones."""
    found: dict[str, PoolVersion] = {}
    for one in (*versions, *map(version_of, fleet.pools)):
        digest = digest_of(one)
        found[digest] = _with_fingerprints_of(one, found.get(digest, one).template)
    return tuple(found.values())


def _with_fingerprints_of(version: PoolVersion, other: Template) -> PoolVersion:
    """Keep the fingerprints that earlier versions of Evenkeel gave to another spelling of the same template."""
    template = version.template
    known = (other.exact_fingerprint, *other.earlier_fingerprints)
    more = tuple(one for one in known if one and not created_from(template, one))
    if not more:
        return version
    earlier = (*template.earlier_fingerprints, *more)
    return replace(version, template=replace(template, earlier_fingerprints=earlier))


def known_templates(fleet: Fleet, observed: Observed) -> list[Template]:
    """Return the templates of the spec, and the earlier ones that are known."""
    return [*(pool.template for pool in fleet.pools), *(one.template for one in observed.versions)]


def still_needed(fleet: Fleet, observed: Observed) -> tuple[PoolVersion, ...]:
    """Return the known templates and sizes that are in the spec, that VMs have, or that a rollout can return to."""
    entries = read_progress(observed).values()
    digests = {digest for one in entries for digest in (one.target, one.good)}
    digests.update(digest_of(version_of(pool)) for pool in fleet.pools)
    used = {one for member in observed.managed for one in fingerprints_of(member)}
    return tuple(
        version
        for version in observed.versions
        if any(has_digest(version, one) for one in digests)
        or any(created_from(version.template, one) for one in used)
    )


def lacks_version(observed: Observed, versions: tuple[PoolVersion, ...]) -> bool:
    """Whether the scale set refers to a template that is not among these."""
    entries = read_progress(observed).values()
    digests = {digest for one in entries for digest in (one.target, one.good) if digest}
    return any(find_version(versions, digest) is None for digest in digests)


def image_of(template: Template, version: str = "") -> Document:
    """Return the ARM reference to the image of a template, with a version in place of ``latest``."""
    image = mapping_in(mapping_in(template.document, "storageProfile"), "imageReference")
    if not version:
        return image
    if str(image.get("version")).lower() == "latest":
        return {**image, "version": version}
    for key in _GALLERY_KEYS:
        if found := _FLOATING.fullmatch(str(image.get(key))):
            part = "versions" if key == "id" else "Versions"
            return {**image, key: f"{found[1]}/{part}/{version}"}
    return image


def is_floating(template: Template) -> bool:
    """Whether a template asks for the latest version of its image."""
    return image_of(template, "0") != image_of(template)


def image_key(image: Document) -> str:
    """Identify a reference to an image."""
    return json.dumps(image, sort_keys=True).lower()


def pool_for(fleet: Fleet, observed: Observed, step: Create) -> Pool:
    """Return the pool of a new VM with the template that it is created from."""
    pool = next(pool for pool in fleet.pools if pool.name == step.pool)
    if step.version:
        version = next(one for one in observed.versions if has_digest(one, step.version))
        # Identities are not in the digest, so the stored ones may be those of another pool, or revoked.
        template = replace(version.template, identity_ids=pool.template.identity_ids)
        pool = replace(pool, template=template, sizes=version.sizes)
    if not step.image_version:
        return pool
    document = pool.template.document
    image = image_of(pool.template, step.image_version)
    storage = {**mapping_in(document, "storageProfile"), "imageReference": image}
    template = replace(pool.template, document={**document, "storageProfile": storage})
    return replace(pool, template=template)
