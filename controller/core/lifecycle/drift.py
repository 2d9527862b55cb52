"""Compare each VM with its template, field by field.

Only fields that the template sets are compared. Fields that Azure adds or fills in are not drift, nor are fields that it
does not return (custom data, user data, secrets). Case is ignored, because Azure changes it in IDs and enumerations. A
VM without a fingerprint and without a document counts as up to date.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import extensions_in
from controller.core.model.steps import FieldDrift, MemberDrift
from controller.core.model.tags import created_from
from controller.core.rollout.versions import image_of, is_floating
from controller.core.stateful import nat_rules
from controller.core.stateful.documents import is_of_attachment
from controller.spec.values import Template
from providers.documents import NamedDocument, mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Pool
    from providers.base import Json
    from providers.documents import Places

WRITE_ONLY = frozenset(
    {
        "adminPassword",
        "customData",
        "userData",
        "secrets",
        "protectedSettings",
        "computerName",
        "extensions",
        "networkInterfaceConfigurations",
        "networkApiVersion",
    }
)
"""Fields that Azure does not return with the VM, or returns in another form."""
_IMAGE = "storageProfile.imageReference"
_OF_OTHER_TOOLS = (".createOption", ".disablePasswordAuthentication")
"""No template can attach an existing disk or allow passwords, so an adopted VM with these could never match one."""


def report(context: PlanningContext, draft: PlanDraft) -> None:
    """Report the VMs that differ from their template, unless the spec wants no fleet."""
    draft.drift = () if context.fleet.absent else find_drift(context)


def find_drift(context: PlanningContext) -> tuple[MemberDrift, ...]:
    """Return each VM that differs from the template of its pool, by name."""
    found: list[MemberDrift] = []
    # A provider may use one document for many identical VMs. It is compared only once.
    compared: dict[tuple[int, int], tuple[FieldDrift, ...]] = {}
    matching: dict[tuple[int, int], bool] = {}
    for member in context.by_phase.active:
        pool = context.pools[member.name]
        if is_from_another_tool(member):
            fields = of_adopted(context.fleet, pool, member)
            if not context.fleet.replaces_adopted:
                # Adoption installs no extensions, so the fleet matches its spec without them. A note names them.
                fields = tuple(one for one in fields if not one.path.startswith("extensions["))
            if fields:
                found.append(MemberDrift(member.name, member.fingerprint or "", fields))
            continue
        fields = _fields(context.fleet, pool, member, _model(pool, member, compared, matching))
        fields += nat_rules.find_drift(context.fleet, member, context.observed)
        older = member.fingerprint is not None and not created_from(
            pool.template, member.fingerprint
        )
        if member.template and member.template.fingerprint == pool.template.fingerprint:
            older = False
        if older or fields:
            found.append(MemberDrift(member.name, member.fingerprint or "", fields))
    return tuple(found)


def is_from_another_tool(member: Member) -> bool:
    """Whether an active VM was adopted, or is adopted in this pass, without a known template."""
    return member.adopted or (not member.owned and member.fingerprint is None)


def of_adopted(
    fleet: Fleet, pool: Pool, member: Member, version: str = ""
) -> tuple[FieldDrift, ...]:
    """Return the fields in which an adopted VM differs, and the parts that it lacks. ``version`` is what ``latest`` stands for.

    Another tool may have left out whole parts of the template, or have taken the image from another kind of source.
    """
    others = (one for one in _model(pool, member, {}, {}) if not one.path.startswith(_IMAGE))
    image, lacking = _other_image(pool.template, member, version), _lacking(pool.template, member)
    return _fields(fleet, pool, member, (*image, *others, *lacking))


def shows_image(template: Template, member: Member) -> bool:
    """Whether Azure shows that a VM has any version of an image that a template names without one."""
    instance = member.instance
    differences = _other_image(template, member, instance.image_version or "")
    return bool(instance.document) and not any(differences)


def _other_image(template: Template, member: Member, version: str) -> Iterator[FieldDrift]:
    """A VM that was created from ``latest`` has the version that it got."""
    shown, exact = Template(member.instance.document or {}, ""), member.instance.image_version or ""
    wanted = image_of(template, version if exact else "")
    spellings = image_of(shown), image_of(shown, exact)
    is_latest = is_floating(template) and wanted == image_of(template)
    found = spellings[0] if is_latest else spellings[1]
    if found and wanted.keys().isdisjoint(found):
        yield FieldDrift(_IMAGE, *(":".join(map(str, one.values())) for one in (wanted, found)))
    else:
        yield from _compare(_IMAGE, wanted, found)


def _lacking(template: Template, member: Member) -> Iterator[FieldDrift]:
    instance = member.instance
    wanted, found = (
        mappings_in(mapping_in(document or {}, "storageProfile"), "dataDisks")
        for document in (template.document, instance.document)
    )
    if wanted and not found and instance.document is not None:
        yield FieldDrift("storageProfile.dataDisks", f"{len(wanted)} entries", "0 entries")
    for name in lacking_extensions(template, member):
        yield FieldDrift(f"extensions[{name}]", "installed", "not installed")


def lacking_extensions(template: Template, member: Member) -> list[str]:
    """Azure lists only the names of extensions, which each tool chooses itself. So any other one may be that of the template."""
    wanted, found = extensions_in(template), member.instance.extensions
    if found is None or len(found) >= len(wanted):
        return []
    installed = {extension.name.lower() for extension in found}
    return [name for name, _ in wanted if name.lower() not in installed]


def _fields(
    fleet: Fleet, pool: Pool, member: Member, fields: tuple[FieldDrift, ...]
) -> tuple[FieldDrift, ...]:
    """Add the size and the identities to the differences in the document of a VM."""
    if fields and fleet.identity and fleet.identity.keeps_disks:
        fields = tuple(
            one for one in fields if not is_of_attachment(one.path, one.wanted, one.found)
        )
    size = member.instance.size.lower()
    if not any(choice.name.lower() == size for choice in pool.sizes):
        fields = (_other_size(pool, member), *fields)
    if pool.template.identity_ids:
        fields = (*fields, *_missing_identities(pool, member))
    return fields


def _other_size(pool: Pool, member: Member) -> FieldDrift:
    wanted = " or ".join(choice.name for choice in pool.sizes)
    return FieldDrift("hardwareProfile.vmSize", wanted, member.instance.size)


def _missing_identities(pool: Pool, member: Member) -> Iterator[FieldDrift]:
    """Identities are not in the fingerprint. Additional ones are no drift, because Azure Policy assigns some."""
    shown = member.instance.identity_ids
    if shown is None:
        return
    present = {one.lower() for one in shown}
    for one in pool.template.identity_ids:
        if one.lower() not in present:
            yield FieldDrift("identity.userAssignedIdentities", one, "not assigned")


def _model(
    pool: Pool,
    member: Member,
    compared: dict[tuple[int, int], tuple[FieldDrift, ...]],
    matching: dict[tuple[int, int], bool],
) -> tuple[FieldDrift, ...]:
    document = member.instance.document
    if document is None:
        return ()
    if type(document) is NamedDocument and _pattern_matches(pool, document, matching):
        return ()
    key = id(pool), id(document)
    if key not in compared:
        compared[key] = tuple(_compare("", pool.template.document, document))
    if compared[key] and (member.adopted or not member.owned):
        return tuple(one for one in compared[key] if not one.path.endswith(_OF_OTHER_TOOLS))
    if not compared[key] or not member.instance.image_version:
        return compared[key]
    # Rollouts create VMs with the exact version of the image in place of ``latest``.
    exact = image_of(pool.template, member.instance.image_version)
    same = {(f"{_IMAGE}.{name}", _plain(value)) for name, value in exact.items()}
    return tuple(one for one in compared[key] if (one.path, _plain(one.found)) not in same)


def _pattern_matches(
    pool: Pool, document: NamedDocument, matching: dict[tuple[int, int], bool]
) -> bool:
    """Whether all documents with this pattern match the template, whatever their names."""
    key = id(pool), id(document.pattern)
    if key not in matching:
        drift = _compare("", pool.template.document, document.pattern)
        matching[key] = _are_write_only(document.places) and not any(drift)
    return matching[key]


def _are_write_only(places: Places) -> bool:
    return all(
        key in WRITE_ONLY or (inner and _are_write_only(inner)) for key, inner in places.items()
    )


def _compare(path: str, wanted: Json, found: Json) -> Iterator[FieldDrift]:
    # The usual case. Texts with placeholders are never equal, and are compared below.
    if wanted == found:
        return
    if isinstance(wanted, Mapping):
        actual = found if isinstance(found, Mapping) else {}
        for key in sorted(wanted):
            if key not in WRITE_ONLY:
                yield from _compare(f"{path}.{key}".lstrip("."), wanted[key], actual.get(key))
    elif isinstance(wanted, Sequence) and not isinstance(wanted, str):
        yield from _compare_rows(path, wanted, found)
    elif found is not None and not _same(wanted, found):
        yield FieldDrift(path, str(wanted), str(found))


def _compare_rows(path: str, wanted: Sequence[Json], found: Json) -> Iterator[FieldDrift]:
    """Compare list entries with the same ``name``, ``lun`` or ``id``, or else at the same position."""
    actual = list(found) if isinstance(found, Sequence) and not isinstance(found, str) else []
    if actual and len(actual) < len(wanted):
        yield FieldDrift(path, f"{len(wanted)} entries", f"{len(actual)} entries")
    if path.endswith(".publicKeys"):
        actual = _in_order_of(wanted, actual)
    for index, row in enumerate(wanted):
        key = _row_key(row)
        if key is None:
            match: Json = actual[index] if index < len(actual) else None
            yield from _compare(f"{path}[{index}]", row, match)
        else:
            match = next((one for one in actual if _row_key(one) == key), None)
            yield from _compare(f"{path}[{key[1]}]", row, match)


def _in_order_of(wanted: Sequence[Json], actual: Sequence[Json]) -> list[Json]:
    """Move each SSH key to its position in the template. Keys that the template lacks fill the gaps."""
    shown = {_ssh_key(one): one for one in actual}
    rows = [shown.pop(_ssh_key(one), None) for one in wanted]
    others = iter(shown.values())
    return [next(others, None) if one is None else one for one in rows]


def _ssh_key(row: Json) -> str:
    return _plain(row.get("keyData") if isinstance(row, Mapping) else row)


def _row_key(row: Json) -> tuple[str, str] | None:
    if isinstance(row, Mapping):
        for name in ("name", "lun", "id"):
            if name in row and "{" not in str(row[name]):
                return name, str(row[name]).lower()
    return None


def _same(wanted: Json, found: Json) -> bool:
    if isinstance(wanted, str) and "{" in wanted:
        return True
    return _plain(wanted) == _plain(found)


def _plain(value: Json) -> str:
    """Return a value without what Azure ignores: letter case, spaces around it, and the comment of an SSH key."""
    text = str(value).strip()
    if text.startswith(("ssh-", "ecdsa-", "sk-")):
        return " ".join(text.split()[:2])
    return text.lower()
