"""The binary interface: its symbols, its structs, and callers of other versions."""

import ctypes
import os
import re
import select
import subprocess
from pathlib import Path

from harness.case import ProcessTest
from harness.env import die_with_parent, free_port
from sluice import _abi
from sluice._abi import lib

FOLDER = Path(__file__).resolve().parents[2] / "engine/c"
HEADER = re.sub(r"/\*.*?\*/", "", (FOLDER / "sluice.h").read_text("utf-8"), flags=re.DOTALL)
INVALID, OVERLOADED = 9, 4


class AbiTest(ProcessTest):
    def test_the_library_exports_the_list_and_nothing_of_its_inside(self) -> None:
        symbols = subprocess.check_output(["nm", "-DC", "--defined-only", os.environ["SLUICE_LIBRARY"]], text=True)
        listed = set(re.findall(r"(sluice_\w+);", (FOLDER / "symbols.map").read_text("utf-8")))
        self.assertEqual(set(re.findall(r" T (sluice_\w+)", symbols)), listed)
        self.assertEqual(set(re.findall(r"(sluice_\w+)\(", HEADER)), listed)
        self.assertIn(" T sluice::Engine::start", symbols)
        self.assertEqual(re.findall(r" [TW] (sluice::(?:raft|shard|storage|session)::|flatbuffers::).*", symbols), [])

    def test_python_has_the_structs_and_codes_of_the_header(self) -> None:
        facts = []
        for name in re.findall(r"struct sluice_(\w+) \{", HEADER):
            struct = getattr(_abi, name.title().replace("_", ""))
            facts.append(f"sizeof(sluice_{name}) == {ctypes.sizeof(struct)}")
            facts += [f"offsetof(sluice_{name}, {field.rstrip('_')}) == {getattr(struct, field).offset}"
                      for field, _ in struct._fields_]
        subprocess.run(["cc", "-fsyntax-only", "-include", FOLDER / "sluice.h", "-xc", "-"], check=True, text=True,
                       input="".join(f'_Static_assert({fact}, "{fact}");\n' for fact in facts))
        for name, code in re.findall(r"SLUICE_(\w+) = (\d+)", HEADER.partition("#define SLUICE_FOREVER")[0]):
            self.assertEqual(lib.sluice_code_name(int(code)).decode(), name.lower())

    def test_a_write_ahead_log_in_c99(self) -> None:
        library, program = Path(os.environ["SLUICE_LIBRARY"]), Path(self.directory, "wal")
        subprocess.run(["cc", "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", "-I", FOLDER.parents[1], "-o", program,
                        Path(__file__).with_name("wal.c"), library, f"-Wl,-rpath,{library.parent}"], check=True)
        subprocess.run([program, f"{self.directory}/node", f"127.0.0.1:{free_port()}"], check=True, timeout=300,
                       preexec_fn=die_with_parent)

    def test_structs_of_other_versions_and_a_full_queue(self) -> None:
        class Newer(_abi.SessionOptions):
            _fields_ = [("later", ctypes.c_uint64)]

        queue, session, event = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.POINTER(_abi.Event)()
        self.assertEqual(lib.sluice_queue_new(1, queue), 0)
        options = Newer(nodes=self.cluster(1).addresses()[0].encode(), later=1)
        self.assertEqual(lib.sluice_session_open(options, queue, session), INVALID)
        self.assertIn(b"this version", lib.sluice_last_error())
        self.assertEqual(lib.sluice_session_open(None, queue, session), INVALID)
        options.later, options.compression = 0, 256
        self.assertEqual(lib.sluice_session_open(options, queue, session), INVALID)
        options.compression = 0
        self.assertEqual(lib.sluice_session_open(options, queue, session), 0)
        lib.sluice_session_free(session)
        options.size, options.cluster_name = 16, b"lies behind the end of an older struct"
        self.assertEqual(lib.sluice_session_open(options, queue, session), 0)

        self.assertEqual(lib.sluice_append(session, 6, 0, None, 1), INVALID)
        self.assertEqual(lib.sluice_append(session, 7, 0, b"x", 1), 0)
        self.assertEqual(lib.sluice_append(session, 8, 0, b"x", 1), OVERLOADED)
        descriptor = lib.sluice_queue_descriptor(queue)
        select.select([descriptor], [], [])
        self.assertEqual(lib.sluice_poll(queue, event, 1, 0), 1)
        self.assertEqual(select.select([descriptor], [], [], 0)[0], [])
        self.assertEqual(lib.sluice_append(session, 9, 0, b"x", 1), 0)
        lib.sluice_queue_free(queue)
        lib.sluice_session_free(session)
        self.assertEqual((event[0].tag, event[0].code, event[0].message), (7, 0, b""))
        lib.sluice_event_free(event)
