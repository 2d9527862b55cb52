# Each VM is a resource, as in Evenkeel. The provider cannot create a NIC together with its VM.
resource "azurerm_orchestrated_virtual_machine_scale_set" "web" {
  name                        = "web"
  resource_group_name         = var.group
  location                    = local.location
  zones                       = local.zones
  platform_fault_domain_count = 1
}

resource "azurerm_network_interface" "web" {
  count               = var.replicas
  name                = "web-${count.index + 1}-nic"
  resource_group_name = var.group
  location            = local.location
  ip_configuration {
    name                          = "ip"
    subnet_id                     = var.subnet
    private_ip_address_allocation = "Dynamic"
  }
}

resource "azurerm_linux_virtual_machine" "web" {
  count                        = var.replicas
  name                         = "web-${count.index + 1}"
  resource_group_name          = var.group
  location                     = local.location
  zone                         = element(local.zones, count.index)
  size                         = local.size
  virtual_machine_scale_set_id = azurerm_orchestrated_virtual_machine_scale_set.web.id
  network_interface_ids        = [azurerm_network_interface.web[count.index].id]
  admin_username               = "ops"
  admin_ssh_key {
    username   = "ops"
    public_key = local.key
  }
  os_disk {
    caching              = "ReadWrite"
    storage_account_type = "Premium_LRS"
  }
  source_image_reference {
    publisher = "Canonical"
    offer     = "ubuntu-24_04-lts"
    sku       = "server"
    version   = "latest"
  }
}
