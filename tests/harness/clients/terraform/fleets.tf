# What Evenkeel takes over: `db` has single VMs, and `web` has a VM profile.
resource "azurerm_orchestrated_virtual_machine_scale_set" "db" {
  name                        = "db"
  resource_group_name         = local.group
  location                    = local.location
  zones                       = ["1", "2"]
  platform_fault_domain_count = 1
}

resource "azurerm_network_interface" "db" {
  count               = 2
  name                = "db-${count.index + 1}-nic"
  resource_group_name = local.group
  location            = local.location
  ip_configuration {
    name                          = "ip"
    subnet_id                     = azurerm_subnet.apps.id
    private_ip_address_allocation = "Dynamic"
  }
}

resource "azurerm_network_interface_security_group_association" "db" {
  count                     = 2
  network_interface_id      = azurerm_network_interface.db[count.index].id
  network_security_group_id = azurerm_network_security_group.db.id
}

resource "azurerm_network_interface_backend_address_pool_association" "db" {
  count                   = 2
  network_interface_id    = azurerm_network_interface.db[count.index].id
  ip_configuration_name   = "ip"
  backend_address_pool_id = azurerm_lb_backend_address_pool.shop["db"].id
}

resource "azurerm_linux_virtual_machine" "db" {
  count                        = 2
  name                         = "db-${count.index + 1}"
  resource_group_name          = local.group
  location                     = local.location
  zone                         = count.index + 1
  size                         = "Standard_D4s_v5"
  virtual_machine_scale_set_id = azurerm_orchestrated_virtual_machine_scale_set.db.id
  network_interface_ids        = [azurerm_network_interface.db[count.index].id]
  admin_username               = "ops"
  tags                         = { team = "shop" }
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

resource "azurerm_managed_disk" "db" {
  count                = 2
  name                 = "db-${count.index + 1}-data"
  resource_group_name  = local.group
  location             = local.location
  zone                 = count.index + 1
  storage_account_type = "Premium_LRS"
  create_option        = "Empty"
  disk_size_gb         = 256
}

resource "azurerm_virtual_machine_data_disk_attachment" "db" {
  count              = 2
  virtual_machine_id = azurerm_linux_virtual_machine.db[count.index].id
  managed_disk_id    = azurerm_managed_disk.db[count.index].id
  lun                = 0
  caching            = "None"
}

resource "azurerm_virtual_machine_extension" "monitor" {
  count                      = 2
  name                       = "monitor"
  virtual_machine_id         = azurerm_linux_virtual_machine.db[count.index].id
  publisher                  = "Microsoft.Azure.Monitor"
  type                       = "AzureMonitorLinuxAgent"
  type_handler_version       = "1.0"
  auto_upgrade_minor_version = true
  settings                   = jsonencode({ GCS_AUTO_CONFIG = true })
}

resource "azurerm_orchestrated_virtual_machine_scale_set" "web" {
  name                        = "web"
  resource_group_name         = local.group
  location                    = local.location
  zones                       = ["1", "2"]
  platform_fault_domain_count = 1
  sku_name                    = "Standard_D2s_v5"
  instances                   = 2
  os_profile {
    linux_configuration {
      admin_username = "ops"
      admin_ssh_key {
        username   = "ops"
        public_key = local.key
      }
    }
  }
  network_interface {
    name    = "nic"
    primary = true
    ip_configuration {
      name                                   = "ip"
      primary                                = true
      subnet_id                              = azurerm_subnet.apps.id
      load_balancer_backend_address_pool_ids = [azurerm_lb_backend_address_pool.shop["web"].id]
    }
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
