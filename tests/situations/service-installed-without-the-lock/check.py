"""The commands that docs/guides/deploy.md gives for systemd."""

import pathlib
import re

import controller

page = (pathlib.Path(controller.__file__).parents[1] / "docs/guides/deploy.md").read_text()
part = page.partition("## systemd")[2].partition("\n## ")[0]
block = re.search(r"```sh\n(.*?)```", part, re.DOTALL)[1]
print(block)
if "pip install" in block and "--require-hashes" not in block:
    print("no hash is asked for")
if "pip install" not in block:
    print("(no pip install: another way, such as make or uv sync --locked)")
