"""A shared consumer: consumer.py NODES TLS_DIR PASSWORD_FILE OFFSETS_GROUP GROUP... It prints each batch as JSON."""

import json
import os
import sys
import time

import sluice


def main() -> None:
    nodes, tls_dir, password_file, offsets_group, *groups = sys.argv[1:]
    with open(password_file) as file:
        password = file.readline().strip()
    session = sluice.Session(nodes, offsets_group=int(offsets_group), tls_dir=tls_dir, user="mail", password=password,
                             timeout=60)
    consumer = session.shared_consumer(map(int, groups), "mail", skip_trimmed=True, lease=2.0)
    for batch in consumer:
        line = {"time_ns": time.time_ns(), "group": batch.offset.group, "skipped": batch.skipped,
                "entries": [(entry.index, entry.data.decode()) for entry in batch]}
        os.write(1, b"\n" + json.dumps(line).encode() + b"\n")  # a kill can tear the line before this one
        try:
            consumer.commit(batch)
        except sluice.Error as error:
            if not (error.temporary or isinstance(error, sluice.Fenced)):
                raise


if __name__ == "__main__":
    main()
