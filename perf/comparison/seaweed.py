"""SeaweedFS from `tools/install-deps s3`, as a store on loopback."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

PROGRAMS = Path(__file__).resolve().parents[2] / "build/s3/bin"
KEY, SECRET = "tester", "only-for-this-test"
PARTS = ("master", "volume", "filer", "s3")
PORTS_NEEDED = 2 * len(PARTS)


@dataclass(frozen=True)
class Server:
    """It is to run in `home`."""
    home: Path
    ports: Sequence[int]

    @property
    def port(self) -> int:
        return self.ports[-2]

    @property
    def environment(self) -> dict[str, str]:
        """Also for rclone, which knows the server as s3:. No proxy and no account of the user takes part."""
        return {"HOME": str(self.home), "RCLONE_CONFIG": str(self.home / "rclone.conf"), "AWS_EC2_METADATA_DISABLED": "true"}

    def prepare(self, volume_mb: int) -> list[str]:
        """Writes the files, and returns the command."""
        self.home.mkdir()
        (self.home / "rclone.conf").write_text(f"[s3]\ntype = s3\nprovider = SeaweedFS\nendpoint = http://127.0.0.1:{self.port}\n"
                                               f"access_key_id = {KEY}\nsecret_access_key = {SECRET}\n", "utf-8")
        (self.home / "users.json").write_text(json.dumps({"identities": [
            {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}]}), "utf-8")
        names = [f"{part}.{kind}" for part in PARTS for kind in ("port", "port.grpc")]
        return [str(PROGRAMS / "weed"), "server", "-s3", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none",
                "-master.telemetry=false", f"-master.volumeSizeLimitMB={volume_mb}", "-volume.max=32", "-volume.minFreeSpace=0",
                "-s3.config=users.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
                *(f"-{name}={port}" for name, port in zip(names, self.ports))]

    def remove_sockets(self) -> None:
        """No option moves these."""
        for part, port in zip(PARTS, self.ports[1::2]):
            Path(f"/tmp/seaweedfs-{part}-grpc-{port}.sock").unlink(missing_ok=True)
