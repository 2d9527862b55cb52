"""Stable codes of errors in specs, with a short description of each.

A code never changes its meaning and is never reused. ``make golden`` writes ``docs/reference/errors.md`` from
this file. The first two digits are the group: EK00 files, EK01 YAML, EK02 fields, EK03 names and identity, EK04
placement, EK05 sizes and Spot, EK06 template, EK07 protection and guards, EK08 autoscaling, EK09
parameters that Flexible orchestration does not support.
"""

from __future__ import annotations

from enum import StrEnum


class Code(StrEnum):
    """Code of one kind of error."""

    PATH_MISSING = "EK0001"
    PATH_UNREADABLE = "EK0002"
    NO_SPEC_FILE = "EK0003"
    FILE_TOO_LARGE = "EK0004"
    NOT_A_SPEC_FILE = "EK0005"
    IGNORED = "EK0006"
    DEFAULTS = "EK0020"

    NOT_UTF8 = "EK0101"
    FORBIDDEN_CHARACTER = "EK0102"
    YAML_SYNTAX = "EK0103"
    TOO_DEEP = "EK0104"
    TOO_MANY_EVENTS = "EK0105"
    TOO_MANY_DOCUMENTS = "EK0106"
    ANCHOR = "EK0107"
    TAG = "EK0108"
    MERGE_KEY = "EK0109"
    DUPLICATE_KEY = "EK0110"
    KEY_NOT_TEXT = "EK0111"
    LEADING_ZERO = "EK0112"
    NUMBER_UNUSABLE = "EK0113"
    EMPTY_DOCUMENT = "EK0114"
    UNFINISHED = "EK0115"

    UNKNOWN_FIELD = "EK0201"
    MISSING_FIELD = "EK0202"
    WRONG_TYPE = "EK0203"
    UNKNOWN_VALUE = "EK0204"
    OUT_OF_RANGE = "EK0205"
    NO_VALUE = "EK0206"
    DUPLICATE_ENTRY = "EK0207"
    FIELDS_EXCLUDE = "EK0208"
    MALFORMED_TIME = "EK0209"
    NO_EFFECT_YET = "EK0210"
    NO_EFFECT = "EK0211"

    FLEET_NAME = "EK0301"
    RESOURCE_NAME = "EK0302"
    SUBSCRIPTION_ID = "EK0303"
    LOCATION = "EK0304"
    RESOURCE_ID = "EK0305"
    FLEET_NAME_TWICE = "EK0306"
    SCALE_SET_TWICE = "EK0307"
    ANNOTATION = "EK0308"
    LOCATION_UNKNOWN = "EK0309"
    TAG_REFUSED = "EK0310"
    TAG_REQUIRED = "EK0311"
    FOREIGN_OWNER = "EK0312"
    GROUP_NOT_ALLOWED = "EK0313"

    ZONES_WITH_FAULT_DOMAINS = "EK0401"
    FAULT_DOMAIN_COUNT = "EK0402"
    ZONE_NOT_IN_REGION = "EK0403"
    TOO_MANY_REPLICAS = "EK0404"
    NO_DOMAIN_LEFT = "EK0405"
    UNKNOWN_DOMAIN = "EK0406"
    CAPS_TOO_LOW = "EK0407"
    MIN_DOMAINS = "EK0408"
    ZONE_FIELD_WITHOUT_ZONES = "EK0409"

    SIZE_MALFORMED = "EK0501"
    SIZE_UNKNOWN = "EK0502"
    SIZE_NOT_SPOT = "EK0503"
    SPOT_PRICE = "EK0504"
    SPOT_BASE = "EK0505"
    SPOT_REFUSES = "EK0506"
    SIZE_LACKS_FEATURE = "EK0507"
    SIZES_DIFFER = "EK0508"
    RANKS_MIXED = "EK0509"

    IMAGE = "EK0601"
    CREDENTIAL_INLINE = "EK0602"
    FILE_REFUSED = "EK0603"
    DATA_TOO_LARGE = "EK0604"
    DISK = "EK0605"
    NETWORK_OUTBOUND = "EK0606"
    WRONG_OS = "EK0607"
    OVERLAY_OWNED = "EK0608"
    PROXIMITY = "EK0609"
    SYSTEM_IDENTITY = "EK0610"
    WRITE_ACCELERATOR = "EK0611"
    SSH_KEY = "EK0612"
    SECURITY = "EK0613"
    EXTENSION_ORDER = "EK0614"
    STAND_IN = "EK0615"
    GUEST_TEXT = "EK0616"

    QUORUM = "EK0701"
    QUORUM_VOTERS = "EK0702"
    CONTRADICTORY_NAMES = "EK0703"
    UPDATE = "EK0704"
    WINDOW = "EK0705"
    HOOK = "EK0706"
    NO_HEALTH = "EK0707"
    REPAIR_ORDER = "EK0708"
    BACKUPS_PILE_UP = "EK0720"
    IDENTITY = "EK0709"
    MIGRATION = "EK0710"

    AUTOSCALE = "EK0801"
    METRIC = "EK0802"
    SCHEDULE = "EK0803"

    SINGLE_PLACEMENT_GROUP = "EK0901"
    SPECIALTY_SIZE = "EK0902"
    ULTRA_DISK = "EK0903"
    OVERPROVISION = "EK0904"
    AUTOMATIC_OS_UPGRADE = "EK0905"
    LOAD_BALANCER_PROBE = "EK0906"
    UPGRADE_POLICY = "EK0907"
    DEDICATED_HOST = "EK0908"
    UNMANAGED_DISK = "EK0909"
    SCALE_IN_POLICY = "EK0910"
    INSTANCE_PROTECTION = "EK0911"
    BASIC_LOAD_BALANCER = "EK0912"
    NAT_POOL = "EK0913"


