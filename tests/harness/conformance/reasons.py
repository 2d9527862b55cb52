"""Accepted differences between the emulator and Azure: each reason with patterns of the differences it covers.

A pattern is searched in ``<operation> <aspect> <how>``. The first reason with a matching pattern applies.
"""

from __future__ import annotations

_SHOWN = "is shown, and was not"
_MISSING = "is not shown"
_NET = r"(networkInterfaces|publicIPAddresses|virtual[Nn]etworks|loadBalancers)\S* body"
_NEWER_IN_UNIFORM = (
    "doNotRunExtensionsOnOverprovisionedVMs|orchestrationMode|platformFaultDomainCount|singlePlacementGroup|timeCreated|osType"
    "|disableTcpStateTracking|enableIPForwarding|allowExtensionOperations|requireGuestProvisionSignal|hardwareProfile|vmSize"
    "|modelDefinitionApplied|networkProfileConfiguration|toBeDetached"
)

REASONS: tuple[tuple[str, tuple[str, ...]], ...] = (
    (
        "A VM always shows which NIC is the primary one, because `az vm nic add` fails otherwise.",
        (rf"networkProfile\.networkInterfaces\[\]\.properties(\.primary)?` .*{_SHOWN}",),
    ),
    (
        "Azure's own answers differ from its documents: a regional VM has the zones `[null]`.",
        (r"VirtualMachineScaleSetVMs_Get answer `zones\[\]` is not of type string",),
    ),
    (
        "The recording names VMs of an overprovisioned scale set, whose numbers have gaps.",
        (
            r"^POST virtualMachineScaleSets/(manualupgrade|delete) status 400 InvalidParameter instead of 202",
        ),
    ),
    (
        "The emulator starts a stopped VM that is redeployed; in the recording it can still be generalized.",
        (r"^POST virtualMachines/generalize status 409",),
    ),
    (
        (
            "The recording is incomplete: the request that explains Azure's answer (a deleted group, a lock, "
            "a deployment, a quota) is missing."
        ),
        (
            r"^DELETE .* status (202|400 \S+) instead of 404",
            r"^POST virtualMachineScaleSets/(manualupgrade status 202|rollingUpgrades status 404).* instead of 409",
            r"^GET loadBalancers status 200 instead of 404",
            r"^DELETE subscriptions/resourcegroups status 202 instead of 409",
            r"^POST deployments/validate status 200 instead of 400",
            r"^PUT virtualNetworks/subnets status 404 ResourceNotFound instead of 409",
            r"^GET subscriptions/resourcegroups body `tags`",
            r"^PATCH virtualMachines header azure-asyncoperation is not sent",
            r"^PUT virtualMachines header azure-asyncoperation is sent",
        ),
    ),
    (
        (
            "Without `--strict` every resource group and resource that a request refers to exists, "
            "also after its deletion."
        ),
        (
            r"^DELETE .* status 204 instead of 404",
            r"^PUT (applicationGateways|loadBalancers) status 20[01] instead of 400",
            r"^DELETE virtualMachines/extensions error \w+ .*ResourceGroupNotFound",
            r"^DELETE virtualMachines/extensions error message .*Resource group",
        ),
    ),
    (
        (
            "The resource was created from its recorded body, which lacks read-only fields, and disks and NICs "
            "that were not recorded."
        ),
        (
            (
                r"networkInterfaces body `properties\.(macAddress|virtualMachine|primary|hostedWorkloads"
                r"|tapConfigurations|enableAcceleratedNetworking)`"
            ),
            r"virtualMachines body `resources` .*is not shown",
            r"virtualMachines body `properties\.networkProfile\.networkInterfaces\[\]\.properties`",
            r"virtualMachines body `properties\.storageProfile\.(diskControllerType|dataDisks\[\]\.managedDisk\.id)",
            r"virtualMachineScaleSets body `properties\.virtualMachineProfile\.billingProfile`",
            r"deployments body `properties\.outputs`",
        ),
    ),
    (
        (
            "The emulator shows the guest agent's report exactly while the VM runs. Azure shows it later after a "
            "start, and for a while after a stop."
        ),
        (r"instanceView(\.|/\* body `)(computerName|osName|osVersion|vmAgent|hyperVGeneration)",),
    ),
    (
        "The recorder of azure-cli gives all deployments one name, so the second one is an update.",
        (r"^PUT deployments status 200 instead of 201",),
    ),
    (
        ("The recording used an older api-version, or Azure has changed since."),
        (
            r"virtualMachines\S* (body `(value\[\]\.)?etag`|header etag is sent)",
            r"virtualMachineScaleSets (body `etag`|header etag is sent)",
            rf"`properties\.(\S*\.)?timeCreated` .*{_SHOWN}",
            rf"`properties\.osProfile\.(allowExtensionOperations|requireGuestProvisionSignal)` .*{_SHOWN}",
            rf"patchSettings(\.assessmentMode)?` .*{_SHOWN}",
            rf"linuxConfiguration\.provisionVMAgent` .*{_SHOWN}",
            rf"\.deleteOption` .*{_SHOWN}",
            rf"imageReference\.exactVersion` .*{_SHOWN}",
            rf"osDisk\.diskSizeGB` .*{_SHOWN}",
            rf"vmAgent\.extensionHandlers` .*{_SHOWN}",
            r"enableVMAgentPlatformUpdates",
            rf"virtualMachineScaleSets\S* body `\S*\.({_NEWER_IN_UNIFORM})` .*{_SHOWN}",
            rf"virtualMachineScaleSets/virtualmachines body `(tags|properties\.instanceView)` .*{_SHOWN}",
            r"^PUT virtualMachineScaleSets/virtualmachines header etag is sent",
            rf"(deployments|resourcegroups) body `type` .*{_SHOWN}",
            rf"{_NET}.*{_SHOWN}",
            rf"(disks|snapshots|DiskOperations) body `\S*properties\.publicNetworkAccess` .*{_SHOWN}",
            r"versions body `properties\.(features|replicaCount|osDiskImage)",
            rf"publicIPAddresses body `sku\.tier` .*{_SHOWN}",
        ),
    ),
    (
        "Unmanaged disks (VHDs in a storage account) are shown as managed disks.",
        (rf"(osDisk|dataDisks\[\])\.managedDisk(\.\w+)?` .*{_SHOWN}",),
    ),
    (
        (
            "Durations differ, and Azure sends `Retry-After` on some of these answers only; the emulator sends it "
            "on others."
        ),
        (
            r"header retry-after",
            r"^PUT networkInterfaces header azure-asyncoperation is sent",
            r"publicIPAddresses body `properties\.ipAddress`",
        ),
    ),
    (
        (
            "After a deletion Compute answers 404 first and ARM later, with another text; the recording was made "
            "at a different point."
        ),
        (r"^GET (virtualMachines|virtualMachineScaleSets|disks) error (code|message)",),
    ),
    (
        (
            "Azure shows empty extension settings for some publishers only, and not in every instance view "
            "what the guest agent reports of an extension."
        ),
        (
            r"extensions\S* body `(value\[\]\.)?properties\.settings`",
            r"body `resources\[\]\.properties\.settings`",
            r"instanceView\.extensions\[\]\.\w+` .*is shown, and was not",
            r"`properties\.instanceView\.extensions`",
        ),
    ),
    (
        (
            "Not emulated: dedicated hosts, and the proximity placement group that a VM gets from its scale set."
        ),
        (
            r"instanceView\.(assignedHost|platformFaultDomain)`",
            r"`properties\.proximityPlacementGroup`",
        ),
    ),
    (
        (
            "Not emulated: a disk's tier in the first answer, boot diagnostics in storage accounts, image sizes, details "
            "of resource providers, some properties of network resources, defaults of NICs in a scale set's profile."
        ),
        (
            rf"^PUT disks body `properties\.tier` .*{_MISSING}",
            rf"bootDiagnostics\.\w+BlobUri` .*{_MISSING}",
            r"subscriptions body `(authorizations|resourceTypes)",
            rf"{_NET}.*{_MISSING}",
            r"networkInterfaces body `kind`",
            rf"networkInterfaceConfigurations\[\]\.properties\.\S+` .*{_MISSING}",
        ),
    ),
    (
        (
            "The recorded subscription contains other resources, with lock notes and more pages of lists."
        ),
        (
            r"locks/\* body `value\[\]\.properties\.notes`",
            r"^GET subscriptions/resources/\* ",
            rf"^GET virtualMachineScaleSets/\* body .*{_MISSING}",
        ),
    ),
    (
        "The recording used a preview region that the emulator does not have.",
        (r"400 LocationNotAvailableForResourceType instead of",),
    ),
    (
        "The template has a resource of a service that is not emulated.",
        (r"^PUT deployments status 400 InvalidResourceNamespace",),
    ),
    (
        "Azure has retired the recorded VM size.",
        (r"^PUT virtualMachines status 400 InvalidParameter instead of 201",),
    ),
    (
        "The extensions in the profile of a scale set are shown as they were sent, without those that the recording does not add.",
        (
            rf"virtualMachineScaleSets body `\S*\.extensionProfile\S*` .*{_MISSING}",
            rf"virtualMachineScaleSets/virtualmachines\S* body `(resources|extensions)` .*{_MISSING}",
        ),
    ),
    (
        "A property that a PUT of a scale set omits is kept, also where Azure removes it.",
        (rf"virtualMachineScaleSets body `properties\.scaleInPolicy\.rules` .*{_SHOWN}",),
    ),
    (
        "A scale set without a profile must be Flexible and have a fault domain count.",
        (
            r"VirtualMachineScaleSets_CreateOrUpdate example 400 InvalidParameter: Required parameter",
        ),
    ),
    (
        "The example has Premium disks on a VM size without Premium storage, which Azure refuses.",
        (
            r"example 400 InvalidParameter: Requested operation cannot be performed because the VM size",
        ),
    ),
    (
        "The example uses a VM size or a preview region that the emulator does not have, or a placeholder.",
        (
            r"example 400 LocationNotAvailableForResourceType",
            r"example 400 InvalidParameter: The (requested VM size|Virtual Machine Scale Set)",
            r"example 400 InvalidFilterInQueryString",
        ),
    ),
)
