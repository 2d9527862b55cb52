"""The settings and types that all parts of a scenario share."""

from typing import Annotated

from pydantic import ConfigDict, Field
from pydantic.alias_generators import to_camel

Seconds = Annotated[float, Field(ge=0)]
Count = Annotated[int, Field(ge=0)]


def _name_in_file(field: str) -> str:
    return "from" if field == "since" else to_camel(field)


SCENARIO_CONFIG = ConfigDict(
    extra="forbid", alias_generator=_name_in_file, populate_by_name=True, defer_build=True
)
