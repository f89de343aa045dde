// Sees from outside when a node's segments are recycled: a file that was one segment is another one
// now. Until that happened a node writes into files that it has just made, which costs other work
// than what it does for the rest of its life.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace sluice::tools {

/// The segments or the spares in one directory: by file (its inode), the name that it has now.
using SegmentFiles = std::map<std::uint64_t, std::string>;

class SegmentWatch {
 public:
  /// Directories of shards, which hold EPOCH.segment files.
  explicit SegmentWatch(std::vector<std::string> directories);

  /// Looks at all of them now. One that is not there yet has no segments.
  void look();

  /// In every directory a file was used for a second segment, and the log has gone on to it: there
  /// is a newer one, since a node prepares one ahead.
  [[nodiscard]] bool all_recycled() const;
  /// In every directory, all files that the log writes to now or later were segments before: the
  /// active segment, the prepared one and the spares.
  [[nodiscard]] bool all_settled() const;

  /// Like look(), with what was found handed in. By position of the directory.
  void see(std::size_t directory, SegmentFiles now, const SegmentFiles& spares = {});

 private:
  struct Seen {
    SegmentFiles files;
    std::set<std::string> recycled;  // epochs that were not the first of their file
    bool settled = false;
  };
  std::vector<std::string> directories_;
  std::vector<Seen> seen_;
};

}  // namespace sluice::tools
