"""The Rust crate and the Go module: their own tests and linters, the programs of the pages, and a library that is missing or too old."""

import re
import subprocess
import unittest
from pathlib import Path

from harness import page
from harness.case import ProcessTest
from test_wal_page import blocks
from toolchains import CACHES, ROOT, Outside, needs_toolchains


class Declarations(unittest.TestCase):
    def test_they_are_up_to_date(self):
        subprocess.run([ROOT / "engine/c/generate", "--check"], check=True)

    def test_the_crate_has_the_version_of_the_project(self):
        version, = re.findall(r"project\(sluice VERSION (\S+)", page.read("CMakeLists.txt"))
        self.assertIn(f'\nversion = "{version}"\n', page.read("engine/rust/Cargo.toml"))

    def test_the_pages_quote_the_examples(self):
        for name, language, path in (("wal", "rust", "rust/examples/wal.rs"), ("wal", "go", "go/examples/wal/main.go"),
                                     ("wal", "c", "examples/wal.c"), ("wal", "cpp", "examples/wal.cc"), ("c", "c", "examples/hello.c")):
            self.assertIn(blocks(page.read(f"docs/library/{name}.md"), language)[0], page.read(f"engine/{path}"))


class Binding:
    def setUp(self):
        super().setUp()
        self.outside = Outside(self.directory)
        self.nodes = self.cluster(1)
        self.address = self.nodes.addresses()[0]

    def test_the_store_and_what_it_says_without_the_library(self):
        program = self.build(self.outside, page.read(self.example))
        self.assertEqual(self.outside.run(program, self.address, stdin="colour=red\nsize=9\ncolour=blue\n"), "colour=red\nsize=9\ncolour=blue\n")
        self.assertEqual(self.outside.run(program, self.address, stdin="colour\nnone\n"), "colour=blue\nnone=\n")
        older = Path(self.directory, "libsluice.so.0")
        advice = ".*Install the library of Sluice [0-9.]+ or later"
        self.assertRegex(self.outside.run(program, self.address, status=1, SLUICE_LIBRARY=str(older)), "No such file" + advice)
        released = re.findall(r"(sluice_\w+);", page.read("engine/c/symbols.map").partition("SLUICE_0.6")[0])
        self.outside.run("cc", "-shared", "-o", older, "-xc", "-", stdin="".join(f"void {name}(void) {{}}" for name in released))
        self.assertRegex(self.outside.run(program, self.address, status=1, LD_LIBRARY_PATH=self.directory), "is too old" + advice)

    def test_the_standby_of_the_page(self):
        program = self.build(self.outside, blocks(page.read(f"docs/library/{self.language}.md"), self.language)[0])
        for count in range(3):
            self.assertEqual(self.outside.run(program, self.address, f"db-{count}"), f"recovered {100 * count} records\n")


@needs_toolchains
class Crate(Binding, ProcessTest):
    language, example, build = "rust", "engine/rust/examples/wal.rs", staticmethod(Outside.build_rust)

    def test_its_own_checks(self):
        for command in (("cargo", "fmt", "--check"), ("cargo", "clippy", "--locked", "--all-targets", "--", "--deny", "warnings"),
                        ("cargo", "doc", "--locked"), ("cargo", "test", "--locked", "--", "--include-ignored"),
                        ("rustfmt", "--check", "--edition=2024", "--config-path=.", "../../tests/library/drivers/driver.rs")):
            self.outside.run(*command, folder=ROOT / "engine/rust", SLUICE_CLUSTER=self.address, RUSTDOCFLAGS="--deny warnings",
                             CARGO_TARGET_DIR=str(CACHES / "cargo-target"))


@needs_toolchains
class Module(Binding, ProcessTest):
    language, example, build = "go", "engine/go/examples/wal/main.go", staticmethod(Outside.build_go)

    def test_its_own_checks(self):
        folder = ROOT / "engine/go"
        self.assertEqual(self.outside.run("gofmt", "-d", ".", "../../tests/library/drivers", folder=folder), "")
        self.outside.run("go", "vet", "-race", "-buildvcs=false", "./...", folder=folder)
        said = self.outside.run("go", "test", "-race", "-v", "-count=1", folder=folder, SLUICE_CLUSTER=self.address)
        self.assertNotIn("SKIP", said)
