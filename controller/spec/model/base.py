"""The base class of all models, and the types and checks that several of them share."""

import re
import unicodedata
from typing import Annotated, TypeVar
lazy from collections.abc import Callable

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    JsonValue,
    SkipValidation,
    WithJsonSchema,
)
from pydantic.alias_generators import to_camel
from pydantic_core import PydanticCustomError

from controller.spec.error_codes import Code
from controller.spec.values import SLOT
from controller.spec.yaml.text import character_name
from providers.companions import RULES, VAULTS, is_id_of
from providers.limits import RESERVED_USER_NAMES

# A `type` statement would give these lists definitions of their own in the JSON Schema.
T = TypeVar("T")

ListOf = Annotated[tuple[T, ...], Field(strict=False)]
"""A YAML list. Strict mode is off for the list itself, because YAML has no tuples."""

NonEmptyListOf = Annotated[tuple[T, ...], Field(strict=False, min_length=1)]
"""A YAML list with at least one entry."""

AnyValue = SkipValidation[JsonValue]
"""A value that is passed to Azure. It is not checked, because the YAML of a spec has only JSON values."""


class SpecModel(BaseModel):
    """Part of a spec: immutable, without unknown fields and without type coercion."""

    model_config = ConfigDict(
        frozen=True, strict=True, extra="forbid", alias_generator=to_camel, defer_build=True
    )


def field_aliases(model: type[BaseModel]) -> dict[str, str]:
    """Return the name in YAML of each field, by its name in Python."""
    # pydantic 2.11 generates aliases only when it builds the model.
    return {name: field.alias or to_camel(name) for name, field in model.model_fields.items()}


def field_error(code: Code, message: str, remedy: str = "") -> PydanticCustomError:
    """Return an error for the rule of a single field. ``controller.spec.pydantic_errors`` converts it."""
    return PydanticCustomError(code.value, "{message}", {"message": message, "help": remedy})


def pattern_check(pattern: str, code: Code, rule: str) -> tuple[AfterValidator, WithJsonSchema]:
    """Build a validator: the whole value must match ``pattern``. ``rule`` describes this in words."""
    compiled = re.compile(pattern, re.ASCII)

    def check(value: str) -> str:
        if compiled.fullmatch(value) is None:
            raise field_error(code, f"`{value}` is not {rule}", suggest_match(value, compiled))
        return value

    return AfterValidator(check), WithJsonSchema({"type": "string", "pattern": f"^(?:{pattern})$"})


def suggest_match(value: str, pattern: re.Pattern[str]) -> str:
    """Suggest a similar value that matches: in lower case, without accents, with separators replaced or removed.

    Of a path or an ARM id, it is the last part. If little would be left of the value, there is no suggestion.
    """
    if value.startswith(("<", "[", "((")):
        return "replace this placeholder by a value"
    letters = unicodedata.normalize("NFKD", value.strip().rstrip("/").rpartition("/")[2])
    lower = "".join(one for one in letters if not unicodedata.combining(one)).lower()
    # A letter of another script can look like a Latin one. Without it, the name would be another one.
    foreign = next((one for one in lower if one.isalpha() and not one.isascii()), "")
    for candidate in (
        lower,
        re.sub(r"[\s_.]+", "-", lower),
        re.sub(r"[\s_-]+", "", lower),
        "" if foreign else re.sub(r"[^a-z0-9-]+", "", lower).strip("-0123456789"),
    ):
        is_similar = candidate != value and 2 * len(candidate) >= len(lower)
        if is_similar and pattern.fullmatch(candidate) and candidate not in RESERVED_USER_NAMES:
            return f"did you mean `{candidate}`?"
    return f"it contains {character_name(foreign)}" if foreign and len(value.split()) == 1 else ""


_SEGMENT = re.compile(r"[\w().-]*[\w()-]|…")
_ARM_ID = re.compile(rf"(?:/(?:{_SEGMENT.pattern}))+")
"""Names in an ARM id. A segment such as ``..`` would lead to another resource than the one that a reader sees.

``…`` is the abbreviation in the documentation, which a simulated region accepts.
"""


def arm_id_fault(value: str) -> str:
    """Return what is wrong with the text of an ARM id, whatever its resource type; empty if nothing is."""
    if _ARM_ID.fullmatch(value):
        return ""
    if value.startswith(("https://", "http://")):
        return "it is a URL: start at `/subscriptions/`"
    if any(character.isspace() for character in value):
        return "it contains a blank"
    if "?" in value or "#" in value:
        return "it has a query or a fragment: end it before the `?` or `#`"
    if value.endswith("/"):
        return "it ends with `/`"
    wrong = next((one for one in value.split("/")[1:] if not _SEGMENT.fullmatch(one)), None)
    return "" if wrong is None else f"`{wrong}` is not a valid name in it"


