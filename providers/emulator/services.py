"""All services of the emulator. To add one, write a module with ``ROUTES`` and list it here."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.emulator import control, login
from providers.emulator.compute import (
    availability_sets,
    boot_logs,
    catalog,
    disks,
    extensions,
    galleries,
    guest_preparation,
    marketplace,
    placement_sizes,
    power,
    proximity_groups,
    reservations,
    run_commands,
    snapshots,
    vm_data_disks,
    vm_lists,
    vms,
)
from providers.emulator.compute.disk_documents import release
from providers.emulator.deployments import handlers
from providers.emulator.deployments.runs import RunningDeployments
from providers.emulator.http import async_answers
from providers.emulator.http.emulator import Emulator, Services
from providers.emulator.http.routes import Router
from providers.emulator.network import availability, backend_health, children, effective, operations
from providers.emulator.network import resources as network_resources
from providers.emulator.network.links import Network
from providers.emulator.network.references import create_listed
from providers.emulator.pipeline import answer
from providers.emulator.resources import (
    autoscale_settings,
    backup,
    data_collection,
    directory,
    features,
    groups,
    lists,
    locks,
    managed_identities,
    metrics,
    moves,
    provider_operations,
    resource_graph,
    role_assignments,
    role_definitions,
    ssh_keys,
    subscriptions,
    tag_names,
)
from providers.emulator.scale_sets import actions, members, set_extensions, set_networks, sets

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Settings
    from providers.simulated.region import SimulatedRegion

ROUTES = (
    *control.ROUTES,
    *backend_health.ROUTES,
    *backup.ROUTES,
    *data_collection.ROUTES,
    *login.ROUTES,
    *subscriptions.ROUTES,
    *groups.ROUTES,
    *lists.ROUTES,
    *locks.ROUTES,
    *metrics.ROUTES,
    *async_answers.ROUTES,
    *vms.ROUTES,
    *vm_lists.ROUTES,
    *power.ROUTES,
    *extensions.ROUTES,
    *sets.ROUTES,
    *members.ROUTES,
    *actions.ROUTES,
    *set_extensions.ROUTES,
    *set_networks.ROUTES,
    *run_commands.ROUTES,
    *boot_logs.ROUTES,
    *guest_preparation.ROUTES,
    *proximity_groups.ROUTES,
    *reservations.ROUTES,
    *placement_sizes.ROUTES,
    *marketplace.ROUTES,
    *managed_identities.ROUTES,
    *provider_operations.ROUTES,
    *role_definitions.ROUTES,
    *role_assignments.ROUTES,
    *ssh_keys.ROUTES,
    *directory.ROUTES,
    *features.ROUTES,
    *moves.ROUTES,
    *tag_names.ROUTES,
    *availability_sets.ROUTES,
    *disks.ROUTES,
    *vm_data_disks.ROUTES,
    *availability.ROUTES,
    *effective.ROUTES,
    *snapshots.ROUTES,
    *catalog.ROUTES,
    *galleries.ROUTES,
    *network_resources.ROUTES,
    *children.ROUTES,
    *operations.ROUTES,
    *handlers.ROUTES,
    *resource_graph.ROUTES,
    *autoscale_settings.ROUTES,
)


def _network(emulator: Emulator) -> Network:
    create_listed(emulator)
    return Network(emulator)


SERVICES = Services(
    Router(ROUTES), _network, lambda emulator: RunningDeployments(emulator, answer), release
)


def make_emulator(region: SimulatedRegion, settings: Settings | None = None) -> Emulator:
    """Create an emulator with all services for a region."""
    return Emulator(region, SERVICES, settings)
