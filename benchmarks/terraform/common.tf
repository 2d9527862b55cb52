provider "azurerm" {
  features {}
  resource_provider_registrations = "none"
}

variable "group" { type = string }
variable "subnet" { type = string }
variable "replicas" { type = number }

locals {
  location = "westeurope"
  zones    = ["1", "2", "3"]
  size     = "Standard_D2s_v5"
  key      = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LWlzLW5vdC1yZWFs ops"
}
