#!/usr/bin/env python3
"""Writes the structs of Kafka's messages, and their codec, from the descriptions in *.api.

usage: generate.py DIRECTORY DESCRIPTION...

For NAME.api it writes DIRECTORY/NAME_generated.h. messages_generated.cc has the code of all, and
messages_generated.h lists all. The notation:

    api Fetch key=1 versions=4-11 flexible=12   # flexible: the first version with compact lengths
    request                                     # struct FetchRequest
      max_wait_ms int32                         # a field in all versions
      session_epoch int32 7+ default=-1         # from version 7 on; 7-9: in these
      topics []Topic null=2+                    # an array of FetchRequest::Topic, with these fields:
        name string
      place Place null=0+                       # one struct, with these fields:
        rack string
      old_place Place                           # a struct that this message has described above
    response                                    # struct FetchResponse
      name string id=13+                        # from version 13 on a topic's id: see topic_key.h
      has_ids flag 13+                          # it takes no bytes, and is true in these versions
      epoch int64 3+ tag=1 default=-1           # a tagged field: it is left out while it has its default

TYPES below has the types. A field that may be null in some version is a std::optional.
"""

import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

TYPES = {
    "bool": "bool",
    "flag": "bool",
    "int8": "std::int8_t",
    "int16": "std::int16_t",
    "int32": "std::int32_t",
    "int64": "std::int64_t",
    "float64": "double",
    "error": "ErrorCode",
    "uuid": "Uuid",
    "string": "std::string",
    "bytes": "Bytes",
    "records": "Records",
}
NEVER = 32767
HEAD = "// Written by tools/listeners/kafka/protocol/generate.py. Do not edit.\n"


@dataclass
class Field:
    name: str
    type: str  # of TYPES, or the name of a struct
    is_array: bool = False
    versions: tuple[int, int] = (0, NEVER)
    null_from: int | None = None
    id_from: int | None = None
    tag: int | None = None
    default: str = ""
    fields: list["Field"] = field(default_factory=list)  # of a struct


@dataclass
class Api:
    name: str
    key: int
    versions: tuple[int, int]
    flexible: int
    messages: list[Field] = field(default_factory=list)  # the request and the response


def parse_versions(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"(\d+)(?:\+|-(\d+))", text)
    if not found:
        raise ValueError(f"'{text}' is no range of versions such as 3+ or 0-2")
    return int(found[1]), int(found[2] or NEVER)


def parse_field(words: list[str]) -> Field:
    name, kind, *options = words
    result = Field(name, kind.removeprefix("[]"), kind.startswith("[]"))
    if result.type not in TYPES and not result.type[0].isupper():
        raise ValueError(f"no such type: {kind}")
    for option in options:
        if option.startswith("null="):
            result.null_from = parse_versions(option.removeprefix("null="))[0]
        elif option.startswith("id="):
            result.id_from = parse_versions(option.removeprefix("id="))[0]
        elif option.startswith("tag="):
            result.tag = int(option.removeprefix("tag="))
        elif option.startswith("default="):
            result.default = option.removeprefix("default=")
        else:
            result.versions = parse_versions(option)
    return result


def parse(path: Path) -> list[Api]:
    apis: list[Api] = []
    parents: list[Field] = []  # by depth
    for number, line in enumerate(path.read_text("utf-8").splitlines(), 1):
        words = line.partition("#")[0].split()
        depth = (len(line) - len(line.lstrip())) // 2
        try:
            if not words:
                continue
            if depth > 0:
                if parents[depth - 1].type in TYPES:
                    raise ValueError("only a struct has fields")
                parents[depth:] = [parse_field(words)]
                parents[depth - 1].fields.append(parents[depth])
            elif words[0] == "api":
                options = dict(word.split("=") for word in words[2:])
                flexible = int(options.get("flexible", NEVER))
                apis.append(Api(words[1], int(options["key"]), parse_versions(options["versions"]), flexible))
            elif words == [["request"], ["response"]][len(apis[-1].messages)]:
                parents = [Field("", apis[-1].name + words[0].capitalize())]
                apis[-1].messages.append(parents[0])
            else:
                raise ValueError("expected 'api', then 'request', then 'response'")
        except (ValueError, IndexError, KeyError) as error:
            sys.exit(f"{path}:{number}: {error}")
    return apis


def inner_structs(struct: Field) -> Iterator[Field]:
    """The structs within a struct, each before the one that uses it."""
    for member in struct.fields:
        if member.fields:
            yield from inner_structs(member)
            yield member


