"""Builds the wheel for `pip install engine/python` (PEP 517): the package, with libsluice.so in it.

SLUICE_LIBRARY names a library that is built already. Otherwise CMake builds one from this tree.
"""

from __future__ import annotations

import base64
import hashlib
import os
import re
import shutil
import subprocess
import sysconfig
import tempfile
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]


class UnsupportedOperation(Exception):
    """PEP 517 has this name for a backend without source archives."""


def library() -> bytes:
    if given := os.environ.get("SLUICE_LIBRARY"):
        if not os.path.isabs(given) or not os.path.isfile(given):
            raise SystemExit(f"SLUICE_LIBRARY must be the absolute path of libsluice.so.0, not {given}")
        return Path(given).read_bytes()
    if shutil.which("cmake") is None:
        raise SystemExit("cmake is missing: run `tools/install-deps build`, or set SLUICE_LIBRARY")
    with tempfile.TemporaryDirectory() as build:
        subprocess.run(["cmake", "-S", str(ROOT), "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                        "-DSLUICE_TESTS=OFF", "-DSLUICE_FOLDERS=wire;segments;engine"], check=True)
        subprocess.run(["cmake", "--build", build, "--target", "sluice_shared"], check=True)
        return Path(build, "lib", "libsluice.so.0").read_bytes()


def record_line(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(content)}\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    version = re.findall(r"project\(sluice VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text("utf-8"))[0]
    tag = "py3-none-" + re.sub(r"[-.]", "_", sysconfig.get_platform())
    info = f"sluice-{version}.dist-info"
    files = {f"sluice/{path.name}": path.read_bytes()
             for path in sorted((HERE / "sluice").iterdir()) if path.suffix in (".py", ".typed")}
    files["sluice/libsluice.so.0"] = library()
    files[f"{info}/METADATA"] = (f"Metadata-Version: 2.1\nName: sluice\nVersion: {version}\n"
                                 "Summary: Sessions, consumers and state machines on a replicated log\n"
                                 "Requires-Python: >=3.11\n").encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: sluice\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    files[f"{info}/RECORD"] = ("".join(record_line(*file) for file in files.items()) + f"{info}/RECORD,,\n").encode()
    name = f"sluice-{version}-{tag}.whl"
    with zipfile.ZipFile(Path(wheel_directory, name), "w") as wheel:
        for path, content in files.items():
            wheel.writestr(zipfile.ZipInfo(path), content)
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("the source of this package is the whole repository of Sluice")
