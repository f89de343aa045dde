"""Each way to build on Sluice builds and runs each example, outside of the tree.

SLUICE_BUILD is the build directory. With SLUICE_FULL=1, FetchContent and pip compile the whole engine,
which takes minutes. Otherwise they take the objects of SLUICE_BUILD.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from harness import page
from harness.case import ProcessTest
from harness.env import die_with_parent, free_port

ROOT = Path(__file__).resolve().parents[2]
BUILD, CXX, FULL = os.environ["SLUICE_BUILD"], os.environ.get("CXX", "c++"), os.environ.get("SLUICE_FULL")
SYSTEM_LIBRARIES = ["-luring", "-lxxhash", "-lfmt", "-lssl", "-lcrypto", "-pthread"]


class ExamplesTest(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.work = Path(self.directory)
        shutil.copytree(ROOT / "engine/examples", self.work / "examples")
        self.address = self.cluster(1, groups=5).addresses()[0]

    def sh(self, *command: object, stdin: str = "", status: int = 0, **environment: str) -> str:
        done = subprocess.run([*map(str, command)], cwd=self.work, input=stdin, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env=os.environ | environment, preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, f"{command}: {done.stdout}")
        return done.stdout

    def from_page(self, subject: str, language: str, name: str) -> None:
        text = page.read(f"docs/library/{subject}.md")
        (self.work / name).write_text(re.findall(f"```{language}\n(.*?)```", text, re.DOTALL)[0], "utf-8")

    def run_map_and_queue(self, map_command: list[Any], queue: list[Any]) -> None:
        port = free_port()
        self.assertIn("was \nis 1\n", self.sh(*map_command, 1, "data", f"127.0.0.1:{port}", stdin="a=1\na\n"))
        shutil.rmtree(self.work / "data")
        self.sh(*queue, self.address, "put", stdin=f"{port}\n")
        with subprocess.Popen([*queue, self.address, "work"], cwd=self.work, stdout=subprocess.PIPE,
                              preexec_fn=die_with_parent) as worker:
            self.assertIn(b"done %d\n" % port, worker.stdout)
            worker.kill()

    def run_all(self, folder: str, simulation: bool = True) -> None:
        self.assertEqual(self.sh(f"{folder}/hello", self.address), "hello\n")
        self.run_map_and_queue([f"{folder}/map"], [f"{folder}/work_queue"])
        if simulation:
            self.assertIn("fails:", self.sh(f"{folder}/simulation", status=1))

    def test_installed(self) -> None:
        prefix = self.work / "prefix"
        self.sh("cmake", "--install", BUILD, "--prefix", prefix)
        lib = next(prefix.rglob("libsluice.a")).parent
        static, shared = (self.sh("pkg-config", "--cflags", "--libs", name, PKG_CONFIG_PATH=f"{lib}/pkgconfig").split()
                          for name in ("sluice", "sluice-shared"))
        shared.append(f"-Wl,-rpath,{lib}")
        self.from_page("sessions", "cpp", "page.cc")
        self.sh(CXX, "-std=c++23", "page.cc", "-o", "page", *shared)
        self.assertEqual(self.sh("./page", self.address), "hello\n")
        self.sh("cc", "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", "-fsyntax-only", "examples/hello.c", f"-I{prefix}/include")
        commands = re.findall(r"```\n(cc .*?)```", page.read("docs/library/c.md"), re.DOTALL)[0].replace("127.0.0.1:7001", self.address)
        self.assertEqual(self.sh("bash", "-euc", "cd examples\n" + commands, PKG_CONFIG_PATH=f"{lib}/pkgconfig", LD_LIBRARY_PATH=str(lib)),
                         "hello\ncolour=red\n")

        where = "import sluice; print(sluice.__file__, sluice._abi.lib._name)"
        found = self.sh(sys.executable, "-c", where, PYTHONPATH=f"{prefix}/lib/python3/dist-packages", SLUICE_LIBRARY="")
        self.assertEqual(found.count(str(prefix.resolve())), 2, "the package uses the library of its prefix")
        self.sh(sys.executable, "-m", "venv", "--without-pip", "venv")
        for component in "library", "python":
            self.sh("cmake", "--install", BUILD, "--prefix", "venv", "--component", component)
        self.assertEqual(self.sh("venv/bin/python", "-c", where, SLUICE_LIBRARY="").count("/venv/lib"), 2)

        self.sh("cmake", "-S", "examples", "-B", "cmake", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
        self.sh("cmake", "--build", "cmake", "-j2")
        self.run_all("cmake")
        self.assertEqual(self.sh("cmake/wal", self.address, stdin="colour\ncolour=blue\nsize=9\n"), "colour=red\ncolour=blue\nsize=9\n")
        self.assertEqual(self.sh("examples/wal", self.address, stdin="colour\ncol\n", LD_LIBRARY_PATH=str(lib)), "colour=blue\ncol=\n")
        # The other ways differ in how they link, so they take the same objects.
        plain = [f"-L{lib}", "-lsluice", *SYSTEM_LIBRARIES]
        for way, flags in ("pkg-config", static), ("shared", shared), ("plain", plain):
            (self.work / way).mkdir()
            for name in "map", "work_queue", "hello", "simulation":
                link = [CXX, *self.work.glob(f"cmake/CMakeFiles/{name}.dir/*.o"), "-s", "-o", f"{way}/{name}"]
                if name != "simulation":
                    self.sh(*link, *flags)
                elif way != "shared":
                    self.sh(*link, "-lsluice_simulator", *flags, "-lboost_context")
            self.run_all(way, simulation=way != "shared")

        self.sh("cc", "-c", "-fPIC", f"-I{prefix}/include", "examples/hello.c")
        self.sh(CXX, "-shared", "-s", "-o", "plugin.so", "hello.o", "-Wl,-z,defs,--whole-archive", lib / "libsluice.a",
                "-Wl,--no-whole-archive", *SYSTEM_LIBRARIES)
        self.sh("cc", "-o", "host", "./plugin.so")
        self.assertEqual(self.sh("./host", self.address), "hello\n")

    def make_origin(self) -> None:
        for folder in "cmake", "engine", "segments", "wire":
            shutil.copytree(ROOT / folder, self.work / "origin" / folder)
        shutil.copy(ROOT / "CMakeLists.txt", self.work / "origin")
        for verb in ["init", "-b", "main"], ["add", "."], ["commit", "-m", "The working tree"]:
            self.sh("git", "-C", "origin", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *verb)

    def test_fetched(self) -> None:
        self.make_origin()
        launcher = "" if FULL else f"{ROOT}/tests/install/reuse_objects;{BUILD}"
        self.sh("cmake", "-S", "examples", "-B", "host", "-G", "Ninja", f"-DSLUICE_URL=file://{self.work}/origin",
                f"-DCMAKE_CXX_COMPILER_LAUNCHER={launcher}", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
        commands = {re.findall(r"(\w+)\.dir/", each["command"])[0]: each["command"].split()
                    for each in json.loads((self.work / "host/compile_commands.json").read_bytes())}
        self.assertLessEqual({"-O2", "-fPIC"}, set(commands["sluice_raft"]))
        self.assertFalse({"-O2", "-fPIC"} & set(commands["map"]), "the host keeps its own flags")
        self.sh("cmake", "--build", "host", "-j2")
        self.run_all("host")

    def test_pip(self) -> None:
        self.sh(sys.executable, "-m", "venv", "venv")
        self.make_origin()
        url = re.findall(r'pip install "(git\+.*)"', page.read("docs/library/python.md"))[0]
        self.sh("venv/bin/pip", "install", "--no-index", "--no-cache-dir",
                re.sub(r"https://[^#]+", f"file://{self.work}/origin", url),
                SLUICE_LIBRARY="" if FULL else f"{BUILD}/lib/libsluice.so.0")
        self.from_page("python", "python", "page.py")
        self.assertEqual(self.sh("venv/bin/python", "page.py", self.address), "hello\n")
        self.run_map_and_queue(["venv/bin/python", "examples/map.py"], ["venv/bin/python", "examples/work_queue.py"])
