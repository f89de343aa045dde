// The load of a benchmark as a program makes it: through a client::Session and its futures.
//
// A log's appends end in their order. So only the oldest future of each log has a callback, and the
// load takes the others when they are ready. Callbacks run on its thread, as in a polled session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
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
  BenchSession(Link& link, BenchLoad& load, bool has_writers);
  /// Waits for the appends in flight, whose outcomes the load does not get.
  ~BenchSession();
  BenchSession(const BenchSession&) = delete;
  BenchSession& operator=(const BenchSession&) = delete;

  /// For BenchLoad::submit().
  void append(std::uint64_t tag, const client::AppendOptions& options,
              std::span<const std::byte> data);
  /// From now on it asks one writer after the other if it still owns its log. `latency` outlives
  /// this. Precondition: it has writers.
  void check_owners(Histogram& latency, std::size_t position = 0);
  /// Gives the load the outcomes that have come.
  void take_outcomes();

 private:
  using Outcome = client::Outcome<Index>;
  static constexpr std::uint32_t kNoTag = ~std::uint32_t{0};
  struct Slot {
    Future<Outcome> future;
    Future<client::Outcome<client::Written>> written{};  // instead, with writers
    std::uint32_t next = kNoTag;                         // in the same log
  };

  /// Returns the outcome if it has come.
  [[nodiscard]] std::optional<Outcome> ready_outcome(std::uint32_t tag);
  void call_back_for(std::uint32_t tag);
  /// Returns the next tag of the same log.
  std::uint32_t finish(std::uint32_t tag, const Outcome& outcome, std::uint64_t now_ns);

  BenchLoad& load_;
  std::vector<Slot> slots_;            // by tag
  std::vector<std::uint32_t> newest_;  // tags, by group
  std::vector<std::pair<std::uint32_t, Outcome>> called_back_;
  std::shared_ptr<session::CallbackQueue> callbacks_;
  client::Session session_;
  std::vector<client::LogWriter> writers_;  // by group, if it has any
  std::string problem_;                     // of a check
  bool is_closing_ = false;
};

}  // namespace sluice::tools
