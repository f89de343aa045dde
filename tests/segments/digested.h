// The digests of a stream in a test, and what a node does with their spans.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "segments/digest_builder.h"
#include "segments/replay.h"
#include "tests/segments/samples.h"

namespace sluice::segments::test {

class Digested {
 public:
  /// Makes a digest of these summaries, which follow those of the last call.
  Digest add(std::span<const Summary> summaries) {
    DigestBuilder builder;
    for (const Summary& summary : summaries) {
      builder.add(summary);
      whole_.add(summary);
    }
    File& file = files_[builder.last()];
    file.bytes = builder.build(small_options());
    Digest digest = read_digest(file.bytes, small_options(), builder.last()).value();
    file.table = digest.table;
    return digest;
  }

  [[nodiscard]] Result<std::vector<GroupIndex::Run>> runs_of(GroupId group,
                                                             const GroupIndex::Entry& span) const {
    return files_.lower_bound(span.location.epoch)->second.runs_of(group, span);
  }

  /// Releases the dead spans and unfolds the others. Their runs come from one digest of all
  /// segments: a running node may have joined its digests.
  void settle(Verdict& verdict, std::map<GroupId, GroupState>& groups) {
    if (whole_.empty()) return;
    File joined{.bytes = whole_.build(small_options())};
    joined.table = read_digest(joined.bytes, small_options(), whole_.last()).value().table;
    for (const DeadSpan& dead : verdict.end.dead_spans) {
      ++dead_spans;
      const auto runs = joined.runs_of(dead.group, dead.span).value();
      for (const GroupIndex::Run& run : runs) {
        SegmentInfo& segment =
            *std::ranges::find(verdict.end.segments, run.entry.location.epoch, &SegmentInfo::epoch);
        segment.live_batches -= run.entry.folded;
        segment.live_bytes -= run.entry.location.size_bytes + run.entry.folded * kDescriptorBytes;
      }
    }
    for (auto& [id, group] : groups) {
      for (std::size_t i = 0; i < group.index.batch_count(); ++i) {
        const GroupIndex::Entry span = group.index.batch(i);
        if (span.spans) unfold(group, i, joined.runs_of(id, span).value());
      }
    }
  }

  std::size_t dead_spans = 0, live_spans = 0, moved_spans = 0;

 private:
  struct File {
    std::vector<std::byte> bytes;
    DigestTable table = {};

    [[nodiscard]] Result<std::vector<GroupIndex::Run>> runs_of(
        GroupId group, const GroupIndex::Entry& span) const {
      const DigestSlot& slot = *table.find(group);
      return read_span(std::span(bytes).subspan(slot.offset()), slot, span);
    }
  };

  void unfold(GroupState& group, std::size_t i, const std::vector<GroupIndex::Run>& runs) {
    const GroupIndex::Entry span = group.index.batch(i);
    ++live_spans;
    moved_spans += span.moved;
    group.index.unfold(i, runs);
    EXPECT_TRUE(group.index.fold(span, runs));
    group.index.unfold(i, runs);
    const BatchFacts facts = group.batches[i];
    group.batches.insert(group.batches.begin() + static_cast<std::ptrdiff_t>(i), runs.size() - 1,
                         facts);
  }

  std::map<Epoch, File> files_;  // by the last segment
  DigestBuilder whole_;
};

}  // namespace sluice::segments::test
