"""The performance tier, IOPS and throughput of a disk. Source: "Azure managed disk types"."""

from __future__ import annotations

# Largest size in GiB, number of the tier, IOPS and MB/s of Premium SSDs.
_PREMIUM = (
    (4, 1, 120, 25),
    (8, 2, 120, 25),
    (16, 3, 120, 25),
    (32, 4, 120, 25),
    (64, 6, 240, 50),
    (128, 10, 500, 100),
    (256, 15, 1_100, 125),
    (512, 20, 2_300, 150),
    (1_024, 30, 5_000, 200),
    (2_048, 40, 7_500, 250),
    (4_096, 50, 7_500, 250),
    (8_192, 60, 16_000, 500),
    (16_384, 70, 18_000, 750),
    (32_767, 80, 20_000, 900),
)
# Largest size in GiB, IOPS and MB/s.
_STANDARD_HDD = ((4_096, 500, 60), (8_192, 1_300, 300), (32_767, 2_000, 500))
_STANDARD_SSD = ((4_096, 500, 100), (8_192, 2_000, 400), (16_384, 4_000, 600), (32_767, 6_000, 750))
TIERS = tuple(f"P{number}" for _, number, _, _ in _PREMIUM)


def is_adjustable(sku: str) -> bool:
    """Whether the user sets the IOPS and throughput of disks of this type."""
    return sku in {"UltraSSD_LRS", "PremiumV2_LRS"}


def performance(sku: str, gib: int, tier: object = None) -> dict[str, object]:
    """The properties that follow from type and size. A Premium SSD can have a higher ``tier`` than its size gives."""
    if sku == "PremiumV2_LRS":
        return {"diskIOPSReadWrite": 3_000, "diskMBpsReadWrite": 125}
    if sku == "UltraSSD_LRS":
        # Assumed: the defaults are the lowest values that are allowed.
        return {"diskIOPSReadWrite": max(100, gib), "diskMBpsReadWrite": 1}
    if sku.startswith("Premium"):
        rows = [row for row in _PREMIUM if gib <= row[0]] or [_PREMIUM[-1]]
        _, number, iops, rate = next((row for row in rows if f"P{row[1]}" == tier), rows[0])
        return {"diskIOPSReadWrite": iops, "diskMBpsReadWrite": rate, "tier": f"P{number}"}
    table = _STANDARD_SSD if sku.startswith("StandardSSD") else _STANDARD_HDD
    _, iops, rate = next((row for row in table if gib <= row[0]), table[-1])
    return {"diskIOPSReadWrite": iops, "diskMBpsReadWrite": rate}
