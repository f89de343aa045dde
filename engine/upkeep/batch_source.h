// Answers a question for batches, from this node's memory and disk. It needs no leader, and no
// entry has to be committed: the asker names each batch by its checksum. A damaged batch that is no
// data has a copy in the summary of its segment.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "engine/storage/read_window.h"
#include "engine/upkeep/context.h"
#include "engine/upkeep/index_reader.h"
#include "segments/summary.h"
#include "wire/repair.h"

namespace sluice::upkeep {

class BatchSource : private storage::ReadWindow::Events {
 public:
  /// `on_own_answer` gets the answers to questions of this node itself.
  BatchSource(Context& context, std::function<void(const Message&)> on_own_answer);

  /// Replaces a waiting question of the same shard. This node asks itself to read damaged batches
  /// again, because a disk can misread.
  void ask(NodeId from, const Message& question);
  /// Goes on with the questions.
  void pump();
  void tick();

  /// Run the Io until gone().
  void stop() {
    stopping_ = true;
    summary_.stop();
  }
  [[nodiscard]] bool gone() const { return !window_.reading() && summary_.gone(); }

 private:
  struct Job {
    NodeId from;
    replication::Lane lane;
    std::uint64_t number = 0;
    std::vector<wire::RepairItem> items;
    std::size_t next = 0;  // the items before it have their findings
    std::vector<std::byte> batches = {};
    std::uint32_t reads = 0;
  };

  [[nodiscard]] const segments::GroupIndex::Entry* find(const wire::RepairItem& item) const;
  [[nodiscard]] wire::Finding look_up(Job& job, const wire::RepairItem& item);
  void read(Job& job);
  void on_read(storage::ReadWindow& window, int error) override;
  [[nodiscard]] wire::Finding look_up_copy(Job& job, const wire::RepairItem& item);
  void on_summary(std::span<const std::byte> bytes);

  Context& context_;
  std::function<void(const Message&)> on_own_answer_;
  storage::ReadWindow window_;
  IndexReader summary_;
  /// The summary that was read last, for the rest of a question.
  struct Copies {
    Epoch epoch;
    bool has_header = false;  // its whole front is being read
    bool is_read = false;
    std::optional<segments::Summary> summary = {};
  };
  Copies copies_;
  std::deque<Job> jobs_;
  bool stopping_ = false;
};

}  // namespace sluice::upkeep
