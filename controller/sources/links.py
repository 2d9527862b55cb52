"""Symbolic links in a path. They are compared before and after reading."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

MAX_LINKS = 40
"""Maximum number of links in one path, as in Linux."""
CONFIG_MAP_LINK = "..data"
"""The link in a mounted ConfigMap or Secret that is replaced when the content changes."""


@dataclass(frozen=True, slots=True)
class Link:
    """A symbolic link: its directory, in which all links are resolved, its name and its target."""

    parent: Path
    name: str
    target: str


def links_on(path: Path) -> tuple[Link, ...]:
    """Return all links that must be followed to reach ``path``, in order.

    This includes the ``..data`` link of a mounted ConfigMap.
    """
    links: list[Link] = []
    done = Path("/")
    steps = list(path.absolute().parts[1:])[::-1]
    while len(links) < MAX_LINKS:
        if not steps:
            if done.name.startswith("..") or not (done / CONFIG_MAP_LINK).is_symlink():
                break
            steps.append(CONFIG_MAP_LINK)
        step = steps.pop()
        if step == "..":
            done = done.parent
        elif (target := _target(done / step)) is None:
            done /= step
        else:
            links.append(Link(done, step, target))
            done = Path("/") if Path(target).is_absolute() else done
            steps += [one for one in Path(target).parts if one != "/"][::-1]
    return tuple(links)


def nearest_directory(path: Path) -> Path:
    """Return the path if it is a directory, otherwise its nearest existing parent, where it would be created."""
    whole = path.absolute()
    # Unlike the method of ``Path``, this is no error if a name is longer than the file system allows.
    found = (one for one in (whole, *whole.parents) if os.path.isdir(one))  # noqa: PTH112
    return next(found, Path("/"))


def _target(path: Path) -> str | None:
    try:
        return str(path.readlink())
    except OSError:
        return None
