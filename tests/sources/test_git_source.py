"""Specs from git: a single commit is read, whatever the state of the work tree."""

from __future__ import annotations

import shlex
import shutil
import sys
from pathlib import Path

import pytest

from controller.sources.base import Revision, SourceErrorCode
from controller.sources.git_command import GitResult
from controller.sources.git_source import GitSource
from tests.harness.source_files import ROOT
from tests.sources.source_setup import Repository, error_of, replicas, run, snapshot, spec, write
from tests.spec.spec_texts import WEB

pytestmark = pytest.mark.slow

WITH_FILE = WEB.replace("    os: Linux", "    os: Linux\n    userData: {file: boot/first.sh}")


def test_uncommitted_changes_are_ignored(tmp_path: Path) -> None:
    """Edits, deletions and new files in the work tree have no effect until they are committed."""
    repository = Repository(tmp_path)
    commit = repository.commit(a=1, b=2)
    source = GitSource(str(tmp_path / "specs"))
    write(tmp_path / "specs" / "a.yaml", spec("a", 9))
    write(tmp_path / "specs" / "c.yaml", spec("c", 9))
    (tmp_path / "specs" / "b.yaml").unlink()
    found = snapshot(source.read())
    assert (replicas(found), found.revision) == ({"a": 1, "b": 2}, Revision("git", commit))
    repository.commit(a=9)
    assert replicas(source.read()) == {"a": 9, "c": 9}


def test_files_that_differ_are_named(tmp_path: Path) -> None:
    """A snapshot names edited, new and deleted files of the work tree, but not converted line ends."""
    repository = Repository(tmp_path)
    specs = tmp_path / "specs"
    write(specs / "web.yaml", WITH_FILE)
    write(specs / "boot" / "first.sh", "echo committed\n")
    repository.commit(a=1, b=2, c=3)
    source = GitSource(str(specs))
    assert snapshot(source.read()).uncommitted == ()
    write(specs / "a.yaml", spec("a", 9))
    write(specs / "b.yaml", spec("b", 2).replace("\n", "\r\n"))
    write(specs / "boot" / "first.sh", "echo edited\n")
    write(specs / "d.yaml", spec("d", 4))
    (specs / "c.yaml").unlink()
    names = ("a.yaml", "boot/first.sh", "c.yaml", "d.yaml")
    assert snapshot(source.read()).uncommitted == tuple(str(specs / name) for name in names)
    assert snapshot(GitSource(str(specs), ref="HEAD~0").read()).uncommitted == ()
    repository.commit()
    assert snapshot(source.read()).uncommitted == ()


def test_missing_work_tree_is_allowed(tmp_path: Path) -> None:
    """A directory that is missing in the work tree is read from the commit."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    shutil.rmtree(tmp_path / "specs")
    assert replicas(GitSource(str(tmp_path / "specs")).read()) == {"a": 1}


@pytest.mark.parametrize("below", ["", "specs", "specs/a.yaml"])
def test_bare_repository(tmp_path: Path, below: str) -> None:
    """A bare repository can be read, as can a directory or file in it."""
    Repository(tmp_path / "work").commit(a=1)
    bare = tmp_path / "specs.git"
    run("git", "clone", "--quiet", "--bare", str(tmp_path / "work"), str(bare))
    assert replicas(GitSource(str(bare / below)).read()) == {"a": 1}


def test_linked_work_tree_has_its_own_head(tmp_path: Path) -> None:
    """A linked work tree is read at the commit that is checked out in it."""
    repository = Repository(tmp_path / "main")
    repository.commit(a=1)
    repository.git("branch", "old")
    repository.commit(a=2)
    repository.git("worktree", "add", "--quiet", str(tmp_path / "linked"), "old")
    assert replicas(GitSource(str(tmp_path / "linked" / "specs")).read()) == {"a": 1}
    assert replicas(GitSource(str(tmp_path / "main" / "specs")).read()) == {"a": 2}


def test_branch_can_be_configured(tmp_path: Path) -> None:
    """A configured branch is read instead of ``HEAD``."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    repository.git("branch", "production")
    repository.commit(a=2)
    assert replicas(GitSource(str(tmp_path), ref="production").read()) == {"a": 1}
    wrong = error_of(GitSource(str(tmp_path), ref="--output=x").read())
    assert wrong.code is SourceErrorCode.EMPTY


