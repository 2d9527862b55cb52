"""Extensions are installed in waves, after observing the VMs by name, and refused ones are not repeated."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import EndReason
from controller.engine.execute.outcome import Verb
from controller.engine.reconciler import run_pass
from providers.base import InstallExtension, ScaleSetSnapshot
from providers.errors import Conflict, Forbidden, Locked, ProviderError, Rejected, Throttled
from providers.simulated.world import extensions
from providers.simulated.world.scenario import Call, CallFailure, CallFault, ExtensionFault
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    a_provider,
    all_passes,
    execute_plan,
    names,
    one_pass,
    run,
    summarize,
    web,
)
from tests.harness.builders import NOW, REF

if TYPE_CHECKING:
    from controller.engine.execute.outcome import Outcome
    from providers.base import Operation, ScaleSetRef
    from providers.simulated.provider import SimulatedProvider
    from providers.simulated.region import SimulatedRegion

WISHING = web(3, extensions=("agent", "probe"))
"""The same fingerprint as the plain fleet's, so that its members lack what this one wants."""


def running_provider(members: int = 3) -> SimulatedProvider:
    """A region with running VMs without extensions."""
    provider = a_provider()
    run(all_passes(web(members), provider))
    return provider


def extensions_of(provider: SimulatedProvider) -> dict[str, list[str]]:
    """The extensions of each VM with their states, in the order of installation."""
    found = run(provider.observe(REF)).instances
    return {
        one.name: [f"{each.name} {each.state}" for each in one.extensions or ()] for one in found
    }


