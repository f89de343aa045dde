#include "engine/group/other_voter.h"

#include <map>
#include <utility>

#include "engine/group/remembered.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/segment_image.h"
#include "segments/batch_search.h"
#include "segments/names.h"

namespace sluice::group {
namespace {

/// The files may come in any order.
class NewestVoters {
 public:
  explicit NewestVoters(const VoterSources& sources) : sources_(sources) {}

  void add(const segments::Summary& summary) {
    std::span<const std::byte> copies = summary.copies;
    for (const segments::SummaryItem& item : summary.items) {
      if (item.batch_count() != 0) continue;
      add(segments::Record{static_cast<segments::RecordKind>(item.kind()),
                           GroupId(item.group()),
                           {},
                           copies.first(item.size_bytes())});
      copies = copies.subspan(item.size_bytes());
    }
  }

  void add(const segments::Options& options, const segments::SegmentBytes& file) {
    (void)segments::scan_segment(
        options, segments::segment_name(file.epoch), file.bytes,
        [this](const segments::FoundChunk&, const segments::Record& record) { add(record); });
    // These can lie in damaged chunks.
    segments::find_batches(options, file, 0, [&](const segments::FoundBatch& found) {
      const segments::Location& at = found.entry.location;
      if (found.entry.kind != BatchKind::kConfiguration ||
          std::uint64_t{at.offset} + at.size_bytes > file.end()) {
        return;
      }
      const auto batch = BatchView::parse_sealed(file.at(at.offset, at.size_bytes), at.size_bytes);
      if (batch) add(*batch);
    });
  }

  [[nodiscard]] std::optional<OtherVoter> other_voter() const {
    for (const GroupId id : sources_.groups) {
      if (segments::is_among(deleted_, id)) continue;
      const auto found = newest_.find(id);
      for (const NodeId node :
           found != newest_.end() ? found->second.voters : sources_.members.first_voters(id)) {
        if (node != sources_.self) return OtherVoter{id, node};
      }
    }
    return std::nullopt;
  }

 private:
  using Place = std::pair<Term, Index>;
  struct Voters {
    Place place;
    std::vector<NodeId> voters;  // with the outgoing ones
  };

  void add(const segments::Record& record) {
    using segments::RecordKind;
    const auto remembered = std::exchange(remembered_, std::nullopt);
    if (segments::is_batch(record.kind)) {
      add(BatchView::trusted(record.bytes));
    } else if (record.kind == RecordKind::kProducers) {
      ProducerTable producers(sources_.how.producers_max);
      auto found = decode_remembered(record.bytes, producers);
      if (found) remembered_.emplace(record.group, std::move(found->members));
    } else if (record.kind == RecordKind::kTrim || record.kind == RecordKind::kLogStart) {
      if (!remembered || remembered->first != record.group) return;
      const Membership& members = remembered->second;
      const segments::TrimPoint start = segments::trim_point_of(record);
      if (members.deleted)
        deleted_[segments::DeletedPage::first_of(record.group)].add(record.group);
      if (!members.configuration) return;
      note(record.group, {start.prev_term, start.prev_index}, *members.configuration);
    } else if (record.kind == RecordKind::kDeleted) {
      segments::add_bits(deleted_, record.group, segments::DeletedPage::read(record.bytes));
    }
  }

  void add(BatchView batch) {
    if (batch.kind() != BatchKind::kConfiguration) return;
    const auto configuration = decode_configuration(*batch.begin());
    if (configuration) note(batch.group(), {batch.term(), batch.last_index()}, *configuration);
  }

  void note(GroupId group, Place place, const raft::Configuration& configuration) {
    Voters& known = newest_[group];
    if (place < known.place) return;
    known = {place, configuration.voters};
    known.voters.insert(known.voters.end(), configuration.outgoing.begin(),
                        configuration.outgoing.end());
  }

  const VoterSources& sources_;
  std::map<GroupId, Voters> newest_;
  std::map<GroupId, segments::DeletedPage> deleted_;
  std::optional<std::pair<GroupId, Membership>> remembered_;  // of the record before a trim
};

}  // namespace

std::expected<std::optional<OtherVoter>, std::string> find_other_voter(
    io::Io& io, const std::string& directory, const segments::Options& options,
    const VoterSources& sources) {
  NewestVoters voters(sources);
  storage::IndexFiles index(io, directory, options);
  for (const Epoch epoch : index.summaries()) {
    if (const auto summary = index.summary(epoch)) voters.add(*summary);
  }
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  const bool is_cut = storage::has_lost_mark(io, directory);
  storage::SegmentImage image(io, /*direct=*/false, sources.how.stopped);
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    auto epoch = segments::parse_segment_name(name);
    if (!epoch && is_cut) epoch = storage::epoch_of_cut_file(name);
    if (!epoch) continue;
    if (auto why = image.read_segment(directory + "/" + name); !why.empty()) {
      return std::unexpected(std::move(why));
    }
    voters.add(options, {*epoch, image.bytes()});
  }
  return voters.other_voter();
}

}  // namespace sluice::group
