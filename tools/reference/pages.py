"""The text of each generated page of docs/reference."""

from __future__ import annotations

import json
import re
import subprocess
import tomllib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import sources

HERE = Path(__file__).resolve().parent
PROGRAMS = "sluice", "sluice-etcd", "sluice-redis", "sluice-postgres"
NODE_COMMANDS = "sluice serve", "sluice kafka", "sluice etcd serve", "sluice redis serve"
SHARED_HEADINGS = "Connection options", "General options"
Json = dict[str, Any]


class Mismatch(Exception):
    """A table in this folder does not fit the sources."""


def page(title: str, *blocks: str) -> str:
    mark = "<!-- Do not edit this page: tools/reference/generate writes it. -->"
    return "\n\n".join(block.strip() for block in (f"# {title}", mark, *blocks) if block) + "\n"


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in (titles, *rows)]
    return "\n".join([lines[0], "|---" * len(titles) + "|", *lines[1:]])


def events_page() -> str:
    data = tomllib.loads((HERE / "events.toml").read_text("utf-8"))
    listed = {name for section in data["section"] for name in section["events"]}
    written = {name for _, text in sources.texts() for name in sources.events_in(text)}
    if written - listed:
        raise Mismatch(f"add these events to tools/reference/events.toml: {', '.join(sorted(written - listed))}")
    if listed - written:
        raise Mismatch(f"no source has these events of tools/reference/events.toml: {', '.join(sorted(listed - written))}")
    blocks = [data["introduction"]]
    for section in data["section"]:
        blocks += [f"## {section['title']}", section.get("introduction", ""),
                   table(("`event`", "meaning"), ((f"`{name}`", text) for name, text in section["events"].items()))]
    return page("Events in the log of a node", *blocks)


def short_name(name: str, prefix: str) -> str:
    """Some sources write the prefix, or its last word, and others leave it out."""
    return name.removeprefix(prefix).removeprefix(prefix.removeprefix("sluice_"))


def metrics_section(section: Json, metrics: list[sources.Metric]) -> list[str]:
    prefix, notes = section["prefix"], section.get("notes", {})
    by_name = {short_name(metric.name, prefix): metric for metric in metrics}
    if not by_name or notes.keys() - by_name.keys():
        raise Mismatch(f"no source has these metrics of tools/reference/metrics.toml: {section['title']} "
                       + ", ".join(sorted(notes.keys() - by_name.keys())))
    rows = [(f"`{name}`", metric.type, " ".join(filter(None, (metric.help, metric.label and f"By `{metric.label}`.", notes.get(name)))))
            for name, metric in by_name.items()]
    exception = ", except those that begin with `process_`" if any(name.startswith("process_") for name in by_name) else ""
    return [f"## {section['title']}", section["introduction"], prefix and f"The names begin with `{prefix}`{exception}.",
            table(("name", "type", "meaning"), rows)]


def metrics_page() -> str:
    data = tomllib.loads((HERE / "metrics.toml").read_text("utf-8"))
    found: dict[str, list[sources.Metric]] = {section["title"]: [] for section in data["section"]}
    for path, text in sources.texts():
        title = [section["title"] for section in data["section"] if path.startswith(section["sources"])][-1]
        found[title] += sources.metrics_in(text)
    return page("Metrics", data["introduction"],
                *(block for section in data["section"] for block in metrics_section(section, found[section["title"]])))


def help_pages(program: Path) -> list[Json]:
    pages: list[Json] = json.loads(subprocess.run([program, "--help-json"], stdout=subprocess.PIPE, check=True, timeout=60).stdout)
    return pages


def all_help(folder: Path) -> dict[str, Json]:
    return {one["command"]: one for program in PROGRAMS for one in help_pages(folder / program)}


def prose(text: str) -> str:
    """Help quotes commands, and names options bare. Markdown has code spans for both."""
    parts = re.split(r"((?<!\w)'[^']+'(?!\w)|(?<![\w-])--[a-z][a-z0-9-]*|\$SLUICE_\w+)", text)
    return "".join(f"`{part.strip(chr(39))}`" if i % 2 else re.sub(r"([*<\[\\])", r"\\\1", part) for i, part in enumerate(parts))