@dataclass(eq=False, kw_only=True)
class RefusingProvider(AlteredProvider):
    """Refuses every operation with ``error``, and records the VMs in ``requested``."""

    error: ProviderError
    requested: list[str] = field(default_factory=list)

    async def operate(self, _ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Refuse."""
        assert isinstance(operation, InstallExtension)
        self.requested.append(name)
        raise self.error


def test_extensions_are_installed_in_order() -> None:
    """Each VM gets every extension in order; then there is nothing left to do."""
    provider = a_provider()
    done = run(all_passes(WISHING, provider))
    assert done.end is EndReason.CONVERGED
    both = ["agent Succeeded", "probe Succeeded"]
    assert extensions_of(provider) == {f"web-00000{n}": both for n in (1, 2, 3)}
    assert one_pass(WISHING, provider).outcomes == ()


def test_one_extension_per_vm_and_pass() -> None:
    """A pass installs one extension on each VM; VMs do not wait for each other."""
    provider = running_provider()
    assert summarize(execute_plan(WISHING, provider).outcomes) == [
        f"operate web-00000{number} +" for number in (1, 2, 3)
    ]
    assert set(map(str, extensions_of(provider).values())) == {"['agent Creating']"}
    assert execute_plan(WISHING, provider).outcomes == ()


@pytest.mark.parametrize(
    ("error", "requested", "words"),
    [
        (Rejected("BadSettings", "no"), 1, "a previous request was refused: BadSettings"),
        (Forbidden("AuthorizationFailed", "no"), 1, "a previous request was refused"),
        (Locked("ScopeLocked", "no"), 1, "a previous request was refused: ScopeLocked"),
        (Throttled("TooMany", "later", until=NOW), 1, "not sent: the pass was stopped earlier"),
        (Conflict("OperationNotAllowed", "busy"), 3, ""),
    ],
)
def test_refused_extension_is_not_repeated(
    error: ProviderError, requested: int, words: str
) -> None:
    """A refusal that affects all VMs costs one request per pass; one that affects a single VM, one per VM."""
    provider = running_provider()
    wrap_provider = RefusingProvider(provider, error=error)
    outcomes = execute_plan(WISHING, provider, wrap_provider).outcomes
    assert len(wrap_provider.requested) == requested
    assert [outcome.accepted for outcome in outcomes] == [False] * 3
    assert all(words in outcome.sentence for outcome in outcomes[requested:])


def test_lagging_list_causes_no_second_installation() -> None:
    """If the list does not show a new extension yet, the VM is read by name, and nothing is installed twice."""
    provider = running_provider()
    execute_plan(WISHING, provider)
    provider.region.clock.advance(60)

    def lag(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
        if by_name:
            return snapshot
        bare = tuple(replace(one, extensions=()) for one in snapshot.instances)
        return replace(snapshot, instances=bare)

    late = AlteredProvider(provider, lag)
    execute_plan(WISHING, provider)
    outcomes = run(_pass_with(late, provider.region))
    assert names(outcomes, Verb.OPERATE) == []
    assert extensions_of(provider)["web-000001"] == ["agent Succeeded", "probe Creating"]


async def _pass_with(provider: AlteredProvider, region: SimulatedRegion) -> tuple[Outcome, ...]:
    return (await run_pass(WISHING, provider, region.clock)).outcomes


def test_unknown_extensions_are_not_installed() -> None:
    """If the platform does not show extensions, none is installed, and the fleet is converged."""
    provider = running_provider()

    def hide_extensions(snapshot: ScaleSetSnapshot, _by_name: bool) -> ScaleSetSnapshot:
        hidden = tuple(replace(one, extensions=None) for one in snapshot.instances)
        return replace(snapshot, instances=hidden)

    outcomes = run(_pass_with(AlteredProvider(provider, hide_extensions), provider.region))
    assert (outcomes, set(map(str, extensions_of(provider).values()))) == ((), {"[]"})


def test_failed_extension_is_not_repeated() -> None:
    """A failed extension is not installed again, and its VM is kept."""
    provider = a_provider(extensions=(ExtensionFault("agent", instance="web-000002"),))
    run(all_passes(WISHING, provider))
    for _ in range(5):
        provider.region.clock.advance(3600)
        assert one_pass(WISHING, provider).outcomes == ()
    found = extensions_of(provider)
    assert found["web-000002"] == ["agent Failed"]
    assert found["web-000001"] == ["agent Succeeded", "probe Succeeded"]
    record = provider.region.world.vms.member(REF, "web-000002")
    assert record is not None
    assert not any(one.again for one in record.extensions)


def test_removed_extension_is_installed_again() -> None:
    """After a failed extension was removed from the VM, it is installed again, and so are later ones."""
    provider = a_provider(extensions=(ExtensionFault("agent", instance="web-000002"),))
    run(all_passes(WISHING, provider))
    record = provider.region.world.vms.member(REF, "web-000002")
    assert record is not None
    extensions.remove(provider.region.world, record, "agent")
    provider.region.clock.advance(60)
    run(all_passes(WISHING, provider))
    assert extensions_of(provider)["web-000002"] == ["agent Succeeded", "probe Succeeded"]


def test_lost_tags_repeat_no_script() -> None:
    """If the scale set loses its tags, a process that knew a new VM to be set up installs nothing again, and records that."""
    provider = a_provider()
    world = provider.region.world
    run(all_passes(WISHING, provider))
    memory = one_pass(WISHING, provider).memory
    record = world.vms.member(REF, "web-000002")
    assert record is not None
    provider.region.clock.advance(extensions.remove(world, record, "agent") + 1)
    found = world.sets[REF.id.lower()]
    world.sets[found.key] = replace(found, tags={}, etag=found.etag + 1)
    one_pass(WISHING, provider, memory=memory)
    run(all_passes(WISHING, provider))
    assert extensions_of(provider)["web-000002"] == ["probe Succeeded"]


def test_installation_without_answer_is_observed() -> None:
    """An installation without an answer, successful or not, is installed exactly once in the end."""
    for applied in (True, False):
        fault = CallFault(Call.OPERATE, CallFailure.OUTCOME_UNKNOWN, applied=applied)
        provider = a_provider(fault)
        assert run(all_passes(WISHING, provider)).end is EndReason.CONVERGED
        for record in provider.region.world.vms.members(REF):
            assert [one.name for one in record.extensions] == ["agent", "probe"]
            assert not any(one.again for one in record.extensions)
