"""Microsoft.Resources/deployments: deploys ARM templates."""
