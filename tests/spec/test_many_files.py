"""Many spec files are validated in batches."""

from __future__ import annotations

from benchmarks.large_region import spec_text
from controller.spec.compile import CompileCache, compile_specs
from controller.spec.drafts import FILES_AT_ONCE
from controller.spec.yaml.source import SourceFile


def test_batches_give_the_result_of_single_files() -> None:
    """Valid, invalid and unreadable files give the same result in batches as with a cache, which validates each alone."""
    contents = [spec_text(f"web{n}", n).encode() for n in range(2 * FILES_AT_ONCE + 1)]
    contents[3], contents[FILES_AT_ONCE] = b"\xff\xfe\xff", b"kind: Fleet\nspec: ["
    files = [SourceFile(f"{n}.yaml", content) for n, content in enumerate(contents)]
    found = compile_specs(files)
    assert (len(found.fleets), len(found.broken)) == (len(files) - 2, 2)
    assert found == compile_specs(files, cache=CompileCache())
