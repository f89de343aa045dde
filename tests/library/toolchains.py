"""Rust and Go from `tools/install-deps bindings`, and programs that use Sluice as docs/library says, from outside the checkout."""

import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import page
from harness.env import seconds

ROOT = Path(page.ROOT)
PROGRAMS = ROOT / "build/bindings/bin"
CACHES = Path(os.environ["SLUICE_BUILD"], "tests/library")
URL = "https://example.org/sluice.git"
needs_toolchains = unittest.skipUnless((PROGRAMS / "go").exists(), "needs tools/install-deps bindings")


class Outside:
    """The folder of a user. Git reaches only files there, and takes a repository with the crate and the module for URL."""

    def __init__(self, directory: str) -> None:
        self.home = Path(directory)
        repository = self.home / "sluice.git"
        self.environment = {
            "HOME": directory, "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "CC": "cc", "GOCACHE": str(CACHES / "go-cache"),
            "GOFLAGS": "-modcacherw -trimpath", "GOPROXY": "off", "GOTOOLCHAIN": "local", "CARGO_NET_GIT_FETCH_WITH_CLI": "true",
            "CARGO_TARGET_DIR": str(self.home / "target")}
        for language in "rust", "go":
            shutil.copytree(ROOT / "engine" / language, repository / "engine" / language, ignore=shutil.ignore_patterns("target"))
        for name, value in (("user.name", "test"), ("user.email", "test@example.org"), ("protocol.allow", "never"), ("protocol.file.allow", "always"),
                            *((f"url.file://{repository}.insteadOf", url) for url in (URL, URL.removesuffix(".git")))):
            self.run("git", "config", "--global", "--add", name, value)
        self.run("sh", "-ec", "git init -b main; git add .; git commit -m all", folder=repository)
        self.run("cmake", "--install", os.environ["SLUICE_BUILD"], "--component", "library", "--prefix", self.home / "installed")
        self.environment["LD_LIBRARY_PATH"] = str(next(self.home.glob("installed/**/libsluice.so.0")).parent)

    def run(self, *command: str | Path, folder: Path | None = None, stdin: str = "", status: int = 0, **variables: str) -> str:
        done = subprocess.run(command, cwd=folder or self.home, env=self.environment | variables, input=stdin, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=seconds(600), check=False)
        assert done.returncode == status, f"{command}: status {done.returncode}\n{done.stdout}"
        return done.stdout

    def project(self, language: str, source: str) -> Path:
        """Makes it with the commands of the language's page."""
        commands = re.findall(r"^```\n(.*?)^```$", page.read(f"docs/library/{language}.md"), re.MULTILINE | re.DOTALL)[0]
        self.run("bash", "-euc", commands)
        folder = self.home / "store"
        (folder / {"rust": "src/main.rs", "go": "main.go"}[language]).write_text(source, "utf-8")
        return folder

    def build_rust(self, source: str) -> Path:
        folder = self.project("rust", source)
        self.run("cargo", "build", folder=folder)
        self.run("cargo", "clippy", "--", "--deny", "warnings", "--forbid", "unsafe_code", folder=folder)
        return self.home / "target/debug/store"

    def build_go(self, source: str) -> Path:
        folder = self.project("go", source)
        self.run("go", "build", "-race", folder=folder)
        self.run("go", "vet", "-race", folder=folder)
        return folder / "store"
