"""The tables in config_keys/ say what the programs of each release do."""

from pathlib import Path

from config_keys import PROGRAMS, recorded, table_of
from releases import ReleaseCase


class RecordedKeysTest(ReleaseCase):
    def check_table(self, release):
        for program in filter(Path.exists, map(Path(self.release(release)).with_name, PROGRAMS)):
            self.assertEqual(table_of(program), recorded(program.name)[release], program.name)

    def test_0_1_1(self):
        self.check_table("0.1.1")

    def test_0_2_0(self):
        self.check_table("0.2.0")

    def test_0_3_0(self):
        self.check_table("0.3.0")

    def test_0_4_0(self):
        self.check_table("0.4.0")
