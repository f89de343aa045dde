// Appends lines in order, each once: the heart of `sluice append`.
//
// The lines are entries of a client::Producer, so that one that is sent again lands once. If the
// cluster has forgotten the producer, the refused lines wait here until everything under way is
// answered. Then they go out again, in their order, in a new epoch.
//
// The appender ends at the first line that fails, and refuses all later ones. So the log has a
// prefix of the lines.
//
// With a condition the lines land behind the entry that it names, with nothing between them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/producer.h"

namespace sluice::tools {

class LineAppender {
 public:
  struct Options {
    GroupId group{};
    std::uint32_t timeout_ms = 5000;
    // Without an answer yet. A line's time-out runs from here on, so no more is handed over than a
    // slow cluster takes in a fraction of it.
    std::uint32_t lines_max = 16'384;
    std::uint64_t bytes_max = 4u << 20;  // of these
    client::Condition condition{};       // of the first line
  };
  using RandomId = client::Producer::RandomId;
  /// Line number from 1, and why it was not acknowledged.
  using OnFailed = std::function<void(std::uint64_t line, const client::AppendOutcome&)>;

  /// Its tags are from here on, so the caller may use lower ones on the same client.
  static constexpr std::uint64_t kFirstTag = std::uint64_t{1} << 32;

  LineAppender(const Options& options, RandomId random, OnFailed on_failed);

  /// Returns true if another line can be added now.
  [[nodiscard]] bool has_room() const;
  /// Precondition: has_room(). With `records`, the text is the payload of an atomic batch.
  void add(std::uint64_t line, std::string_view text, std::uint32_t records = 0, Codec codec = {});
  /// Reports a line that cannot be appended. No line after it is appended.
  void refuse(std::uint64_t line, Errc code);
  /// The same for a line that the caller reports itself.
  void end_at(std::uint64_t line, Errc code);
  /// Hands what may go to the client. Call once per loop.
  void submit(client::Client& client);
  /// An outcome of the client for a tag that submit() gave out.
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome);

  [[nodiscard]] bool idle() const { return waiting_.empty() && outstanding_ == 0; }
  /// No line will land any more.
  [[nodiscard]] bool ended() const { return ended_.has_value(); }
  /// The first line that is in no log: here a user goes on. Empty: there is none.
  [[nodiscard]] std::optional<std::uint64_t> first_left() const { return first_left_; }
  /// During OnFailed: the size of that line's entry. 0: it was too long to be read.
  [[nodiscard]] std::size_t failed_bytes() const { return failed_bytes_; }
  [[nodiscard]] std::uint64_t acknowledged() const { return acknowledged_; }
  /// Highest index that was acknowledged; 0 if none was.
  [[nodiscard]] Index last_index() const { return last_index_; }

 private:
  struct Line {
    std::uint64_t number = 0;
    std::string text;
    std::uint32_t records = 0;
    Codec codec{};
  };
  static constexpr std::uint64_t kBeginTag = ~std::uint64_t{0};

  [[nodiscard]] bool is_conditional() const {
    return options_.condition.kind != client::Condition::Kind::kNone;
  }
  void on_begin(const client::AppendOutcome& outcome);
  void fail(const Line& line, const client::AppendOutcome& outcome);
  /// Refuses the lines above this number that were not sent.
  void refuse_waiting(Errc code, std::uint64_t behind);

  const Options options_;
  const OnFailed on_failed_;
  std::vector<Line> slots_;          // by tag
  std::vector<std::uint32_t> free_;  // tags
  std::deque<Line> waiting_;         // by line number
  std::uint32_t outstanding_ = 0;
  std::uint64_t bytes_ = 0;  // of slots_ and waiting_
  client::Producer producer_;
  std::optional<Errc> ended_;   // why
  std::uint64_t ended_at_ = 0;  // the first line that did not land
  std::optional<std::uint64_t> first_left_;
  std::size_t failed_bytes_ = 0;
  bool any_sent_ = false;
  std::uint64_t acknowledged_ = 0;
  Index last_index_;
};

}  // namespace sluice::tools
