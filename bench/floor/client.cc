#include "bench/floor/client.h"

#include <utility>

#include "bench/floor/link.h"
#include "tools/cli/usage.h"

namespace sluice::floor {

nlohmann::ordered_json run_client(const Options& options, int socket,
                                  std::vector<Load::Process> processes) {
  const ByteRing stream(ring_bytes(options));
  Link link;
  Uring uring(options.poll_us);
  link.open(uring, socket, /*first_tag=*/1);
  Load load(options, stream, std::move(processes), /*disk=*/nullptr);
  load.start();
  for (;;) {
    const std::uint64_t now_ns = tools::monotonic_ns();
    load.advance(link.acknowledged(), now_ns);
    if (load.finished() && link.acknowledged() == load.next_sequence()) return load.report();
    load.generate(now_ns, link.sent_end());
    if (link.takes(load.end())) {
      load.seal();
      load.sealed().clear();
      link.send(uring, stream, load.end());
    }
    if (load.has_next_part()) {
      uring.submit();
    } else {
      uring.enter(load.wait_ns(now_ns));
    }
    uring.drain([&](std::uint64_t tag, int result) {
      link.handle(uring, tag, result, load.next_sequence());
    });
  }
}

}  // namespace sluice::floor
