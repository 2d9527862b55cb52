"""Calls the operator's hooks: programs and HTTP endpoints."""
