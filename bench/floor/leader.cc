#include "bench/floor/leader.h"

#include <algorithm>
#include <utility>

#include "bench/floor/intake.h"
#include "tools/cli/usage.h"

namespace sluice::floor {

static_assert(Intake::kTagsEnd <= Replicas::kFirstTag);

Leader::Leader(const Options& options)
    : options_(options),
      stream_(ring_bytes(options)),
      replicas_(options, stream_),
      uring_(options.poll_us) {}

nlohmann::ordered_json Leader::run(std::vector<Load::Process> processes) {
  Load load(options_, stream_, std::move(processes), &replicas_.disk);
  load.start();
  for (;;) {
    const std::uint64_t now_ns = tools::monotonic_ns();
    load.advance(replicas_.committed(), now_ns);
    if (load.finished() && replicas_.everywhere() == load.next_sequence()) return load.report();
    load.generate(now_ns, replicas_.released_end());
    send(load);
    write(load);
    if (load.has_next_part()) {
      uring_.submit();
    } else {
      uring_.enter(load.wait_ns(now_ns));
    }
    uring_.drain([&](std::uint64_t tag, int result) {
      replicas_.handle(uring_, tag, result, load.next_sequence());
    });
  }
}

void Leader::send(Load& load) {
  for (Link& link : replicas_.links) {
    if (!link.takes(load.end())) continue;
    load.seal();
    link.send(uring_, stream_, load.end());
  }
}

void Leader::write(Load& load) {
  Disk& disk = replicas_.disk;
  if (!disk.takes(load.end() - disk.submitted_end())) return;
  load.seal();
  // Whole batches, and at least one.
  std::deque<Load::Boundary>& unwritten = load.sealed();
  Load::Boundary last = unwritten.front();
  while (!unwritten.empty() &&
         (unwritten.front().end == last.end ||
          unwritten.front().end - disk.submitted_end() <= kTransferBytesMax)) {
    last = unwritten.front();
    unwritten.pop_front();
  }
  disk.write(uring_, last.end, last.end_sequence);
}

nlohmann::ordered_json Leader::serve(int socket) {
  Intake intake(options_, stream_, socket);
  Disk& disk = replicas_.disk;
  while (!intake.closed() || replicas_.everywhere() != intake.next_sequence()) {
    intake.submit(uring_, replicas_.committed(), replicas_.released_end());
    for (Link& link : replicas_.links)
      if (link.takes(intake.end())) link.send(uring_, stream_, intake.end());
    if (disk.takes(intake.end() - disk.submitted_end()))
      disk.write(uring_, intake.end(), intake.next_sequence());
    uring_.enter();
    uring_.drain([&](std::uint64_t tag, int result) {
      if (tag < Intake::kTagsEnd) return intake.handle(tag, result);
      replicas_.handle(uring_, tag, result, intake.next_sequence());
    });
  }
  const double entries = std::max(1.0, static_cast<double>(intake.next_sequence()));
  return {{"entries_per_write", entries / std::max(1.0, static_cast<double>(disk.writes()))},
          {"written_bytes_per_payload_byte",
           static_cast<double>(disk.written_bytes()) / (entries * options_.entry_bytes)}};
}

}  // namespace sluice::floor
