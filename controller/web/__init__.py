"""The daemon's HTTP server: status page and its actions, health checks, metrics and JSON API."""
