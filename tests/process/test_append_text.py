"""`sluice append` with the text files of other systems."""

from harness.copies import CopiesCase, at

TEXT = "first\r\n\r\n\u010a\u0a0d gr\u00fc\u00df \U0001f600\r\nlast"  # two characters have the byte of a newline


class AppendTextTest(CopiesCase):
    def test_text_is_converted_on_request_and_raw_input_gets_one_warning(self) -> None:
        cluster = self.cluster(1)
        wanted: list[bytes] = []

        def append(content: bytes, entries: list[bytes], *options: str, status: int = 0) -> str:
            wanted.extend(entries)
            return self.sluice("append", *at(cluster), "--timeout-ms=20000", *options, stdin=content,
                               check=status).stderr.decode()
        append(b'{"data":"a"}\n\n{"data":"b"}\r\n \r\n\n', [b"a", b"b"], "--format=json")
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            for mark in ("", "\ufeff"):
                content = (mark + TEXT).encode(encoding)
                self.assertEqual(append(content, TEXT.encode().split(b"\r\n"), "--format=text"), "")
                warning, = append(content, content.split(b"\n")).splitlines()
                self.assertIn("UTF-16" if "16" in encoding else "order mark" if mark else "CRLF", warning)
                self.assertIn("--format text", warning)
            append('\ufeff{"data":"c"}\r\n'.encode(encoding), [b"c"], "--format=json")
        self.assertEqual(append(b"plain\n", [b"plain"]), "")
        long = "\U0001f600" * 1000  # reads end within characters
        append(f"{long}\n".encode("utf-16") + f"{long}\n".encode("utf-16-le") * 99, [long.encode()] * 100, "--format=text")
        for bad in (b"x", b"\x00\xd8", b"\x00\xd8x\x00\n\x00", b"\x00\xdc\n\x00"):
            self.assertIn("after line 1: the input is not valid UTF-16",
                          append("good\nb".encode("utf-16") + bad, [b"good"], "--format=text", status=1))
        self.assert_same([entry.data for entry in self.entries(cluster, 0) if entry.kind == 1], wanted)
