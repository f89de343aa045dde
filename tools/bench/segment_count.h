// Counts from outside how many segments the nodes prepare in new files, and how many in recycled
// ones. It follows the renames in their directories (segments/file_plan.h) with inotify.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/bench/report.h"

namespace sluice::tools {

class SegmentCounter {
 public:
  /// Directories of shards. Precondition: their nodes have retired no segment yet.
  explicit SegmentCounter(const std::vector<std::string>& directories);
  ~SegmentCounter();
  SegmentCounter(const SegmentCounter&) = delete;
  SegmentCounter& operator=(const SegmentCounter&) = delete;

  /// Takes the renames from the kernel, which queues some thousands of them.
  void look();
  /// Returns the counts since the construction. Nothing if a rename may have been missed.
  [[nodiscard]] std::optional<SegmentCounts> counts();

 private:
  using File = std::pair<int, std::string>;  // the watch of its directory, and its name

  void on_rename(const File& from, const File& to);

  int inotify_ = -1;
  bool complete_ = true;
  std::set<File> created_;                 // and not renamed yet
  std::set<File> retired_;                 // spares that were segments
  std::map<std::uint32_t, File> renamed_;  // by cookie: old names whose new ones have not come yet
  SegmentCounts counts_;
};

}  // namespace sluice::tools
