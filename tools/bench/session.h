// The load of a benchmark as a program makes it: through a client::Session and its futures.
//
// A log's appends end in their order. So only the oldest future of each log has a callback, and the
// load takes the others when they are ready. Callbacks run on its thread, as in a polled session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "engine/session/callback_queue.h"
#include "engine/session/session.h"
#include "tools/bench/load.h"
#include "tools/client/link.h"

namespace sluice::tools {

class BenchSession {
 public:
  /// Opens a session with the cluster of `link`, and wakes `link` when take_outcomes() has work.
  /// `link` and `load` outlive this. Throws Failure.
  BenchSession(Link& link, BenchLoad& load);
  /// Waits for the appends in flight, whose outcomes the load does not get.
  ~BenchSession();
  BenchSession(const BenchSession&) = delete;
  BenchSession& operator=(const BenchSession&) = delete;

  /// For BenchLoad::submit().
  void append(std::uint64_t tag, const client::AppendOptions& options,
              std::span<const std::byte> data);
  /// Gives the load the outcomes that have come.
  void take_outcomes();

 private:
  using Outcome = client::Outcome<Index>;
  static constexpr std::uint32_t kNoTag = ~std::uint32_t{0};
  struct Slot {
    Future<Outcome> future;
    std::uint32_t next = kNoTag;  // in the same log
  };

  void call_back_for(std::uint32_t tag);
  /// Returns the next tag of the same log.
  std::uint32_t finish(std::uint32_t tag, const Outcome& outcome, std::uint64_t now_ns);

  BenchLoad& load_;
  std::vector<Slot> slots_;            // by tag
  std::vector<std::uint32_t> newest_;  // tags, by group
  std::vector<std::pair<std::uint32_t, Outcome>> called_back_;
  std::shared_ptr<session::CallbackQueue> callbacks_;
  client::Session session_;
};

}  // namespace sluice::tools
