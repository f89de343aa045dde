// What the writers of one log were given and told, and the rules that the log must follow.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "engine/session/log_writer.h"
#include "engine/simulator/world.h"

namespace sluice::sim {

class WalHistory {
 public:
  explicit WalHistory(World& world) : world_(world) {}

  /// An opening is known by the end that it has returned.
  void on_opened(Index end) {
    newest_end_ = std::max(newest_end_, end);
    require(openings_.try_emplace(end).second, "two writers have the same end");
  }
  /// Returns the data of the writer's next append.
  std::string give(Index end, std::uint32_t records) {
    auto& appends = openings_.at(end).appends;
    appends.push_back({.records = records});
    return std::to_string(end.value()) + " " + std::to_string(appends.size() - 1);
  }
  [[nodiscard]] std::size_t given(Index end) const { return openings_.at(end).appends.size(); }
  void on_outcome(Index end, std::size_t number, const client::Outcome<client::Written>& outcome) {
    Opening& opening = openings_.at(end);
    Append& append = opening.appends.at(number);
    append.is_refused = !outcome && !outcome.error().unknown;
    if (!outcome) return (void)++failures_;
    require(number == opening.acknowledged++, "a record has succeeded before an earlier one");
    append.written = *outcome;
    if (outcome->last > acknowledged_.index) acknowledged_ = outcome->checkpoint;
  }

  /// The entries must come in the order of the log, each once.
  void on_read(const client::Entry& entry) {
    const std::string text(entry.text());
    const Index end(std::stoull(text));
    const auto found = openings_.find(end);
    if (found == openings_.end()) return require(false, "the log has a record of no writer");
    Opening& opening = found->second;
    const std::size_t number = std::stoull(text.substr(text.find(' ')));
    require(number == opening.read, "the log has a hole or a duplicate: " + text);
    ++opening.read;
    opening.appends.at(number).entry = {entry.index, entry.checkpoint().index, entry.checkpoint()};
    require(opening.appends[number].records == entry.records, "an atomic append is torn");
  }

  /// Precondition: on_read() has had the whole log.
  void check() {
    for (auto each = openings_.begin(); each != openings_.end(); ++each) {
      const auto next = std::next(each);
      for (const Append& append : each->second.appends) {
        const auto& [first, last, checkpoint] = append.entry;
        const bool is_there = first != Index{};
        require(!is_there || !append.is_refused, "a refused record is in the log");
        require(append.written.first == Index{} ||
                    (append.written.first == first && append.written.checkpoint == checkpoint),
                "an acknowledged record is lost");
        require(
            !is_there || (first >= each->first && (next == openings_.end() || last < next->first)),
            "a record lies behind the opening of a later writer");
      }
    }
  }

  void require(bool holds, const std::string& violation) {
    if (!holds) world_.report(violation);
  }
  [[nodiscard]] Index newest_end() const { return newest_end_; }
  [[nodiscard]] Index acknowledged() const { return acknowledged_.index; }
  [[nodiscard]] std::size_t openings() const { return openings_.size(); }
  [[nodiscard]] std::uint64_t failures() const { return failures_; }

 private:
  struct Append {
    std::uint32_t records = 0;
    bool is_refused = false;
    client::Written written{}, entry{};  // as the writer was told, and as the log has it
  };
  struct Opening {
    std::vector<Append> appends;
    std::size_t acknowledged = 0, read = 0;
  };

  World& world_;
  std::map<Index, Opening> openings_;
  Index newest_end_;
  client::Checkpoint acknowledged_;
  std::uint64_t failures_ = 0;
};

}  // namespace sluice::sim
