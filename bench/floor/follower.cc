#include "bench/floor/follower.h"

#include <algorithm>
#include <cstdint>

#include "bench/floor/intake.h"

namespace sluice::floor {
namespace {

constexpr std::uint64_t kFollowerRingBytesMin = 8u << 20;

}  // namespace

Follower::Follower(const Options& options)
    : options_(options),
      stream_(std::max<std::uint64_t>(kFollowerRingBytesMin, 4ull * options.batch_bytes_max)),
      disk_(options, stream_, Intake::kTagsEnd),
      uring_(options.poll_us) {}

nlohmann::ordered_json Follower::run(int socket) {
  Intake intake(options_, stream_, socket);
  for (;;) {
    if (disk_.takes(intake.end() - disk_.submitted_end()))
      disk_.write(uring_, intake.end(), intake.next_sequence());
    intake.submit(uring_, disk_.durable_sequence(), disk_.durable_end());
    if (intake.closed() && disk_.durable_end() == intake.end()) break;
    uring_.enter();
    uring_.drain([&](std::uint64_t tag, int result) {
      if (tag < Intake::kTagsEnd) return intake.handle(tag, result);
      disk_.on_written(tag, result);
    });
  }
  const auto writes = static_cast<double>(std::max<std::uint64_t>(1, disk_.writes()));
  return {{"entries", intake.next_sequence()},
          {"batches", intake.batches()},
          {"writes", disk_.writes()},
          {"written_bytes", disk_.written_bytes()},
          {"acks", intake.acks()},
          {"entries_per_write", static_cast<double>(intake.next_sequence()) / writes}};
}

}  // namespace sluice::floor
