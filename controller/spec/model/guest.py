"""Configuration of the guest: first-boot data, extensions, patching, health, notifications, security."""

from typing import Annotated, Literal

from pydantic import Field

from controller.spec.model.base import AnyValue, IdentityId, ListOf, NonEmpty, SpecModel, VaultId
from controller.spec.model.names import ChildName, Port


class Payload(SpecModel):
    """Inline text, or a file in the directory of the spec or below it. At most 65,535 bytes."""

    inline: NonEmpty | None = None
    """The text itself. It is visible wherever the spec is, so it must not contain secrets."""
    file: NonEmpty | None = None
    """Path of the file, relative to the spec file."""


class Identity(SpecModel):
    """Managed identities of the VMs. Flexible orchestration supports only user-assigned ones."""

    user_assigned: ListOf[IdentityId] = ()
    """ARM ids of user-assigned identities."""


class VaultSecret(SpecModel):
    """A secret in a key vault. Azure reads it; Evenkeel does not see it."""

    secret_url: Annotated[str, Field(pattern=r"^https://")]
    """URL of the secret, including its version."""
    source_vault: VaultId
    """ARM id of the key vault."""


class Extension(SpecModel):
    """A VM extension. Extensions are installed in the order of the list."""

    name: ChildName
    """Name of the extension, unique in the template."""
    publisher: NonEmpty
    """Publisher, such as `Microsoft.Azure.Monitor`."""
    type: NonEmpty
    """Type, such as `AzureMonitorLinuxAgent`."""
    type_handler_version: NonEmpty
    """Version, such as `"1.0"`."""
    auto_upgrade_minor_version: bool = True
    """Install a newer minor version if there is one."""
    enable_automatic_upgrade: bool | None = None
    """Let Azure upgrade the extension after its installation."""
    settings: dict[str, AnyValue] = Field(default_factory=dict)
    """Public settings, passed to Azure unchanged."""
    protected_settings_from_key_vault: VaultSecret | None = None
    """Protected settings, stored in a key vault."""
    provision_after_extensions: ListOf[NonEmpty] = ()
    """Names of extensions that must be installed first."""
    suppress_failures: bool = False
    """Do not report the VM as failed if this extension fails."""
    force_update_tag: NonEmpty | None = None
    """Passed to Azure for new VMs. Changing it does not run the extension again on existing ones."""


class Patching(SpecModel):
    """Patching of the guest OS."""

    mode: Literal["ImageDefault", "AutomaticByPlatform", "AutomaticByOS", "Manual"] | None = None
    """Linux: `ImageDefault` or `AutomaticByPlatform`. Windows: `AutomaticByOS`, `AutomaticByPlatform` or `Manual`."""
    assessment: Literal["ImageDefault", "AutomaticByPlatform"] | None = None
    """How missing patches are detected."""
    reboot: Literal["IfRequired", "Never", "Always"] | None = None
    """Whether to restart after patching. Requires `mode: AutomaticByPlatform`."""
    bypass_platform_safety_checks_on_user_schedule: bool | None = None
    """Patch on your own maintenance schedule. Requires `mode: AutomaticByPlatform`."""
    hotpatching: bool | None = None
    """Windows: patch without a restart. Requires `mode: AutomaticByPlatform`."""


class Health(SpecModel):
    """Application Health extension, which probes the application from inside the VM."""

    protocol: Literal["http", "https", "tcp"]
    """Protocol of the probe."""
    port: Port | None = None
    """Port. Absent: 80 for http, 443 for https. Required for tcp."""
    path: NonEmpty | None = None
    """Path of the request. Required for http and https."""
    states: Literal["Binary", "Rich"] = "Binary"
    """`Binary`: Healthy and Unhealthy (extension 1.0). `Rich`: also Initializing and Unknown (extension 2.0)."""
    interval_seconds: Annotated[int, Field(ge=5, le=60)] = 5
    """Seconds between probes. Azure allows 5 to 60."""
    probes: Annotated[int, Field(ge=1, le=24)] = 1
    """Number of equal results in a row that change the state. Azure allows 1 to 24."""
    grace_period_seconds: Annotated[int, Field(ge=0, le=14_400)] | None = None
    """Seconds after the start during which the VM counts as initializing (`Rich` only). Azure allows up to 14,400."""


class TerminateNotification(SpecModel):
    """Notification to a VM before it is deleted (Scheduled Events)."""

    timeout_minutes: Annotated[int, Field(ge=5, le=15)] = 5
    """Minutes between the notification and the deletion. Azure allows 5 to 15."""


class BootDiagnostics(SpecModel):
    """Console log and screenshot of the boot."""

    enabled: bool = True
    """Whether boot diagnostics are stored."""
    storage_uri: Annotated[str, Field(pattern=r"^https://")] | None = None
    """Blob endpoint of your own storage account. Absent: storage managed by Azure."""


class Security(SpecModel):
    """Trusted launch, confidential VMs, encryption at host."""

    type: Literal["Standard", "TrustedLaunch", "ConfidentialVM"] | None = None
    """Azure's `securityType`. Absent: Azure's default for the image."""
    secure_boot: bool | None = None
    """UEFI secure boot. Requires `type: TrustedLaunch` or `type: ConfidentialVM`."""
    v_tpm: bool | None = None
    """Virtual TPM. Requires `type: TrustedLaunch` or `type: ConfidentialVM`."""
    disk_encryption: (
        Literal["VMGuestStateOnly", "DiskWithVMGuestState", "NonPersistedTPM"] | None
    ) = None
    """What the OS disk encryption covers. Required for confidential VMs, and not supported for others."""
    encryption_at_host: bool | None = None
    """Encrypt caches and temporary disks on the host."""
