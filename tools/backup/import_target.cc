#include "tools/backup/import_target.h"

#include <fmt/format.h>

#include <optional>
#include <vector>

#include "engine/admin/groups.h"
#include "tools/backup/survey.h"
#include "tools/cli/text.h"
#include "wire/checksum.h"
#include "wire/copy_notes.h"
#include "wire/shell_word.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {

/// The sequence of its note follows from the name that the group will get.
constexpr ProducerId kImportLabel{0x534C'434F'5059'0005};

Sequence label_of(const std::string& name) { return Sequence(checksum(as_bytes(name)) >> 2 | 1); }

/// False for what the cluster appends by itself, and for what follows the last add().
bool is_imported(BatchView batch) {
  if (batch.producer() == kCopyClaim) return batch.first_sequence() == kClaimedByCopy;
  if (is_of_clients(batch)) return batch.producer() != kOptionsProducer;
  return batch.kind() == BatchKind::kNoop && batch.producer() != kNoProducer;
}

std::optional<GroupId> find_unfinished(Endpoint& at, const std::string& name) {
  const Survey all = survey(at);
  std::vector<GroupId> groups;
  for (const GroupId group : all.groups) {
    const client::GroupState* const row = all.row_of(group);
    if (row == nullptr || all.names.contains(group)) continue;
    using enum GroupOwner::Kind;
    const GroupOwner::Kind owner = row->owner.kind;
    if (owner == kCopy || owner == kWriter || owner == kPostgres ||
        (owner == kNone && row->retention != Retention{}))
      groups.push_back(group);
  }
  const auto ask = [&](std::size_t i) {
    return at.cluster().log_end(
        {.group = groups[i], .producer = kImportLabel, .with_config = true});
  };
  const auto ends = at.run(admin::when_each(groups.size(), kQuestionsMax, ask));
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const client::LogEndOutcome& end = ends[i];
    const bool was_named = end.config && end.config->name_version != 0;
    if (end.producer && end.producer->next == label_of(name).next() && !was_named) return groups[i];
  }
  return std::nullopt;
}

GroupId open_target(Endpoint& at, const std::string& name) {
  require_free_name(at, name);
  const std::optional<GroupId> found = find_unfinished(at, name);
  const GroupId group = found ? *found : checked(at.run(admin::create_groups(at.cluster(), {})));
  // The entries are old, and the nodes' limits must not take them on the way.
  if (!found)
    checked(at.run(admin::set_retention(at.cluster(), group, {Retention::kAll, Retention::kAll})));
  return group;
}

}  // namespace

void require_free_name(Endpoint& at, const std::string& name) {
  const auto holder = at.run(admin::find_group(at.cluster(), name));
  if (holder)
    throw Failure(fmt::format("group {} has the name {}: choose another one with --as",
                              holder->value(), shell_word(name)));
  if (holder.error().code != Errc::kUnknownGroup) throw Failure(holder.error().message);
}

ImportTarget::ImportTarget(Endpoint& at, const std::string& name)
    : log_{at, open_target(at, name)} {
  add({kCopyClaim, kClaimedByCopy});
  add({kImportLabel, label_of(name)});
  flush();
}

void ImportTarget::add(BatchView batch) {
  if (pending_.size() + batch.size_bytes() > client::kCopiesBytesMax) flush();
  pending_.append_range(batch.bytes());
}

void ImportTarget::add(Note note) {
  Bytes sealed;
  (void)add_note(ClusterId(1), log_.group, {Index(1), Term(1), 0}, 1, note, sealed);
  add(BatchView::trusted(sealed));
}

void ImportTarget::set_local_limits(const Retention& limits) {
  checked(log_.at.run(admin::set_local_limits(log_.at.cluster(), log_.group, limits)));
  is_at_end_ = false;
  evicts_ = true;
}

void ImportTarget::finish() {
  flush();
  (void)catch_up({}, /*reads_all=*/true);
}

void ImportTarget::flush() {
  const std::vector<BatchView> batches = batches_in(pending_);
  const admin::Retry time(log_.at.cluster());
  for (std::span<const BatchView> rest = batches; !rest.empty();) {
    if (!is_at_end_) rest = catch_up(rest, /*reads_all=*/false);
    if (rest.empty() || send(rest)) break;
    if (time.is_over()) log_.at.fail(Errc::kTimeout, log_.group);
  }
  pending_.clear();
}

std::span<const BatchView> ImportTarget::catch_up(std::span<const BatchView> wanted,
                                                  bool reads_all) {
  const Index end = log_.end().commit_index;
  while (tip_.prev_index < end) {
    const Piece piece = log_.read(tip_.prev_index.next());
    if (piece.is_trimmed()) refuse_other_entries();
    for (const BatchView batch : batches_in(piece.batches)) {
      if (wanted.empty() && !reads_all) return {};
      if (is_imported(batch)) {
        if (wanted.empty() || !is_copy_of(batch, wanted.front())) refuse_other_entries();
        wanted = wanted.subspan(1);
      }
      cluster_ = batch.cluster();
      tip_ = end_of(batch);
    }
  }
  is_at_end_ = true;
  return wanted;
}

/// Each batch is sealed for its one place, so a request that comes late or twice is refused.
bool ImportTarget::send(std::span<const BatchView> wanted) {
  Bytes copies;
  Point tip = tip_;
  for (const BatchView batch : wanted) {
    tip = end_of(reseal(
        batch, {cluster_, log_.group, tip.prev_term, tip, sequence_of_copy(batch), time_of(batch)},
        copies));
  }
  const Errc code = log_.at.run(log_.at.cluster().append_copies(log_.group, copies)).code;
  is_at_end_ = code == Errc::kOk;
  if (is_at_end_) tip_ = tip;
  if (code == Errc::kNoSpace && evicts_) {
    constexpr std::uint64_t kPauseMs = 200;
    (void)log_.at.run(log_.at.cluster().sleep(kPauseMs));
  } else if (code != Errc::kConflict && code != Errc::kLeadershipLost) {
    log_.at.check(code, log_.group);
  }
  return is_at_end_;
}

void ImportTarget::refuse_other_entries() const {
  throw Failure(fmt::format(
      "group {0} is left from another restore to this name, and has other entries. Repeat that "
      "one, choose another name, or run 'sluice group delete {0} --force'",
      log_.group.value()));
}

}  // namespace sluice::tools::backup