def compared_structs(message: Field) -> set[str]:
    """The names of the structs in tagged fields, which are compared with their defaults."""
    tagged = [member for struct in (message, *inner_structs(message)) for member in struct.fields if member.tag is not None]
    return {struct.type for member in tagged for struct in (member, *inner_structs(member))}


def members(struct: Field, indent: str) -> str:
    text = ""
    for member in struct.fields:
        kind = TYPES.get(member.type, member.type)
        if member.is_array:
            kind = f"std::vector<{kind}>"
        if member.null_from is not None:
            kind = f"std::optional<{kind}>"
        text += f"{indent}{kind} {member.name}{f' = {member.default}' if member.default else '{}'};\n"
    return text


def declarations(api: Api) -> str:
    request, response = api.messages
    text = ""
    for message in (response, request):
        text += f"struct {message.type} {{\n"
        text += (f'  static constexpr Api kApi{{"{api.name}", {api.key}, {api.versions[0]}, {api.versions[1]}, '
                 f"{api.flexible}}};\n")
        if message is request:
            text += f"  using Response = {response.type};\n"
        compared = compared_structs(message)
        for inner in inner_structs(message):
            equality = f"    bool operator==(const {inner.type}&) const = default;\n" if inner.type in compared else ""
            text += f"  struct {inner.type} {{\n{members(inner, '    ')}{equality}  }};\n"
        text += f"{members(message, '  ')}}};\nvoid code(Codec& codec, {message.type}& value);\n\n"
    return text


def definition(struct: Field, head: str) -> str:
    text = f"{head}& value) {{\n"
    tagged: dict[int, str] = {}
    for member in struct.fields:
        condition = "" if member.versions == (0, NEVER) else "if (codec.in({}, {})) ".format(*member.versions)
        null = "" if member.null_from is None else f", {member.null_from}"
        function = "code_bytes" if member.type == "bytes" else "code"
        if member.tag is not None:
            name = f"value.{member.name}"
            tagged[member.tag] = ("{{{}, codec.in({}, {}), ".format(member.tag, *member.versions)
                                  + f"{name} != decltype({name}){{{member.default}}}, [&] {{ {function}(codec, {name}{null}); }}}}")
        elif member.type == "flag":
            text += f"  {condition}if (codec.reads()) value.{member.name} = true;\n"
        elif member.id_from is not None:
            text += f"  {condition}code_topic_key(codec, value.{member.name}, {member.id_from});\n"
        else:
            text += f"  {condition}{function}(codec, value.{member.name}{null});\n"
    known = "{" + ", ".join(tagged[tag] for tag in sorted(tagged)) + "}" if tagged else ""
    return text + f"  codec.tagged_fields({known});\n}}\n\n"


def definitions(api: Api) -> str:
    text = ""
    for message in api.messages:
        for inner in inner_structs(message):
            text += definition(inner, f"static void code(Codec& codec, {message.type}::{inner.type}")
        text += definition(message, f"void code(Codec& codec, {message.type}")
    return text


def in_namespace(text: str) -> str:
    return f"\nnamespace sluice::kafka {{\n\n{text}}}  // namespace sluice::kafka\n"


def main(arguments: list[str]) -> int:
    if len(arguments) < 2:
        print(__doc__, file=sys.stderr)
        return 2
    directory = Path(arguments[0])
    directory.mkdir(parents=True, exist_ok=True)
    files = {Path(name).stem: parse(Path(name)) for name in arguments[1:]}
    every = [api for apis in files.values() for api in apis]
    for stem, apis in files.items():
        (directory / f"{stem}_generated.h").write_text(
            f'{HEAD}#pragma once\n\n#include "tools/listeners/kafka/protocol/codec.h"\n'
            + in_namespace("".join(map(declarations, apis))), "utf-8")
    (directory / "messages_generated.h").write_text(
        f"{HEAD}#pragma once\n\n"
        + "".join(f'#include "tools/listeners/kafka/protocol/{stem}_generated.h"\n' for stem in files)
        + "\n#define SLUICE_KAFKA_APIS(X) " + " ".join(f"X({api.name})" for api in every) + "\n", "utf-8")
    (directory / "messages_generated.cc").write_text(
        f'{HEAD}#include "tools/listeners/kafka/protocol/messages_generated.h"\n'
        '#include "tools/listeners/kafka/protocol/topic_key.h"\n'
        + in_namespace("".join(map(definitions, every))), "utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
