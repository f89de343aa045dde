// What `sluice append` says of lines without an acknowledgement: one line for a range of input
// lines that failed in the same way, and no more than a screen of them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "engine/client/client.h"

namespace sluice::tools {

class FailedLines {
 public:
  /// Takes one line of text, without a newline.
  using Print = std::function<void(const std::string&)>;
  /// Ranges that are printed. Those behind them are counted only.
  static constexpr std::uint64_t kRangesMax = 100;

  explicit FailedLines(Print print) : print_(std::move(print)) {}

  /// The outcome of one input line, numbered from 1. A range ends with a line that does not follow
  /// it, or that failed otherwise. `why` replaces the usual reason.
  void add(std::uint64_t line, const client::AppendOutcome& outcome, std::string why = {});
  /// Replaces the usual reason for kForbidden in the ranges that are not printed yet.
  void explain_forbidden(std::string why) { why_forbidden_ = std::move(why); }
  /// Prints the last range, and how many lines failed unless one range says it all.
  void finish();

  [[nodiscard]] std::uint64_t count() const { return refused_ + unknown_; }
  [[nodiscard]] std::uint64_t unknown() const { return unknown_; }

 private:
  void end_range();

  const Print print_;
  std::string why_forbidden_;
  std::uint64_t first_ = 0;  // of the present range; 0: there is none
  std::uint64_t last_ = 0;
  client::AppendOutcome outcome_;  // of the present range
  std::string why_;                // likewise
  std::uint64_t ranges_ = 0;       // that ended
  std::uint64_t refused_ = 0;      // lines, as unknown_
  std::uint64_t unknown_ = 0;
};

}  // namespace sluice::tools