def entries_of(help_page: Json) -> dict[str, Json]:
    return {entry["name"]: entry for section in help_page["options"] for entry in section["entries"]}


def option_row(entry: Json) -> tuple[str, str]:
    return f"`{entry['name']} {entry['value']}`".replace(" `", "`"), prose(entry["text"])


def link_to(command: str, name: str) -> str:
    return f"[`{name}`](#{command.replace(' ', '-')}-{name})"


def command_blocks(one: Json, shared: list[Json], node_options: dict[str, Json], is_action: bool) -> list[str]:
    command = one["command"]
    blocks = [f"{'###' if is_action else '##'} {command}", f"`{command} {one['arguments']}`", prose(one["description"])]
    blocks += [table((section["heading"], ""), ((link_to(command, entry["name"]), prose(entry["text"])) for entry in section["entries"]))
               for section in one["children"]]
    if one["children"]:
        return blocks
    blocks.append("\n".join(("```", *one["examples"], "```")))
    entries = [entry for entry in entries_of(one).values() if entry not in shared]
    if node_options.keys() - {entry["name"] for entry in shared} <= entries_of(one).keys():
        blocks.append("It takes [the options of a node](settings.md).")
        entries = [entry for entry in entries if command not in NODE_COMMANDS and entry["name"] not in node_options]
    return blocks + [table(("argument", "meaning"), map(option_row, entries))] * bool(entries)


def commands_page(folder: Path) -> str:
    pages = all_help(folder)
    shared = [entry for section in pages["sluice status"]["options"] if section["heading"] in SHARED_HEADINGS
              for entry in section["entries"]]
    node_options = {name: entry for name, entry in entries_of(pages["sluice doctor"]).items() if name != "--json"}
    blocks = ["`sluice COMMAND --help` and `man sluice-COMMAND` have the same text. The exit status is 0 for success, 1 for a failure "
              "and 2 for wrong options, unless a command names others.",
              *command_blocks(pages.pop("sluice"), shared, node_options, is_action=False)[3:],
              "## Shared options",
              "All commands take `--config` and `--help`. Those that talk to a cluster take the other options too. The examples on this "
              "page assume `SLUICE_CLUSTER=HOST:PORT,...`. That variable counts only where a command cannot run without `--cluster`, "
              "so `bench`, `tune` and `recover` ignore it.",
              table(("option", "meaning"), map(option_row, shared))]
    for command, one in pages.items():
        blocks += command_blocks(one, shared, node_options, is_action=command.count(" ") > 1)
    return page("Commands", *blocks)


def settings_page(folder: Path) -> str:
    pages = all_help(folder)
    live = re.findall(r"([a-z-]+) \(([^)]+)\)", entries_of(pages["sluice config set"])["SETTING"]["text"])
    serve = entries_of(pages["sluice serve"])
    blocks = ["A node takes each option from its command line, or from the TOML file that `--config` names. The key in the file is the "
              "option's name, with `-` or `_`: `data_dir = \"/srv/sluice\"`. The command line overrides the file.",
              "## Settings of a running cluster",
              "[`sluice config set`](commands.md#sluice-config-set) changes these settings on all nodes without a restart. A setting of "
              "the cluster overrides the node's option of the same name, which the tables below explain.",
              table(("setting", "values"), ((f"`{name}`", values) for name, values in live))]
    for section in pages["sluice serve"]["options"]:
        if section["heading"] not in SHARED_HEADINGS:
            blocks += [f"## {section['heading']}", table(("option", "meaning"), map(option_row, section["entries"]))]
    for command in NODE_COMMANDS[1:]:
        blocks += [f"## {command}", "This command takes the options above. These options are its own, or differ.",
                   table(("option", "meaning"),
                         (option_row(entry) for name, entry in entries_of(pages[command]).items() if entry != serve.get(name)))]
    return page("Settings of a node", *blocks)
