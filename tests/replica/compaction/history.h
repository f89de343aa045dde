// All batches of the compacted log that any node has had, and the bases that follow from them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "engine/compaction/compactor.h"
#include "engine/replica/entries.h"
#include "wire/control.h"

namespace sluice::sim::compacted {

/// An entry is "KEY=VALUE". A base has a line for the last one of each key, and then spaces.
class Rows {
 public:
  static std::string line_of(const LogEntry& entry, std::uint64_t data_before) {
    return std::string(entry.text()) + " at " + std::to_string(entry.index.value()) + "/" +
           std::to_string(data_before) + "\n";
  }
  void add(std::string_view lines) {
    for (std::size_t end = 0; (end = lines.find('\n')) != lines.npos;
         lines.remove_prefix(end + 1)) {
      lines_[std::string(lines.substr(0, lines.find('=')))] = lines.substr(0, end + 1);
    }
  }
  [[nodiscard]] std::string text() const {
    std::string all;
    for (const auto& [key, line] : lines_) all += line;
    return all;
  }

 private:
  std::map<std::string, std::string> lines_;
};

/// Batches are named by their checksums, so the branches that power failures cut do no harm.
class History {
 public:
  struct Batch {
    const Batch* previous = nullptr;
    Index last;
    std::uint64_t count = 0;  // of the data entries up to it
    Index from, began;        // of the compaction that holds after it; 0: none
    std::vector<std::pair<Index, std::string>> lines;  // each with its last index
  };

  [[nodiscard]] const Batch* find(std::uint64_t checksum) const {
    const auto found = batches_.find(checksum);
    return found != batches_.end() ? &found->second : nullptr;
  }

  const Batch& add(BatchView view) {
    const Batch& previous = batches_.at(view.previous_checksum());
    Batch batch{&previous, view.last_index(), previous.count, previous.from, previous.began, {}};
    std::vector<LogEntry> entries;
    replica::list_entries(view, Index{}, entries);
    for (const LogEntry& entry : entries) {
      const std::uint32_t records = std::max(entry.records, 1u);
      batch.lines.emplace_back(entry.index + (records - 1), Rows::line_of(entry, batch.count));
      batch.count += records;
    }
    if (const auto mark = control_as<CompactionMark>(view); mark && !mark->wants_base) {
      batch.from = mark->from;
      batch.began = mark->from != Index{} ? batch.last : Index{};
    }
    return batches_[view.header_checksum()] = std::move(batch);
  }

  [[nodiscard]] static std::string base_at(const Batch& mark) {
    std::vector<const Batch*> chain;
    for (const Batch* batch = &mark; batch != nullptr; batch = batch->previous)
      chain.push_back(batch);
    Rows rows;
    for (; !chain.empty(); chain.pop_back()) {
      for (const auto& [last, line] : chain.back()->lines) {
        if (last >= mark.from) rows.add(line);
      }
    }
    return rows.text();
  }

 private:
  std::map<std::uint64_t, Batch> batches_{{0, {}}};
};

}  // namespace sluice::sim::compacted