def _arm_id(kind: str, *endings: str) -> Callable[[str], str]:
    shown = " or ".join(f"`…/{ending}/<name>`" for ending in endings)

    def check(value: str) -> str:
        fault = arm_id_fault(value)
        segments = value.split("/")[1:]
        if fault or not value.lower().startswith("/subscriptions/") or len(segments) % 2:
            raise field_error(
                Code.RESOURCE_ID,
                f"`{value}` is not the ARM id of {kind}" + (f": {fault}" if fault else ""),
                "an ARM id looks like `/subscriptions/<guid>/resourceGroups/<group>/…`; here it "
                f"must end with {shown}",
            )
        if segments[-2].lower() not in {ending.rsplit("/", 1)[-1].lower() for ending in endings}:
            raise field_error(
                Code.RESOURCE_ID,
                f"this is the ARM id of a resource of type `{segments[-2]}`, not of {kind}",
                f"use an id that ends with {shown}",
            )
        return value

    return check


def _gallery_image(value: str) -> str:
    fault = arm_id_fault(value)
    if fault:
        raise field_error(
            Code.RESOURCE_ID,
            f"`{value}` is not the id of a gallery image: {fault}",
            "it looks like `/CommunityGalleries/<gallery>/Images/<image>/Versions/latest`",
        )
    return value


def arm_id(kind: str, *endings: str) -> tuple[AfterValidator, WithJsonSchema]:
    """Build a validator for the ARM ids of certain resource types.

    ``kind`` is the name of the type with its article; ``endings`` are the accepted resource types.
    """
    example = f"/subscriptions/.../{endings[0]}/name"
    schema = {"type": "string", "pattern": "^/subscriptions/", "examples": [example]}
    return AfterValidator(_arm_id(kind, *endings)), WithJsonSchema(schema)


def _nat_rule(value: str) -> str:
    """Check the id of a rule, whose name may have the placeholder for the slot."""
    balancer, slash, name = value.rpartition("/")
    check = _arm_id("an inbound NAT rule", "inboundNatRules")
    check(balancer + slash + name.replace(SLOT, "1"))
    return value


def _exact_id(noun: str, kind: str) -> tuple[AfterValidator, WithJsonSchema]:
    """Build a validator for an id that becomes the path of requests, so that it must have exactly one form."""
    form = f"/subscriptions/<guid>/resourceGroups/<group>/providers/{kind}/<name>"

    def check(value: str) -> str:
        if not is_id_of(kind, value):
            fault = arm_id_fault(value)
            words = f"`{value}` is not the ARM id of {noun}" + (f": {fault}" if fault else "")
            raise field_error(Code.RESOURCE_ID, words, f"it looks like `{form}`")
        return value

    example = f"/subscriptions/.../{kind.partition('/')[2]}/name"
    schema = {"type": "string", "pattern": "^/subscriptions/", "examples": [example]}
    return AfterValidator(check), WithJsonSchema(schema)


_RULE = _exact_id("a data collection rule", RULES)
_BACKUP_VAULT = _exact_id("a Recovery Services vault", VAULTS)
_POLICY = pattern_check(
    r"[A-Za-z][A-Za-z0-9-]{2,149}",
    Code.RESOURCE_NAME,
    "the name of a backup policy: 3 to 150 letters, digits and hyphens",
)

DataCollectionRuleId = Annotated[str, *_RULE]
BackupVaultId = Annotated[str, *_BACKUP_VAULT]
BackupPolicyName = Annotated[str, *_POLICY]


_SUBNET = arm_id("a subnet", "subnets")
_SECURITY_GROUP = arm_id("a network security group", "networkSecurityGroups")
_APPLICATION_GROUP = arm_id("an application security group", "applicationSecurityGroups")
_POOL = arm_id("a backend address pool", "backendAddressPools")
_NAT_RULE = AfterValidator(_nat_rule), arm_id("an inbound NAT rule", "inboundNatRules")[1]
_PREFIX = arm_id("a public IP prefix", "publicIPPrefixes")
_ENCRYPTION_SET = arm_id("a disk encryption set", "diskEncryptionSets")
_IDENTITY = arm_id("a user-assigned identity", "userAssignedIdentities")
_PROXIMITY = arm_id("a proximity placement group", "proximityPlacementGroups")
_RESERVATION = arm_id("a capacity reservation group", "capacityReservationGroups")
_HOST_GROUP = arm_id("a dedicated host group", "hostGroups")
_IMAGE = arm_id("an image", "images", "galleries/images/versions")
_DISK_SOURCE = arm_id("a managed disk or a snapshot", "disks", "snapshots")
_VAULT = arm_id("a key vault", "vaults")

SubnetId = Annotated[str, *_SUBNET]
SecurityGroupId = Annotated[str, *_SECURITY_GROUP]
ApplicationGroupId = Annotated[str, *_APPLICATION_GROUP]
BackendPoolId = Annotated[str, *_POOL]
NatRuleId = Annotated[str, *_NAT_RULE]
PrefixId = Annotated[str, *_PREFIX]
EncryptionSetId = Annotated[str, *_ENCRYPTION_SET]
IdentityId = Annotated[str, *_IDENTITY]
ProximityGroupId = Annotated[str, *_PROXIMITY]
ReservationGroupId = Annotated[str, *_RESERVATION]
HostGroupId = Annotated[str, *_HOST_GROUP]
ImageId = Annotated[str, *_IMAGE]
DiskSourceId = Annotated[str, *_DISK_SOURCE]
VaultId = Annotated[str, *_VAULT]

NonEmpty = Annotated[str, Field(min_length=1)]
GalleryImageId = Annotated[str, Field(min_length=1), AfterValidator(_gallery_image)]
