"""Which marketplace images exist.

The emulator has no copy of the marketplace. It knows the common publishers, and for the most common ones the form of
their offers and SKUs. Other images exist if the request has a purchase plan for them, or if the scenario names them.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.images import ImageKind
from providers.simulated.world import error_texts
from providers.simulated.world.images import image_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.images import Image
    from providers.simulated.world.scenario import Scenario

# Patterns of ``offer:sku`` by publisher, in lower case.
_FORMS = {
    "canonical": r"ubuntuserver:1[2-9][._]\d\d.*|0001-com-ubuntu-[a-z-]+:.*\d\d_\d\d.*"
    r"|ubuntu(-2\d_(04|10)(-lts)?(-daily)?)?:.*(server|minimal|cvm|pro|\d\d_\d\d).*",
    "debian": r"debian-(\d\d|sid)(-daily)?:(\d\d|sid).*",
    "microsoftwindowsserver": r"windowsserver:(20\d\d-|datacenter-).*|.*windowsserver.+:.+|windows-.+",
    "openlogic": r"centos.*:\d.*",
    "redhat": r"(rh|osa|ansible).*",
    "suse": r"(sle|opensuse|suse|manager|multi-linux).*",
}
_OTHER_PUBLISHERS = re.compile(
    r"microsoft.*|azure.*|almalinux|bitnami|center-for-internet-security-inc|checkpoint|ciq|cisco|coreos|credativ"
    r"|erockyenterprisesoftwarefoundationinc\d+|f5-networks|fortinet|freebsd|kali-linux|kinvolk|nvidia|oracle"
    r"|paloaltonetworks|procomputers|resf|thefreebsdfoundation"
)


def is_known(publisher: str, offer: str, sku: str) -> bool:
    """Whether an image exists without a purchase plan or a scenario."""
    form = _FORMS.get(publisher.lower())
    if form is None:
        return _OTHER_PUBLISHERS.fullmatch(publisher.lower()) is not None
    return re.fullmatch(form, f"{offer}:{sku}".lower()) is not None


def architecture_of(image: Image | None) -> str | None:
    """The CPU architecture of a marketplace image, by its name; None for other images."""
    if image is None or image.kind is not ImageKind.MARKETPLACE:
        return None
    return "Arm64" if re.search(r"arm64|aarch64|[-_:]arm\b", image.name.lower()) else "x64"


def check_image(scenario: Scenario, document: Mapping[str, object], *, has_plan: bool) -> None:
    """Raise ``ArmError`` (404) if the properties of a VM name an unknown marketplace image."""
    image = image_of(document)
    if image is None or image.kind is not ImageKind.MARKETPLACE or has_plan:
        return
    reference = mapping_in(mapping_in(document, "storageProfile"), "imageReference")
    if is_known(*(str(reference.get(part)) for part in ("publisher", "offer", "sku"))):
        return
    if any((change.image or "").lower() == image.name.lower() for change in scenario.images):
        return
    missing = error_texts.image_missing(image, "")
    hint = "If Azure has this image, name it under 'images' in the emulator's scenario."
    raise ArmError(404, missing.code, f"{missing.message} {hint}", target="imageReference")
