// One consumer of a benchmark: it follows every group, and takes the time from the moment when an
// entry was due until it has the entry. It does no IO and reads no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/cursor.h"
#include "tools/bench/groups.h"
#include "tools/bench/payload.h"
#include "tools/cli/histogram.h"

namespace sluice::tools {

/// Forward on_read() of the loop's Events to this, and call submit() once per loop.
class BenchConsumer {
 public:
  /// The first index to read in a group, and the node to ask as long as it answers.
  struct Start {
    Index from;
    NodeId node;
  };
  /// The first moment at which the consumer had been at the end of each group.
  struct CaughtUp {
    std::uint64_t at_ns = 0;
    std::uint64_t received = 0;
  };

  /// `starts`: by group. Entries that are not those of `payload` are passed over. The tag of a read
  /// is `first_tag` plus its group.
  BenchConsumer(std::span<const Start> starts, BenchPayload payload, std::uint32_t timeout_ms,
                std::uint64_t first_tag = 0, BenchGroups ids = {});

  void submit(client::Client& client, std::uint64_t now_ns);
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome, std::uint64_t now_ns);

  /// Entries that were due before this moment have no part in latency_ns(). At first none has.
  void measure_from(std::uint64_t from_ns) { measured_from_ns_ = from_ns; }

  [[nodiscard]] std::uint64_t received() const { return received_; }
  [[nodiscard]] const Histogram& latency_ns() const { return latency_ns_; }
  /// Entries that were trimmed before the consumer came to them.
  [[nodiscard]] std::uint64_t missed() const { return missed_; }
  /// Entries that the consumer has yet to read up to `ends`, the last index of each group.
  [[nodiscard]] std::uint64_t unread(std::span<const Index> ends) const;
  [[nodiscard]] const std::optional<CaughtUp>& caught_up() const { return caught_up_; }
  /// Empty: each answer continued the one before, and each entry had its bytes.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  struct Place {
    std::optional<client::Cursor> cursor;
    bool was_at_end = false;
  };

  void follow(std::size_t group, Start start);
  void take_entry(std::size_t group, const client::Entry& entry, Index expected,
                  std::uint64_t now_ns);

  BenchPayload payload_;
  std::uint32_t timeout_ms_;
  std::uint64_t first_tag_;
  BenchGroups ids_;
  std::vector<Place> places_;          // by group
  std::vector<std::size_t> to_ask_;    // groups without a read in flight
  std::vector<std::size_t> to_retry_;  // groups whose read failed
  std::uint64_t retry_ns_ = 0;         // of these
  std::size_t groups_never_at_end_ = 0;
  std::uint64_t measured_from_ns_ = ~std::uint64_t{0};
  std::uint64_t received_ = 0;
  std::uint64_t missed_ = 0;
  Histogram latency_ns_;
  std::optional<CaughtUp> caught_up_;
  std::string problem_;
};

}  // namespace sluice::tools
