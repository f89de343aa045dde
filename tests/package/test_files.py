"""What cpack makes of the build directory SLUICE_BUILD. Nothing is installed on this machine."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import links  # noqa: E402

MISSING = [tool for tool in ("dpkg-shlibdeps", "patchelf", "lintian", "systemd-analyze") if not shutil.which(tool)]


def run(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=500)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr


@unittest.skipIf(MISSING, f"there is no {MISSING}")
class FilesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="sluice-package-")))
        run(os.environ.get("CPACK", "cpack"), "--config", Path(os.environ["SLUICE_BUILD"], "CPackConfig.cmake"),
            "-B", cls.folder, "-D", "CPACK_PACKAGE_CONTACT=A Test <test@example.org>")
        cls.debs = {path.name.split("_")[0]: path for path in cls.folder.glob("*.deb")}
        for name, path in cls.debs.items():
            run("dpkg-deb", "--extract", path, cls.folder / name)

    def test_lintian_accepts_the_package_with_the_unit_and_the_scripts(self) -> None:
        # The others take a minute: bare_machine checks them.
        run("lintian", "--fail-on", "error,warning", self.debs["sluice-server"])

    def test_each_file_is_in_its_package(self) -> None:
        wanted = {"sluice-tools": ["bin/sluice", "man1/sluice-doctor.1.gz", "man1/sluice-topic.1.gz", "kafka/start.md",
                                   "zsh/vendor-completions/_sluice"],
                  "sluice-server": ["system/sluice.service", "sysusers.d/sluice.conf"],
                  "libsluice-dev": ["libsluice.a", "sluice/engine.h", "sluice.pc"]}
        installs = Path(os.environ["SLUICE_BUILD"], "CPackConfig.cmake").read_text()
        components = re.search(r'CPACK_COMPONENTS_ALL "(.*)"', installs)[1].split(";")
        if "library" in components:
            wanted["libsluice0"] = ["libsluice.so.0"]
        if "python" in components:
            wanted["python3-sluice"] = ["dist-packages/sluice/__init__.py"]
        self.assertEqual(set(self.debs), set(wanted))
        for package, files in wanted.items():
            for file in files:
                has_it = [name for name in self.debs if any(path.match(file) for path in (self.folder / name).rglob("*"))]
                self.assertEqual(has_it, [package], file)

    def test_the_kafka_listener_has_its_manual_and_its_libraries(self) -> None:
        self.assertIn("kafka-advertise",
                      run("zcat", self.folder / "sluice-tools/usr/share/man/man1/sluice-serve.1.gz").replace("\\-", "-"))
        self.assertTrue((self.folder / "sluice-tools/usr/share/man/man1/sluice-kafka.1.gz").exists())
        unit = (self.folder / "sluice-server/usr/lib/systemd/system/sluice-kafka.service").read_text()
        for line in "ExecStart=/usr/bin/sluice kafka --config /etc/sluice/kafka.toml", "Documentation=man:sluice-kafka(1)":
            self.assertIn(f"\n{line}\n", unit)
        depends = run("dpkg-deb", "--field", self.debs["sluice-tools"], "Depends")
        archive = run("tar", "-tzf", *self.folder.glob("*.tar.gz"))
        self.assertRegex(depends, "libcurl4.*ca-certificates|ca-certificates.*libcurl4")
        for library in "libexpat", "libisal", "libre2", "libsnappy":
            self.assertIn(library, depends)
            self.assertIn(f"lib/sluice/{library}.so", archive)

    def test_etcd_and_redis_have_their_programs_manuals_pages_and_units(self) -> None:
        archive = run("tar", "-tzf", *self.folder.glob("*.tar.gz"))
        for name in "etcd", "redis":
            for package, file in (("tools", f"bin/sluice-{name}"), ("tools", f"share/man/man1/sluice-{name}-serve.1.gz"),
                                  ("tools", f"share/doc/sluice-tools/docs/{name}/start.md"),
                                  ("server", f"lib/systemd/system/sluice-{name}.service")):
                self.assertTrue((self.folder / f"sluice-{package}/usr" / file).exists(), file)
                self.assertIn(file.removesuffix(".gz").replace("sluice-tools", "sluice") + "\n", archive)
            unit = run("tar", "-xzOf", *self.folder.glob("*.tar.gz"), "--wildcards", f"*/sluice-{name}.service")
            self.assertIn(f"\nExecStart=/usr/local/bin/sluice {name} --config /etc/sluice/{name}.toml\n", unit)
            self.assertIn(f"\nStateDirectory=sluice-{name}\n", unit)
        self.assertIn("libnghttp2", run("dpkg-deb", "--field", self.debs["sluice-tools"], "Depends"))
        self.assertIn("redis-server", run("dpkg-deb", "--field", self.debs["sluice-tools"], "Suggests"))

    def test_the_debs_bring_the_runtime_of_their_compiler(self) -> None:
        for package, pattern in ("sluice-tools", "bin/*"), ("libsluice0", "lib/**/libsluice.so.0"):
            usr = self.folder / package / "usr"
            for binary in usr.glob(pattern):
                found = re.search(r"libstdc\+\+\.so\.6 => (\S+)", run("ldd", binary))
                self.assertEqual(Path(found[1]).resolve().parent, (usr / "lib" / package).resolve(), binary)

    def test_the_helm_chart_is_whole(self) -> None:
        sources, archive = Path(links.ROOT, "tools"), run("tar", "-tzf", *self.folder.glob("*.tar.gz"))
        for file in (path.relative_to(sources) for path in (sources / "helm").rglob("*") if path.is_file()):
            self.assertTrue((self.folder / "sluice-server/usr/share/sluice" / file).is_file(), file)
            self.assertIn(f"share/sluice/{file}\n", archive)

    def test_the_whole_manual_is_there_and_its_links_work(self) -> None:
        unpacked = self.folder / "unpacked"
        unpacked.mkdir()
        run("tar", "-xzf", *self.folder.glob("*.tar.gz"), "-C", unpacked, "--strip-components", 1, "--wildcards", "*/share/doc")
        root = Path(links.ROOT)
        manual = {path.relative_to(root) for path in (root / "docs").rglob("*")}
        for doc in self.folder / "sluice-tools/usr/share/doc/sluice-tools", unpacked / "share/doc/sluice":
            self.assertEqual({path.relative_to(doc) for path in (doc / "docs").rglob("*")}, manual)
            for file in "CHANGELOG.md", "SECURITY.md", "wire/README.md", "tools/monitor/alerts.yml", "tools/monitor/dashboard.json":
                self.assertTrue((doc / file).is_file(), file)
            for page in doc.rglob("*.md"):
                source, text = root / page.relative_to(doc), links.text_of(page)
                kept = links.LINK.findall(text)
                self.assertEqual([link for link in kept if "://" not in link and links.is_broken(str(page), link)], [], page)
                # Only a link to a file that is not installed is replaced, and the page then names that file.
                for link in set(links.LINK.findall(links.text_of(source))) - set(kept):
                    target = os.path.relpath(source.parent / link.partition("#")[0], root)
                    self.assertFalse((doc / target).is_file(), f"{page}: {link}")
                    self.assertIn(f"`{target}", text, page)
        self.assertEqual(os.listdir(self.folder / "sluice-tools/usr/share/doc"), ["sluice-tools"])

    def test_systemd_accepts_the_units_and_finds_them_hardened(self) -> None:
        usr = self.folder / "sluice-tools/usr"
        for packaged in (self.folder / "sluice-server/usr/lib/systemd/system").iterdir():
            unit = self.folder / packaged.name
            unit.write_text(packaged.read_text().replace("=/usr/", f"={usr}/"))
            self.assertNotIn(unit.name, run("env", f"MANPATH={usr}/share/man", "systemd-analyze", "verify", unit))
            run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)  # 2 of 10

    def test_the_tgz_runs_in_a_root_with_only_glibc(self) -> None:
        if subprocess.run(["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "true"]).returncode != 0:
            self.skipTest("this user may not make namespaces")
        root = self.folder / "root"
        for directory in ("any place", "proc"):
            (root / directory).mkdir(parents=True)
        run("tar", "-xzf", *self.folder.glob("*.tar.gz"), "-C", root / "any place", "--strip-components", 1)
        linked = run("ldd", self.folder / "sluice-tools/usr/bin/sluice")
        run("cp", "--parents", *re.findall(r"/\S*/(?:ld-linux|lib(?:c|m|dl|pthread|rt)\.so)\S*", linked), root)
        inside = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "--root", root]
        self.assertIn("leader disk", run(*inside, "/any place/bin/sluice", "bench", "--data-dir", "/", "--in-process",
                                         "--nodes", 1, "--seconds", 0.3, "--warmup-seconds", 0.1))
        for name, option in ("etcd", "--listen-client-urls"), ("redis", "--redis-listen"):
            self.assertIn(option, run(*inside, "/any place/bin/sluice", name, "serve", "--help"))
        for library in root.rglob("libsluice.so.0"):
            run(*inside, re.search(r"/\S*/ld-linux\S*", linked)[0], "--list", "/" / library.relative_to(root))


if __name__ == "__main__":
    unittest.main()