def test_referenced_file_is_from_the_commit(tmp_path: Path) -> None:
    """User data comes from the commit, not from the work tree."""
    repository = Repository(tmp_path)
    write(tmp_path / "specs" / "web.yaml", WITH_FILE)
    write(tmp_path / "specs" / "boot" / "first.sh", "echo committed\n")
    repository.commit()
    write(tmp_path / "specs" / "boot" / "first.sh", "echo edited\n")
    found = snapshot(GitSource(str(tmp_path / "specs")).read())
    assert list(found.referenced.values()) == [b"echo committed\n"]
    assert found.read_file(found.files[0], "boot/first.sh") == b"echo committed\n"


@pytest.mark.parametrize(
    ("relative", "words"),
    [
        ("../outside.sh", "is outside the directory of the spec"),
        ("/etc/passwd", "must be given by a relative path"),
        ("link.sh", "is reached through a symbolic link, which is not followed"),
        ("boot", "is not a regular file"),
        ("none.sh", "does not exist in the commit"),
        ("big.sh", "exceeds Azure's limit of 65,535 bytes"),
    ],
)
def test_reference_to_outside_is_rejected(tmp_path: Path, relative: str, words: str) -> None:
    """A spec can refer only to regular files inside the spec directory."""
    repository = Repository(tmp_path)
    write(tmp_path / "outside.sh", "secret")
    write(tmp_path / "specs" / "boot" / "first.sh", "echo\n")
    write(tmp_path / "specs" / "big.sh", "x" * (64 * 1024 + 1))
    (tmp_path / "specs" / "link.sh").symlink_to("boot/first.sh")
    write(tmp_path / "specs" / "web.yaml", WITH_FILE.replace("boot/first.sh", relative))
    repository.commit()
    found = snapshot(GitSource(str(tmp_path / "specs")).read())
    assert [words in error.message for error in found.specs.errors] == [True]


