"""docs/start/raft.md quotes today's code and traces, and the two glossaries name only what exists.

In docs/start/raft.md, the language of a block says how it is checked:

  cpp     stands in the function that the text named last, as `function()` in [file](path)
  trace   stands in the trace that the text linked last
  sh      is run, and prints the `output` block that follows it

A line "..." in a quotation stands for any lines. In a glossary, a code span is a command, an option of
`sluice serve`, or a link to a file that has this identifier.
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "process"))
from harness import page  # noqa: E402

ROOT = page.ROOT
TRACES = ROOT / "tests/raft/traces"
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```\n", re.MULTILINE | re.DOTALL)
# `f()` in [file](path), or `f()` and `g()` in [file](path)
FUNCTIONS = re.compile(r"((?:`[\w:]+\(\)`(?:\s+and\s+)?)+)\s+in\s+\[[^]]+\]\(([^)]+)\)")
IDENTIFIER = re.compile(r"\[`(\w+)(\(\))?`\]\(([^)#]+)[^)]*\)")


def read(path):
    """`path` is absolute, or a link of a page in docs/start."""
    return page.read(os.path.join("docs/start", path))


def definitions(function, path):
    """The text of each overload. A definition begins and ends in the first column."""
    return re.findall(rf"^\w[^\n(]*\b{re.escape(function)}\(.*?^}}$", read(path), re.MULTILINE | re.DOTALL)


def quotes(quotation, source):
    """True if the source has these lines in this order, whatever their indentation."""
    def lines(text):
        return "".join(f"{line.strip()}\n" for line in text.splitlines())

    parts = re.split(r"(?m)^\.\.\.\n", lines(quotation))
    return re.search("(?ms)^" + ".*?^".join(map(re.escape, parts)), lines(source)) is not None


class RaftPageTest(unittest.TestCase):
    page = read("raft.md")

    def blocks(self, language):
        """(the page before the block, the block)"""
        found = [(self.page[:block.start()], block[2]) for block in BLOCK.finditer(self.page) if block[1] == language]
        self.assertTrue(found, language)
        return found

    def test_a_quotation_needs_whole_lines_in_their_order(self):
        source = "a\n  b\nc\nd\n"
        for quotation, expected in ("b\nc\n", True), ("a\n...\nd\n", True), ("a\nc\n", False), ("d\n...\na\n", False):
            self.assertEqual(quotes(quotation, source), expected, quotation)
        self.assertFalse(quotes("b\n", "ab\nbc\n"))

    def test_only_the_picture_is_not_checked(self):
        languages = [language for language, _ in BLOCK.findall(self.page)]
        self.assertEqual([each for each in languages if each not in ("cpp", "trace", "sh", "output")], [""])

    def test_each_function_is_defined_in_the_file_that_the_page_names(self):
        for names, path in FUNCTIONS.findall(self.page):
            for function in re.findall(r"`([\w:]+)\(\)`", names):
                self.assertTrue(definitions(function, path), f"{path} does not define {function}()")
        self.assertEqual(re.findall(r"`[\w:]+\(\)`", FUNCTIONS.sub("", self.page)), [], "functions without a file")

    def test_code_is_quoted_from_its_function(self):
        for before, quotation in self.blocks("cpp"):
            name, path = FUNCTIONS.findall(before)[-1]
            self.assertTrue(any(quotes(quotation, text) for text in definitions(name.strip("`()"), path)),
                            f"{name} in {path} does not have:\n{quotation}")

    def test_traces_are_quoted_from_their_files(self):
        for before, quotation in self.blocks("trace"):
            path = re.findall(r"\]\(([^)]+\.txt)\)", before)[-1]
            self.assertTrue(quotes(quotation, read(path)), f"{path} does not have:\n{quotation}")

    def test_the_commands_print_what_the_page_says(self):
        with tempfile.TemporaryDirectory() as clone:
            for folder in "engine", "tests", "wire":
                Path(clone, folder).symlink_to(ROOT / folder)
            for (_, commands), (_, output) in zip(self.blocks("sh"), self.blocks("output"), strict=True):
                done = subprocess.run(["bash", "-euc", commands], cwd=clone, capture_output=True, text=True, check=False)
                self.assertEqual((done.returncode, done.stdout), (0, output), commands + done.stderr)

    def test_each_trace_and_each_command_is_listed(self):
        manual = page.read("tests/README.md").split("## Traces\n")[1].split("\n## ")[0]
        for trace in TRACES.glob("*.txt"):
            self.assertTrue(f"traces/{trace.name})" in self.page, f"docs/start/raft.md lacks {trace.name}")
        listed = re.findall(r"`([a-z-]+)", "".join(re.findall(r"(?m)^\| `[^|]*", manual)))
        self.assertCountEqual(listed, ["cluster", *re.findall(r'(?m)^ +\{"([a-z-]+)",', read(TRACES / "main.cc"))])


def concepts():
    """The glossaries of the manual and of the code, with all links relative to docs/start."""
    of_code = page.read("engine/GLOSSARY.md").replace("](", "](../../engine/")
    return BLOCK.sub("", read("concepts.md") + of_code)


class ConceptsNamesTest(unittest.TestCase):
    def test_each_identifier_is_in_its_file(self):
        found = IDENTIFIER.findall(concepts())
        self.assertTrue(found)
        for name, call, path in found:
            code = re.sub(r"//.*", "", read(path))
            self.assertTrue(re.search(rf"\b{name}\b{'[(]' if call else ''}", code), f"{path} has no {name}{call}")

    def test_a_link_to_a_file_has_its_name(self):
        found = re.findall(r"\[(\w+\.\w+)\]\(([^)]+)\)", concepts())
        self.assertTrue(found)
        for name, path in found:
            self.assertEqual(Path(path).name, name)
            self.assertTrue((ROOT / "docs/start" / path).is_file(), path)


class ConceptsCommandsTest(unittest.TestCase):
    def test_each_command_has_the_options_and_values_that_the_page_names(self):
        spans = set(re.findall(r"`([^`]+)`", IDENTIFIER.sub("", concepts())))
        self.assertTrue(spans)
        for span in spans:
            with self.subTest(span):
                line = f"sluice serve {span}" if span.startswith("--") else span
                parts = re.fullmatch(r"(sluice(?: [a-z]+)+)((?: --\S+(?: \w+)?)*)", line)
                self.assertTrue(parts, "neither a command, nor an option, nor a link")
                _, command, *actions = parts[1].split()
                done = subprocess.run([os.environ["SLUICE_BIN"], command, "--help"], capture_output=True, text=True,
                                      timeout=60, check=True)
                self.assertRegex(done.stdout, rf"(?i)usage: sluice {command}\b")
                for action in actions:
                    self.assertRegex(done.stdout, rf"(?m)^  {action} ")
                for word in parts[2].split():
                    self.assertRegex(done.stdout, rf"(?<![\w-]){word}(?![\w-])")


if __name__ == "__main__":
    unittest.main()
