"""Memory use of long instance lists."""

from __future__ import annotations

import pytest

from benchmarks.workloads import memory_per_vm, vm_list_page

pytestmark = pytest.mark.slow


def test_instances_use_little_memory() -> None:
    """Each of 1,000 VMs with 6 KB of JSON uses less than 4 KiB of memory."""
    assert len(vm_list_page(1000)) > 5_000_000
    kept = memory_per_vm(1000)
    print(f"{kept:.2f} KiB per VM")
    assert 0.1 < kept < 4
