# What stays with Terraform.
provider "azurerm" {
  features {}
  resource_provider_registrations = "none"
}

resource "azurerm_resource_group" "shop" {
  name     = "shop-rg"
  location = "westeurope"
}

locals {
  group    = azurerm_resource_group.shop.name
  location = azurerm_resource_group.shop.location
  key      = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LWlzLW5vdC1yZWFs ops"
}

resource "azurerm_virtual_network" "shop" {
  name                = "shop"
  resource_group_name = local.group
  location            = local.location
  address_space       = ["10.0.0.0/16"]
}

resource "azurerm_subnet" "apps" {
  name                 = "apps"
  resource_group_name  = local.group
  virtual_network_name = azurerm_virtual_network.shop.name
  address_prefixes     = ["10.0.0.0/24"]
}

resource "azurerm_nat_gateway" "shop" {
  name                = "shop"
  resource_group_name = local.group
  location            = local.location
}

resource "azurerm_subnet_nat_gateway_association" "apps" {
  subnet_id      = azurerm_subnet.apps.id
  nat_gateway_id = azurerm_nat_gateway.shop.id
}

resource "azurerm_network_security_group" "db" {
  name                = "db"
  resource_group_name = local.group
  location            = local.location
}

resource "azurerm_lb" "shop" {
  name                = "shop"
  resource_group_name = local.group
  location            = local.location
  frontend_ip_configuration {
    name      = "inside"
    subnet_id = azurerm_subnet.apps.id
  }
}

resource "azurerm_lb_backend_address_pool" "shop" {
  for_each        = toset(["db", "web"])
  name            = each.key
  loadbalancer_id = azurerm_lb.shop.id
}
