"""Settings as a table and as JSON, without secrets."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from controller.cli.config.current import configured_metrics, configured_receivers
from controller.cli.config.settings import setting_values
from controller.cli.output.columns import print_columns
from controller.formats.redact import redact, redact_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    import click

    from controller.cli.config.config_file import Config
    from controller.cli.config.settings import SettingValue
    from controller.cli.output.screen import Screen
    from controller.engine.hooks.hook_definition import HookDefinition
    from providers.base import Json


def config_lines(context: click.Context, screen: Screen, *, origins: bool) -> list[str]:
    """Return a table of settings. Commands with the same value share a row, which is wrapped only on a terminal."""
    rows: dict[tuple[str, ...], list[str]] = {}
    for one in _values(context):
        shown = _plain(_shown(one))
        key = (one.setting.key, shown, *((one.origin,) if origins else ()))
        rows.setdefault(key, []).append(" ".join(one.setting.path))
    header = ("SETTING", "VALUE", *(("ORIGIN",) if origins else ()), "COMMANDS")
    body = [(*key, ", ".join(commands)) for key, commands in sorted(rows.items())]
    lines = print_columns([header, *body], width=screen.table_width, fold=screen.live)
    hooks = [
        (name, redact_text(one.target), f"{one.timeout_seconds:g}s", f"{one.quiet_seconds}s")
        for name, one in _hooks(context).items()
    ]
    if hooks:
        table = [("HOOK", "TARGET", "TIMEOUT", "QUIET"), *hooks]
        lines += ["", *print_columns(table, width=screen.table_width, fold=screen.live)]
    if metrics := _metrics():
        keys = ("name", "source", "target", "value", "fleets")
        listed = [
            tuple("all" if one[key] is None else _plain(one[key]) for key in keys)
            for one in metrics
        ]
        listed.insert(0, ("METRIC", "SOURCE", "TARGET", "VALUE", "FLEETS"))
        lines += ["", *print_columns(listed, width=screen.table_width, fold=screen.live)]
    if receivers := _receivers():
        named = [
            tuple("all" if value is None else _plain(value) for value in one.values())
            for one in receivers
        ]
        named.insert(0, ("RECEIVER", "FORMAT", "TARGET", "EVENTS"))
        lines += ["", *print_columns(named, width=screen.table_width, fold=screen.live)]
    return lines + _wave_lines(context, screen) + _cost_lines(context, screen)


def _wave_lines(context: click.Context, screen: Screen) -> list[str]:
    found, lines = _waves(context), []
    if waves := found.get("waves"):
        rows = [
            (str(number), one["match"] or "all others", f"{one['bakeHours']}h")
            for number, one in enumerate(waves, 1)
        ]
        lines += ["", *print_columns([("WAVE", "MATCH", "BAKE"), *rows], width=screen.table_width)]
    if limit := found.get("maxFleetsRolling"):
        lines += ["", f"maxFleetsRolling: {limit}"]
    return lines


def _waves(context: click.Context) -> dict[str, Any]:
    config = context.meta.get("evenkeel.config")
    if config is None or config.waves is None:
        return {}
    waves = [
        {"match": one.text, "bakeHours": int(one.bake.total_seconds()) // 3600}
        for one in config.waves.waves
    ]
    return {"waves": waves, "maxFleetsRolling": config.waves.max_rolling}


def _cost_lines(context: click.Context, screen: Screen) -> list[str]:
    found, lines = _costs(context), []
    budgets = [
        (one["match"] or "all fleets", f"{one['maxHourlyCost']:.12g}")
        for one in found.get("budgets", ())
    ]
    paid = [(one["size"], one["region"], str(one["count"])) for one in found.get("paid", ())]
    if budgets:
        lines += ["", *print_columns([("BUDGET", "AN HOUR"), *budgets], width=screen.table_width)]
    if paid:
        lines += [
            "",
            *print_columns([("PAID", "REGION", "COUNT"), *paid], width=screen.table_width),
        ]
    return lines


def _costs(context: click.Context) -> dict[str, Any]:
    config = context.meta.get("evenkeel.config")
    if config is None or config.costs is None:
        return {}
    budgets = [
        {"match": one.text, "maxHourlyCost": float(one.amount)} for one in config.costs.budgets
    ]
    paid = [
        {"size": one.size, "region": one.region, "count": one.count} for one in config.costs.paid
    ]
    return {"budgets": budgets, "paid": paid}


def config_document(context: click.Context) -> dict[str, Json]:
    """Return the settings of all commands with values and origins."""
    return {
        "formatVersion": "1.0",
        "configFile": _config_path(context),
        "settings": [
            {
                "command": " ".join(one.setting.path),
                "setting": one.setting.key,
                "value": _shown(one),
                "origin": one.origin,
            }
            for one in _values(context)
        ],
        "hooks": [
            {
                "name": name,
                "target": redact_text(one.target),
                "timeoutSeconds": one.timeout_seconds,
                "quietSeconds": one.quiet_seconds,
            }
            for name, one in _hooks(context).items()
        ],
        "metrics": _metrics(),
        "notify": _receivers(),
        **_waves(context),
        **_costs(context),
    }


def _receivers() -> list[dict[str, Json]]:
    return [
        {
            "name": name,
            "format": one.format.value,
            "target": redact_text(one.target),
            "events": None if one.events is None else sorted(one.events),
        }
        for name, one in configured_receivers().items()
    ]


def _metrics() -> list[dict[str, Json]]:
    return [
        {
            "name": name,
            "source": one.kind.value,
            "target": redact_text(one.target),
            "value": "perMember" if one.per_member else "average" if one.is_average else "total",
            "fleets": None if one.fleets is None else list(one.fleets),
            "timeoutSeconds": one.access.timeout_seconds,
        }
        for name, one in (configured_metrics() or {}).items()
    ]


def _hooks(context: click.Context) -> Mapping[str, HookDefinition]:
    config: Config | None = context.find_root().meta.get("evenkeel.config")
    return config.hooks if config else {}


def _values(context: click.Context) -> Iterable[SettingValue]:
    root = context.find_root()
    config: Config | None = root.meta.get("evenkeel.config")
    program = root.command
    return setting_values(
        program,  # type: ignore[arg-type]  # the root context belongs to the program
        config.defaults if config else {},
        config.places if config else {},
    )


def _config_path(context: click.Context) -> str | None:
    found = context.find_root().meta.get("evenkeel.config_path")
    return None if found is None else str(found)


def _shown(one: SettingValue) -> Json:
    """Return the value for JSON, without secrets."""
    value = one.value
    if isinstance(value, (tuple, list)):
        plain: Json = [str(part) for part in value]
    elif isinstance(value, (bool, int, float)):
        plain = value
    else:
        # Click uses a marker object for options without a default.
        plain = str(value) if isinstance(value, (str, Path)) else None
    shown = redact({one.setting.key: plain})
    return shown[one.setting.key] if isinstance(shown, dict) else None


def _plain(value: Json) -> str:
    if value is None:
        return "-"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (list, tuple)):
        return ", ".join(str(part) for part in value) or "-"
    return str(value)
