"""Compiling with a cache gives the same result as compiling without one."""

from __future__ import annotations

from random import Random

import pytest

from controller.spec.compile import CompileCache, compile_specs
from controller.spec.yaml.source import FileRefusedError, SourceFile
from tests.harness.thorough import one_in
from tests.spec.spec_texts import WEB

WITH_FILE = WEB.replace("    os: Linux", "    os: Linux\n    userData: {file: first.sh}")


def a_file(random: Random, number: int) -> SourceFile:
    """Return a file with one to three documents: valid ones, broken ones, and ones with the same scale set."""
    documents = []
    for _document in range(random.randint(1, 3)):
        text = random.choice((WEB, WITH_FILE)).replace(
            "name: web", f"name: w{random.randint(0, 4)}"
        )
        text = text.replace("replicas: 6", f"replicas: {random.randint(1, 3)}")
        documents.append(random.choice((text, text, text.replace("sizes", "size"), "a: [", "")))
    return SourceFile(f"{number}.yaml", "---\n".join(documents).encode())


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(5, range(20)))
def test_cache_does_not_change_results(seed: int) -> None:
    """Edits, errors, duplicate fleets, deleted files and changed user data give the same result with a cache."""
    random = Random(seed)
    cache = CompileCache()
    files = {number: a_file(random, number) for number in range(4)}
    for _edit in range(12):
        chosen = random.randrange(5)
        if random.random() < 0.2:
            files.pop(chosen, None)
        else:
            files[chosen] = a_file(random, chosen)
        boot = random.choice((b"echo 1", b"echo 2", None))

        def read(source: SourceFile, relative: str, boot: bytes | None = boot) -> bytes:
            assert (source.path in {one.path for one in files.values()}, relative) == (
                True,
                "first.sh",
            )
            if boot is None:
                raise FileRefusedError("does not exist")
            return boot

        there = list(files.values())
        assert compile_specs(there, read, cache=cache) == compile_specs(there, read)
    last = list(files.values())
    assert compile_specs(last, cache=cache) == compile_specs(last)


def test_unchanged_file_is_not_validated_again() -> None:
    """If a spec has not changed, only the files that it refers to are read again."""
    reads: list[str] = []

    def read(_source: SourceFile, relative: str) -> bytes:
        reads.append(relative)
        return b"echo"

    cache = CompileCache()
    files = [SourceFile("a.yaml", WITH_FILE.encode())]
    first = compile_specs(files, read, cache=cache)
    known = dict(cache._known)
    assert compile_specs(files, read, cache=cache) == first
    assert cache._known == known
    assert all(cache._known[path] is known[path] for path in known)
    assert reads == ["first.sh", "first.sh"]
