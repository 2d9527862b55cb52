# Only the scale set is a resource. Azure creates the VMs and chooses which to delete, and Terraform does not read them.
resource "azurerm_orchestrated_virtual_machine_scale_set" "web" {
  name                        = "web"
  resource_group_name         = var.group
  location                    = local.location
  zones                       = local.zones
  platform_fault_domain_count = 1
  sku_name                    = local.size
  instances                   = var.replicas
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
      name      = "ip"
      primary   = true
      subnet_id = var.subnet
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
