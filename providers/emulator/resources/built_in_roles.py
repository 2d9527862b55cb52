"""Common built-in roles, from Microsoft's page "Azure built-in roles". Only their main actions are listed."""

from __future__ import annotations

from typing import NamedTuple


class Role(NamedTuple):
    """A built-in role."""

    name: str
    actions: tuple[str, ...] = ()
    not_actions: tuple[str, ...] = ()
    data_actions: tuple[str, ...] = ()


_ACCESS = "Microsoft.Authorization"
_VMS = "Microsoft.Compute/virtualMachines"
_IDENTITIES = "Microsoft.ManagedIdentity/userAssignedIdentities"
_CONTAINERS = "Microsoft.Storage/storageAccounts/blobServices/containers"

ROLES = {
    "8e3af657-a8ff-443c-a75c-2fe8c4bcb635": Role("Owner", ("*",)),
    "b24988ac-6180-42a0-ab88-20f7382dd24c": Role(
        "Contributor",
        ("*",),
        (f"{_ACCESS}/*/Delete", f"{_ACCESS}/*/Write", f"{_ACCESS}/elevateAccess/Action"),
    ),
    "acdd72a7-3385-48ef-bd42-f606fba81ae7": Role("Reader", ("*/read",)),
    "18d7d88d-d35e-4fb5-a5c3-7773c20a72d9": Role(
        "User Access Administrator", ("*/read", f"{_ACCESS}/*")
    ),
    "f58310d9-a9f6-439a-9e8d-f62e7b41a168": Role(
        "Role Based Access Control Administrator",
        (f"{_ACCESS}/roleAssignments/write", f"{_ACCESS}/roleAssignments/delete", "*/read"),
    ),
    "9980e02c-c2be-4d73-94e8-173b1dc7cf3c": Role(
        "Virtual Machine Contributor",
        (
            f"{_VMS}/*",
            "Microsoft.Compute/virtualMachineScaleSets/*",
            "Microsoft.Network/networkInterfaces/*",
        ),
    ),
    "1c0163c0-47e6-4577-8991-ea5c82e286e4": Role(
        "Virtual Machine Administrator Login",
        (f"{_VMS}/*/read",),
        data_actions=(f"{_VMS}/login/action", f"{_VMS}/loginAsAdmin/action"),
    ),
    "fb879df8-f326-4884-b1cf-06f3ad86be52": Role(
        "Virtual Machine User Login", (f"{_VMS}/*/read",), data_actions=(f"{_VMS}/login/action",)
    ),
    "7efff54f-a5b4-42b5-a1c5-5411624893ce": Role(
        "Disk Snapshot Contributor",
        tuple(f"Microsoft.Compute/snapshots/{one}" for one in ("read", "write", "delete")),
    ),
    "4d97b98b-1d4f-4787-a291-c67834d212e7": Role("Network Contributor", ("Microsoft.Network/*",)),
    "f1a07417-d97a-45cb-824c-7a7467783830": Role(
        "Managed Identity Operator", (f"{_IDENTITIES}/*/read", f"{_IDENTITIES}/*/assign/action")
    ),
    "e40ec5ca-96e0-45a2-b4ff-59039f2c2b59": Role(
        "Managed Identity Contributor",
        tuple(f"{_IDENTITIES}/{one}" for one in ("read", "write", "delete")),
    ),
    "43d0d8ad-25c7-4714-9337-8ba259a9fe05": Role("Monitoring Reader", ("*/read",)),
    "749f88d5-cbae-40b8-bcfc-e573ddc772fa": Role(
        "Monitoring Contributor", ("*/read", "Microsoft.Insights/DiagnosticSettings/*")
    ),
    "3913510d-42f4-4e42-8a64-420c390055eb": Role(
        "Monitoring Metrics Publisher", data_actions=("Microsoft.Insights/Metrics/Write",)
    ),
    "4a9ae827-6dc8-4573-8ac7-8239d42aa03f": Role(
        "Tag Contributor", ("Microsoft.Resources/tags/*",)
    ),
    "b7e6dc6d-f1e8-4753-8033-0f276bb0955b": Role(
        "Storage Blob Data Owner", (f"{_CONTAINERS}/*",), data_actions=(f"{_CONTAINERS}/blobs/*",)
    ),
    "ba92f5b4-2d11-453d-a403-e96b0029c9fe": Role(
        "Storage Blob Data Contributor",
        tuple(f"{_CONTAINERS}/{one}" for one in ("read", "write", "delete")),
        data_actions=tuple(f"{_CONTAINERS}/blobs/{one}" for one in ("read", "write", "delete")),
    ),
    "2a2b9908-6ea1-4ae2-8e65-a410df84e7d1": Role(
        "Storage Blob Data Reader",
        (f"{_CONTAINERS}/read",),
        data_actions=(f"{_CONTAINERS}/blobs/read",),
    ),
    "4633458b-17de-408a-b874-0445c86b69e6": Role(
        "Key Vault Secrets User",
        data_actions=("Microsoft.KeyVault/vaults/secrets/getSecret/action",),
    ),
    "7f951dda-4ed3-4680-a7ca-43fe172d538d": Role(
        "AcrPull", ("Microsoft.ContainerRegistry/registries/pull/read",)
    ),
}