def test_links_in_repository_are_followed(tmp_path: Path) -> None:
    """Links to files and directories in the commit are followed, and each file is read once."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    write(tmp_path / "base" / "b.yaml", spec("b", 2))
    (tmp_path / "specs" / "base").symlink_to("../base")
    (tmp_path / "specs" / "again.yaml").symlink_to("a.yaml")
    (tmp_path / "specs" / "circle").symlink_to(".")
    (tmp_path / "specs" / "README.md").symlink_to("nowhere")
    repository.commit()
    assert replicas(GitSource(str(tmp_path / "specs")).read()) == {"a": 1, "b": 2}


@pytest.mark.parametrize("target", ["/etc", "../../outside", "/etc/passwd"])
def test_link_to_outside_is_rejected(tmp_path: Path, target: str) -> None:
    """A link that leaves the repository is an error, and a broken spec of an unknown fleet."""
    repository = Repository(tmp_path / "repository")
    repository.commit(a=1)
    (repository.path / "specs" / "more").symlink_to(target)
    repository.commit()
    found = snapshot(GitSource(str(repository.path / "specs")).read())
    assert [fleet.name for fleet in found.specs.fleets] == ["a"]
    assert [(one.name, one.scale_set_id) for one in found.specs.broken] == [(None, None)]
    assert "leaves the repository" in found.specs.errors[0].message


def test_submodule_is_an_error(tmp_path: Path) -> None:
    """A submodule among the specs is an error, because its files are not in the commit."""
    repository = Repository(tmp_path)
    commit = repository.commit(a=1)
    repository.git("update-index", "--add", "--cacheinfo", f"160000,{commit},specs/module")
    repository.git("commit", "--quiet", "--message", "module")
    found = snapshot(GitSource(str(tmp_path / "specs")).read())
    assert "is a submodule" in found.specs.errors[0].message
    assert len(found.specs.broken) == 1


def test_large_file_is_an_error(tmp_path: Path) -> None:
    """A spec file above the size limit is an error, and the others are read."""
    repository = Repository(tmp_path)
    write(tmp_path / "specs" / "big.yaml", spec("big") + "# padding\n" * 30_000)
    repository.commit(a=1)
    found = snapshot(GitSource(str(tmp_path / "specs")).read())
    assert [fleet.name for fleet in found.specs.fleets] == ["a"]
    assert [str(error.code) for error in found.specs.errors] == ["EK0004"]


def test_missing_specs_are_an_error(tmp_path: Path) -> None:
    """A missing repository, commit, directory or spec is an error."""
    assert error_of(GitSource(str(tmp_path / "none")).read()).code is SourceErrorCode.MISSING
    assert error_of(GitSource(str(tmp_path)).read()).code is SourceErrorCode.GIT_REFUSED
    repository = Repository(tmp_path / "repository")
    source = GitSource(str(repository.path / "specs"))
    assert error_of(source.read()).code is SourceErrorCode.EMPTY
    write(repository.path / "README.md", "nothing")
    repository.commit()
    assert error_of(source.read()).code is SourceErrorCode.NOT_IN_COMMIT
    write(repository.path / "specs" / "README.md", "nothing")
    repository.commit()
    assert error_of(source.read()).code is SourceErrorCode.EMPTY
    repository.commit(a=1)
    assert replicas(source.read()) == {"a": 1}


def test_replaced_repository_is_an_error(tmp_path: Path) -> None:
    """If a repository is deleted, the repository around it does not replace it."""
    outer = Repository(tmp_path)
    outer.commit(a=1)
    inner = Repository(tmp_path / "inner")
    inner.commit(a=2)
    source = GitSource(str(inner.path / "specs"))
    assert replicas(source.read()) == {"a": 2}
    shutil.rmtree(inner.path)
    assert error_of(source.read()).code is SourceErrorCode.MISSING


def test_missing_object_is_an_error(tmp_path: Path) -> None:
    """A missing object makes the whole commit unreadable."""
    repository = Repository(tmp_path)
    repository.commit(a=1, b=2)
    name = repository.git("rev-parse", "HEAD:specs/a.yaml")
    (tmp_path / ".git" / "objects" / name[:2] / name[2:]).unlink()
    found = error_of(GitSource(str(tmp_path)).read())
    assert (found.code, "is missing" in found.message) == (SourceErrorCode.UNREADABLE, True)


def test_descendants_are_recognized(tmp_path: Path) -> None:
    """Later commits are descendants; earlier, unrelated and missing ones are not."""
    repository = Repository(tmp_path)
    first, second = (Revision("git", repository.commit(a=number)) for number in (1, 2))
    repository.git("checkout", "--quiet", "-b", "side", first.id)
    side = Revision("git", repository.commit(a=3))
    source = GitSource(str(tmp_path))
    source.read()
    asked = [(first, second), (second, first), (second, side), (second, second)]
    assert [source.descends(*one) for one in asked] == [True, False, False, True]
    assert source.descends(Revision("git", "0" * 40), side) is False
    assert source.descends(Revision("content", "x"), side) is None


def test_shallow_clone_recognizes_steps_back(tmp_path: Path) -> None:
    """In a shallow clone, it is unknown whether a commit is a descendant of one that is not in the clone."""
    repository = Repository(tmp_path / "work")
    cut = Revision("git", repository.commit(a=1))
    older = Revision("git", repository.commit(a=2))
    newer = Revision("git", repository.commit(a=3))
    clone = tmp_path / "clone"
    run("git", "clone", "--quiet", "--depth=2", repository.path.as_uri(), str(clone))
    source = GitSource(str(clone))
    source.read()
    assert source.descends(older, newer) is True
    assert source.descends(newer, older) is False
    assert source.descends(cut, newer) is None


def test_configured_programs_are_not_run(tmp_path: Path) -> None:
    """Programs in the configuration of the repository are not run."""
    repository = Repository(tmp_path / "repository")
    repository.commit(a=1)
    marker = tmp_path / "ran"
    hook = write(tmp_path / "hook", f"#!/bin/sh\ntouch {marker}\n")
    hook.chmod(0o755)
    for name in ("core.fsmonitor", "core.sshCommand", "core.pager", "core.editor"):
        repository.git("config", name, str(hook))
    repository.git("config", "core.hooksPath", str(tmp_path))
    assert replicas(GitSource(str(repository.path)).read()) == {"a": 1}
    assert not marker.exists()


def read_in_process(path: Path, **environment: str) -> str:
    """Read a source in a process with other environment variables, and return what it found."""
    program = (
        "import sys; from controller.sources.git_source import GitSource; found = GitSource(sys.argv[1]).read();"
        "print(getattr(found, 'message', None) or [one.replicas for one in found.specs.fleets])"
    )
    return run(sys.executable, "-c", program, str(path), PYTHONPATH=str(ROOT), **environment)


@pytest.mark.slow
def test_git_environment_variables_are_ignored(tmp_path: Path) -> None:
    """``GIT_DIR`` and similar environment variables have no effect."""
    wanted, other = Repository(tmp_path / "wanted"), Repository(tmp_path / "other")
    wanted.commit(a=1)
    other.commit(a=2)
    variables = {"GIT_DIR": str(other.path / ".git"), "GIT_WORK_TREE": str(other.path)}
    assert read_in_process(wanted.path, **variables) == "[1]"


@pytest.mark.slow
def test_missing_git_is_an_error(tmp_path: Path) -> None:
    """If git is not installed, the error says so and names the alternative."""
    Repository(tmp_path).commit(a=1)
    found = read_in_process(tmp_path, PATH=str(tmp_path))
    assert "Install git, or read the files in the work tree with `--source plain`" in found


@pytest.mark.slow
def test_repository_of_root_is_read(tmp_path: Path) -> None:
    """A service with a user of its own reads a checkout of root, although git distrusts other owners."""
    Repository(tmp_path / "fleets").commit(a=1)
    distrusting = f'#!/bin/sh\nGIT_TEST_ASSUME_DIFFERENT_OWNER=1 exec {shutil.which("git")} "$@"\n'
    program = write(tmp_path / "bin" / "git", distrusting)
    program.chmod(0o755)
    assert read_in_process(tmp_path / "fleets", PATH=str(program.parent)) == "[1]"


def test_repository_of_another_user_is_an_error(tmp_path: Path) -> None:
    """If git rejects a repository because of its owner, the error has the command that allows it."""
    checkout = tmp_path / "specs; of $ana"
    answer = GitResult(128, b"", f"detected dubious ownership in repository at '{checkout}'")
    refused = GitSource(str(checkout))._no_repository(answer, checkout)
    assert refused.code is SourceErrorCode.GIT_REFUSED
    assert (
        f"git config --system --add safe.directory {shlex.quote(str(checkout))}" in refused.message
    )


def test_partial_clone_without_content_is_named(tmp_path: Path) -> None:
    """A clone made with ``--filter`` that lacks the specs is an error, which says how to get them."""
    repository = Repository(tmp_path / "origin")
    repository.commit(a=1)
    repository.git("config", "uploadpack.allowFilter", "true")
    origin = f"file://{repository.path}"
    clone = tmp_path / "the clone.git"
    run("git", "clone", "--quiet", "--bare", "--filter=blob:none", origin, str(clone))
    error = error_of(GitSource(str(clone)).read())
    assert f"git -C '{clone}' fetch --refetch --no-filter" in error.message
    run("git", "-C", str(clone), "fetch", "--quiet", "--refetch", "--no-filter", "origin", "HEAD")
    assert replicas(GitSource(str(clone)).read()) == {"a": 1}


@pytest.mark.parametrize("how", ["--filter=blob:none", "--filter=tree:0", "--sparse"])
def test_partial_checkout_is_read(tmp_path: Path, how: str) -> None:
    """The specs of a checkout can be read although git has left out other content, also after a pull."""
    repository = Repository(tmp_path / "origin")
    repository.commit(a=1)
    repository.commit(a=2)
    repository.git("config", "uploadpack.allowFilter", "true")
    repository.git("config", "uploadpack.allowAnySHA1InWant", "true")
    clone = tmp_path / "clone"
    origin = f"file://{repository.path}"
    run("git", "clone", "--quiet", "--filter=blob:none", how, origin, str(clone))
    if how == "--sparse":
        run("git", "-C", str(clone), "sparse-checkout", "set", "specs")
    source = GitSource(str(clone / "specs"))
    before = snapshot(source.read())
    assert (replicas(before), before.uncommitted) == ({"a": 2}, ())
    repository.commit(a=3)
    run("git", "-C", str(clone), "pull", "--quiet")
    after = snapshot(source.read())
    assert replicas(after) == {"a": 3}
    assert source.descends(before.revision, after.revision) is True
