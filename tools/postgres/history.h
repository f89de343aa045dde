// The ancestors of a timeline: which one each part of the write-ahead log belongs to.
// PostgreSQL's manual, "Timelines"; the format is that of its .history files.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "tools/postgres/wal_position.h"

namespace sluice::postgres {

class History {
 public:
  /// A part of the WAL that was written on one timeline.
  struct Part {
    Timeline timeline;
    Lsn begin;
    Lsn end;
    constexpr bool operator==(const Part&) const = default;
  };

  /// Of timeline 1, which has no ancestors.
  History() = default;
  /// `text` is the content of the .history file of `timeline`. nullopt: it makes no sense.
  [[nodiscard]] static std::optional<History> parse(Timeline timeline, std::string_view text);

  [[nodiscard]] Timeline timeline() const { return timeline_; }
  /// Where the timeline branches off its parent.
  [[nodiscard]] WalPosition begin() const {
    return {timeline_, ancestors_.empty() ? Lsn() : ancestors_.back().end};
  }
  /// Where `ancestor` ends and the next one begins. nullopt: it is none of the ancestors.
  [[nodiscard]] std::optional<WalPosition> next_after(Timeline ancestor) const;
  /// The parts of [begin, end), in order, as this timeline has them.
  [[nodiscard]] std::vector<Part> parts(Lsn begin, Lsn end) const;

  bool operator==(const History&) const = default;

 private:
  struct Ancestor {
    Timeline timeline;
    Lsn end;
    bool operator==(const Ancestor&) const = default;
  };
  Timeline timeline_{1};
  std::vector<Ancestor> ancestors_;  // the oldest first
};

/// A .history file begins with that of the timeline before it. Returns the one of `ancestor`, taken
/// from `text` of a later timeline. nullopt: it is none of the ancestors.
[[nodiscard]] std::optional<std::string_view> history_text_of(Timeline ancestor,
                                                              std::string_view text);

}  // namespace sluice::postgres
