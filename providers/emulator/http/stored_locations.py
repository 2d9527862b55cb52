"""Display names of Azure's regions."""

from __future__ import annotations

import re

_WORDS = re.compile(
    r"(?<=[a-z])southeast|^southeast|newzealand|north|south|east|west|central|us|uk|uae|jio|\d"
    r"|australia|austria|[a-z]+?(?=north|south|east|west|central|india|$)"
)
_SPELLED = {"us": "US", "uk": "UK", "uae": "UAE", "newzealand": "New Zealand"}


def display_name(location: str) -> str:
    """``West Europe`` for ``westeurope``."""
    return " ".join(_SPELLED.get(word, word.capitalize()) for word in _WORDS.findall(location))
