"""docs/reference/data-directory.md lists every file that a node makes."""

import re
from pathlib import Path

from harness import page
from harness.secure_case import SecureCase

LISTED = re.findall(r"`([^`]+)`", "".join(re.findall(r"(?m)^\|[^|]*", page.read("docs/reference/data-directory.md"))))


def pattern_of(name):
    """A name that ends with a slash stands for all in that folder."""
    return name.replace(".", r"\.").replace("-N", r"-\d+").replace("*", "[^/]+") + (".*" if name.endswith("/") else "")


def unlisted(directory):
    known = "|".join([r".*\.tmp", r"shard-\d+/", *map(pattern_of, LISTED)])
    names = [f"{path.relative_to(directory)}{'/' * path.is_dir()}" for path in Path(directory).rglob("*")]
    assert names, directory
    return [name for name in names if not re.fullmatch(known, name)]


class DirectoryPageTest(SecureCase):
    def test_the_files_of_a_secure_cluster_and_of_its_restore_are_listed(self):
        cluster = self.secure_cluster(3, fsync="never")
        self.admin("group", "create", "--name", "orders")
        self.run_as(self.operator, "append", "--group", "orders", stdin=b"entry\n")
        backup, restored = Path(self.directory, "backup"), Path(self.directory, "restored")
        self.admin("backup", backup)
        self.admin("group", "delete", "orders")
        self.sluice("restore", backup, "--cluster-id", "second", "--node-id", 1, "--data-dir", restored, "--shards", 1, check=0)
        self.assertEqual(unlisted(restored), [])
        for node in cluster.nodes.values():
            node.stop()
            self.assertEqual(unlisted(node.directory), [])

    def test_each_folder_that_marks_a_directory_is_listed(self):
        sources = "".join(path.read_text("utf-8") for path in (page.ROOT / "engine").rglob("*.h"))
        marks = re.findall(r'FolderMark k\w+\("([^"]+)"\)', sources)
        self.assertIn("new", marks)
        self.assertEqual([mark for mark in marks if {f"{mark}/", f"shard-N/{mark}/"}.isdisjoint(LISTED)], [])
