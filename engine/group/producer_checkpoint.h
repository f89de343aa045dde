// The tables of producers of a shard's groups, each as it was at some place of its log. A start
// then needs only the batches behind these places, and the old ones stay folded.
//
// The file is a cache. A table follows from the log up to its place, and the index and term there
// identify that log (Raft §5.3). So a table counts if the log has them, however old the file is.
//
//   header 40 | for each group: index 8, term 8, group 4, size 4, the table as beside a trim
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <vector>

#include "engine/group/producer_table.h"
#include "segments/segment_log.h"
#include "wire/ids.h"

namespace sluice::group {

class ProducerCheckpointWriter {
 public:
  ProducerCheckpointWriter();

  /// Precondition: a batch ends at `index`, and the table has forgotten nothing behind it.
  void add(GroupId group, Index index, Term term, const ProducerTable& table);
  [[nodiscard]] std::size_t size_bytes() const { return file_.size(); }
  [[nodiscard]] std::vector<std::byte> finish(const segments::Options& options) &&;

 private:
  std::vector<std::byte> file_;
};

struct ProducersAt {
  Index index;
  Term term;
  std::span<const std::byte> table;  // for ProducerTable::restore()
};
/// The tables lie in `file`. Empty if it is damaged, or of another shard.
[[nodiscard]] std::map<GroupId, ProducersAt> read_producer_checkpoint(
    std::span<const std::byte> file, const segments::Options& options);

}  // namespace sluice::group