MEANINGS: dict[Code, str] = {
    Code.PATH_MISSING: "A given path does not exist.",
    Code.PATH_UNREADABLE: "A file or directory cannot be read.",
    Code.NO_SPEC_FILE: "A given directory contains no spec file.",
    Code.FILE_TOO_LARGE: "A spec file is larger than 256 KiB.",
    Code.NOT_A_SPEC_FILE: "A given path is neither a directory nor a regular file.",
    Code.DEFAULTS: "A file of shared settings cannot be used, or no spec names it (a warning).",
    Code.IGNORED: "A file contains no fleet and is ignored (a warning).",
    Code.NOT_UTF8: "A file is not UTF-8, UTF-16 or UTF-32.",
    Code.FORBIDDEN_CHARACTER: "The text contains an invisible character, one that reverses the text direction, or quotes that are not those of YAML.",
    Code.YAML_SYNTAX: "The text is not YAML.",
    Code.TOO_DEEP: "Lists and mappings are nested more than 32 deep.",
    Code.TOO_MANY_EVENTS: "A file contains more than 20,000 YAML events.",
    Code.TOO_MANY_DOCUMENTS: "A file contains more than 64 documents.",
    Code.ANCHOR: "Anchors (`&x`) and aliases (`*x`) are not supported.",
    Code.TAG: "YAML tags (`!x`) are not supported.",
    Code.MERGE_KEY: "Merge keys (`<<`) are not supported.",
    Code.DUPLICATE_KEY: "A mapping contains the same key twice.",
    Code.KEY_NOT_TEXT: "A key of a mapping is not a string.",
    Code.LEADING_ZERO: "A number has a leading zero, which YAML 1.1 and 1.2 read differently.",
    Code.NUMBER_UNUSABLE: "A number is infinite, NaN or too long.",
    Code.EMPTY_DOCUMENT: "A file contains no document.",
    Code.UNFINISHED: "The text is not the final spec: it has a merge conflict, an unrendered template, Markdown or encrypted values.",
    Code.UNKNOWN_FIELD: "The field does not exist here.",
    Code.MISSING_FIELD: "A required field is missing.",
    Code.WRONG_TYPE: "The value has the wrong type.",
    Code.UNKNOWN_VALUE: "The value is not one of those that the field accepts.",
    Code.OUT_OF_RANGE: "A number, string or list exceeds the limits of the field.",
    Code.NO_VALUE: "A key has no value.",
    Code.DUPLICATE_ENTRY: "A list contains the same entry twice.",
    Code.FIELDS_EXCLUDE: "Fields exclude each other, or none of several alternative fields is given.",
    Code.MALFORMED_TIME: "A time is neither a date nor in RFC 3339 format with an offset.",
    Code.NO_EFFECT_YET: "Azure does not allow what the field asks for in this fleet (a warning).",
    Code.NO_EFFECT: "The field has no effect together with the rest of the spec (a warning).",
    Code.FLEET_NAME: "The name of a fleet or pool breaks the naming rules.",
    Code.RESOURCE_NAME: "Azure does not accept the resource name.",
    Code.SUBSCRIPTION_ID: "The subscription is not a GUID.",
    Code.LOCATION: "The location is not a name such as `westeurope` or `West Europe`.",
    Code.RESOURCE_ID: "An ARM id is malformed or has the wrong resource type.",
    Code.FLEET_NAME_TWICE: "Two documents use the same fleet name, VM names or host names in one resource group.",
    Code.SCALE_SET_TWICE: "Two documents use the same scale set.",
    Code.ANNOTATION: "An `evenkeel/` annotation is unknown or empty.",
    Code.LOCATION_UNKNOWN: "The bundled catalog does not contain the location (a warning).",
    Code.TAG_REFUSED: "A tag is reserved for the controller, or Azure does not accept it.",
    Code.TAG_REQUIRED: "A tag from `requiredTags` is missing.",
    Code.FOREIGN_OWNER: "The tags show another owner, such as AKS or Service Fabric.",
    Code.GROUP_NOT_ALLOWED: "The spec uses a resource group that the operator does not allow (`--allow-group`).",
    Code.ZONES_WITH_FAULT_DOMAINS: "A placement has both zones and fault domains.",
    Code.FAULT_DOMAIN_COUNT: "The region does not have this number of fault domains.",
    Code.ZONE_NOT_IN_REGION: "The region does not have this zone.",
    Code.TOO_MANY_REPLICAS: "A Flexible scale set cannot contain this many VMs.",
    Code.NO_DOMAIN_LEFT: "`exclude` leaves no zone or fault domain.",
    Code.UNKNOWN_DOMAIN: "`exclude` or `weights` names a domain that is not in the placement.",
    Code.CAPS_TOO_LOW: "The limits for each zone leave no room for all replicas.",
    Code.MIN_DOMAINS: "`minDomains` exceeds the number of domains.",
    Code.ZONE_FIELD_WITHOUT_ZONES: "A field about zones is used in a placement without zones.",
    Code.SIZE_MALFORMED: "The name of a VM size is malformed.",
    Code.SIZE_UNKNOWN: "The bundled catalog does not contain the VM size (a warning).",
    Code.SIZE_NOT_SPOT: "Azure does not offer the VM size as Spot.",
    Code.SPOT_PRICE: "The Spot price must be -1 or above 0.",
    Code.SPOT_BASE: "`baseRegular` is not below `replicas`, so no Spot VM is created (a warning).",
    Code.SPOT_REFUSES: "Azure does not support this for Spot VMs.",
    Code.SIZE_LACKS_FEATURE: "The VM size does not support something in the template.",
    Code.SIZES_DIFFER: "The sizes of a pool cannot use the same image.",
    Code.RANKS_MIXED: "Some sizes have a rank and some do not.",
    Code.IMAGE: "The template must name exactly one image.",
    Code.CREDENTIAL_INLINE: "The spec contains a password or another secret.",
    Code.FILE_REFUSED: "A file named in the spec cannot be read or is outside the spec's directory.",
    Code.DATA_TOO_LARGE: "`userData` or `customData` exceeds 65,535 bytes.",
    Code.DISK: "Azure does not accept the disk.",
    Code.NETWORK_OUTBOUND: "Outbound internet access is not stated, or does not exist.",
    Code.WRONG_OS: "The field belongs to the other operating system.",
    Code.OVERLAY_OWNED: "`overlay` changes something that the controller sets.",
    Code.PROXIMITY: "A proximity placement group cannot be combined with this.",
    Code.SYSTEM_IDENTITY: "System-assigned identities are not supported; use user-assigned ones.",
    Code.WRITE_ACCELERATOR: "Write Accelerator is not allowed by default.",
    Code.SSH_KEY: "The text is not an SSH public key, or there is no key (a warning).",
    Code.SECURITY: "Security fields contradict each other.",
    Code.EXTENSION_ORDER: "An extension depends on one that is not listed before it.",
    Code.STAND_IN: "A file is not the real one, but a Git LFS pointer, an encrypted file or a link saved as text.",
    Code.GUEST_TEXT: "Linux does not understand the first-boot file because of its encoding or line ends (a warning).",
    Code.QUORUM: "Losing one zone would leave a voting group without a majority.",
    Code.QUORUM_VOTERS: "The number of voters does not fit the fleet.",
    Code.CONTRADICTORY_NAMES: "A VM is listed in two places that exclude each other.",
    Code.UPDATE: "A replacement would delete data disks, or `update` does not allow a replacement that the spec asks for.",
    Code.WINDOW: "A day or time zone is invalid, or a maintenance window has an invalid time or date, or is incomplete.",
    Code.HOOK: "A spec can only name a hook. Its command or URL belongs in the operator's configuration file.",
    Code.NO_HEALTH: "`update` cannot tell whether new VMs work, because the template has no `health` (a warning).",
    Code.REPAIR_ORDER: "`repair.actions` is not in the order Restart, Redeploy, Replace.",
    Code.IDENTITY: "`identity` cannot keep something in the template, or does not fit another field.",
    Code.BACKUPS_PILE_UP: "VMs with backups are deleted regularly, and their backups stay in the vault (a warning).",
    Code.MIGRATION: "`migrateFrom` names no set that the fleet can migrate from, or does not fit another field.",
    Code.AUTOSCALE: "The numbers in `autoscale` contradict each other, or the template does not allow a warm pool.",
    Code.METRIC: "A metric in a spec needs a target, and the name of a metric in the operator's configuration file.",
    Code.SCHEDULE: "A schedule has an invalid name, time or date, or both `days` and `date`.",
    Code.SINGLE_PLACEMENT_GROUP: "`singlePlacementGroup` is always false with Flexible orchestration.",
    Code.SPECIALTY_SIZE: "VM sizes of the families G, H, L, M and N are not allowed by default.",
    Code.ULTRA_DISK: "Ultra disks, `diskIOPSReadWrite` and `diskMBpsReadWrite` are not allowed by default.",
    Code.OVERPROVISION: "`overprovision` is not supported.",
    Code.AUTOMATIC_OS_UPGRADE: "Automatic OS image upgrades are not supported.",
    Code.LOAD_BALANCER_PROBE: "A load balancer probe cannot be the source of application health.",
    Code.UPGRADE_POLICY: "`upgradePolicy` is not supported.",
    Code.DEDICATED_HOST: "Dedicated hosts and host groups are not allowed by default.",
    Code.UNMANAGED_DISK: "Unmanaged disks are not supported.",
    Code.SCALE_IN_POLICY: "Azure's `scaleInPolicy` is not supported.",
    Code.INSTANCE_PROTECTION: "Azure's instance protection is set on VMs, not in specs.",
    Code.BASIC_LOAD_BALANCER: "Basic load balancers and Basic public IP addresses are not supported.",
    Code.NAT_POOL: "Inbound NAT pools are not supported.",
}
