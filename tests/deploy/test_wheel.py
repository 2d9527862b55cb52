"""The wheel, built from the files that the Dockerfile copies, and other packages with the names of its own."""

from __future__ import annotations

import configparser
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.docs.pages import DOCS, ROOT, blocks

pytestmark = pytest.mark.slow

FOREIGN = "print('foreign code ran')\n"


def python(
    *words: str, folder: Path, paths: tuple[Path, ...] = ()
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 -- the interpreter that runs this test
        [sys.executable, *words],
        cwd=folder,
        env={"PYTHONPATH": ":".join(map(str, paths))},
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with the content of the wheel."""
    source, unpacked = tmp_path_factory.mktemp("source"), tmp_path_factory.mktemp("site")
    for line in (ROOT / ".dockerignore").read_text().splitlines():
        if line.startswith("!") and (ROOT / line[1:]).is_dir():
            shutil.copytree(
                ROOT / line[1:], source / line[1:], ignore=shutil.ignore_patterns("__pycache__")
            )
        elif line.startswith("!"):
            shutil.copy(ROOT / line[1:], source)
    built = python("-m", "hatchling", "build", "-t", "wheel", folder=source)
    assert built.returncode == 0, built.stderr
    with zipfile.ZipFile(next(source.glob("dist/*.whl"))) as wheel:
        wheel.extractall(unpacked)
    return unpacked


def command(site: Path, folder: Path, *before: Path) -> subprocess.CompletedProcess[str]:
    """Run ``evenkeel --version`` as the script does that an installer writes."""
    entries = configparser.ConfigParser()
    entries.read(site.glob("*.dist-info/entry_points.txt"))
    module, _, function = entries["console_scripts"]["evenkeel"].partition(":")
    script = f"from {module} import {function}; {function}()"
    return python("-P", "-c", script, "--version", folder=folder, paths=(*before, site))


def test_wheel_runs(site: Path, tmp_path: Path) -> None:
    """The wheel has the two packages, the launcher and the plugin. The command and ``python -m controller`` print the same."""
    names = {
        one.name for one in site.iterdir() if not one.name.startswith(("evenkeel-", "__pycache__"))
    }
    assert names == {"controller", "providers", "_evenkeel_launcher.py", "_evenkeel_pytest.py"}
    as_module = python("-m", "controller", "--version", folder=tmp_path, paths=(site,))
    assert command(site, tmp_path).stdout == as_module.stdout == "evenkeel 0.3.0\n"


@pytest.mark.parametrize(
    "file", ["controller.py", "controller/__init__.py", "providers/__init__.py"]
)
def test_other_package_is_not_run(site: Path, tmp_path: Path, file: str) -> None:
    """The command names a package that would be imported in the place of its own, and runs none of it."""
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text(FOREIGN)
    ran = command(site, tmp_path, tmp_path)
    assert (ran.returncode, ran.stdout) == (1, "")
    assert f"is not Evenkeel's: {tmp_path / file}\n" in ran.stderr


def test_module_beside_other_providers(site: Path, tmp_path: Path) -> None:
    """``python -m controller`` does not run a ``providers`` in the current directory."""
    (tmp_path / "providers.py").write_text(FOREIGN)
    ran = python("-m", "controller", folder=tmp_path, paths=(site,))
    message = (
        f"evenkeel: the Python package `providers` is not Evenkeel's: {tmp_path}/providers.py\n"
    )
    assert (ran.returncode, ran.stdout, ran.stderr) == (1, "", message)


def run_pytest(site: Path, folder: Path, tests: str) -> str:
    """Run tests in an empty folder with the wheel's plugin, and return pytest's report."""
    (folder / "test_own.py").write_text(tests)
    words = [
        "-q",
        "-Werror",
        "--strict-markers",
        "-pno:xdist",
        "-pno:hypothesispytest",
        "-pno:anyio",
    ]
    return python("-m", "pytest", *words, folder=folder, paths=(site,)).stdout


@pytest.mark.slow
def test_documented_tests_pass(site: Path, tmp_path: Path) -> None:
    """The tests on the page about clients pass, and a test before them finds nothing of Evenkeel imported."""
    first = (
        "import sys\n"
        "def test_first():\n"
        "    assert '_evenkeel_pytest' in sys.modules\n"
        "    assert not {'controller', 'providers', 'aiohttp'} & sys.modules.keys()\n"
    )
    shown = [one.text for one in blocks(DOCS / "emulator/clients.md") if one.language == "python"]
    report = run_pytest(site, tmp_path, "\n".join([first, *shown]))
    assert report.splitlines()[-1].startswith("3 passed"), report


def test_fixture_beside_other_providers(site: Path, tmp_path: Path) -> None:
    """In a project with its own ``providers``, other tests pass, and the fixture says what is wrong."""
    (tmp_path / "providers.py").write_text("")
    report = run_pytest(site, tmp_path, "def test_a(): pass\ndef test_b(azure_compute): pass\n")
    assert report.splitlines()[-1].startswith("1 passed, 1 error"), report
    assert "as a separate process" in report
