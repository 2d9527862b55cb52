"""The stages of the self-test, the open questions about Azure, and what a run has found out."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from providers.base import Document


class Stage(StrEnum):
    """What Evenkeel must be able to do."""

    NETWORK = "network"
    CREATION = "creation"
    HEALTH = "health"
    LOCK = "lock"
    DELETION = "batch deletion"
    DRAIN = "drain"
    ROLLOUT = "rollout"
    SLOT = "slot"
    CLEANUP = "cleanup"


class Question(StrEnum):
    """The open questions, in the order of docs/reference/azure.md. Yes is the helpful answer."""

    LIST = "Does the list of VMs show health and extension states?"
    PROTECTION = "Can instance protection be read in a scale set without a profile?"
    BATCH = "Does such a scale set take a batch deletion?"
    ADMIN_STATE = "Can the admin state be set in a backend pool of NICs with an inbound NAT rule?"
    METRIC = "Does such a scale set publish Percentage CPU by VMName?"
    ASSOCIATIONS = (
        "Does dataCollectionRuleAssociations/read allow listing the associations of a rule?"
    )
    PROXIMITY = "May a VM have a proximity placement group that its scale set lacks?"
    NONCE = "Does the metadata service sign the nonce that it is given?"
    RESERVATIONS = "Does the list of capacity reservations name their VMs?"
    BACKEND_HEALTH = "Does backend health arrive within 20 seconds?"


@dataclass(frozen=True, slots=True)
class Finding:
    """Whether a stage has passed, or a question has the answer yes; None if the run cannot tell. ``detail`` is the evidence."""

    is_good: bool | None = None
    detail: str = "the run did not get there"


_OF_STAGES = {True: "passed", False: "failed", None: "skipped"}
_OF_QUESTIONS = {True: "yes", False: "no", None: "unknown"}


@dataclass(slots=True)
class Report:
    """The findings of a run. ``fallbacks`` are those that the provider has used."""

    findings: dict[Stage | Question, Finding] = field(
        default_factory=lambda: dict.fromkeys((*Stage, *Question), Finding())
    )
    fallbacks: list[str] = field(default_factory=list)

    @property
    def has_passed(self) -> bool:
        """Whether all stages have passed. Evenkeel works with either answer to a question."""
        return all(self.findings[stage].is_good for stage in Stage)

    def word(self, subject: Stage | Question) -> str:
        """Return the result of a stage, or the answer to a question."""
        words = _OF_STAGES if isinstance(subject, Stage) else _OF_QUESTIONS
        return words[self.findings[subject].is_good]

    def document(self) -> Document:
        """Return the findings as JSON."""
        return {
            "passed": self.has_passed,
            "stages": [
                {
                    "name": str(stage),
                    "result": self.word(stage),
                    "detail": self.findings[stage].detail,
                }
                for stage in Stage
            ],
            "questions": [
                {
                    "number": number,
                    "question": str(question),
                    "answer": self.word(question),
                    "detail": self.findings[question].detail,
                }
                for number, question in enumerate(Question, 1)
            ],
            "fallbacks": list(self.fallbacks),
        }
