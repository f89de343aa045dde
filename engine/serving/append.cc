// AppendRequests: from a client's batch to its place in a log.
#include "engine/serving/append.h"

#include <algorithm>
#include <utility>

#include "engine/access/guest.h"
#include "wire/compressed_batch.h"
#include "wire/idempotent.h"

namespace sluice::serving {

namespace {
constexpr std::size_t kRetryWaitersMax = 65'536;

bool names_writer(const wire::AppendCondition* condition) {
  return condition != nullptr && condition->condition() == wire::Condition::WriterIs;
}
}  // namespace

using Taken = net::Connection::Taken;

Taken AppendRequests::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientAppend>(frame);
  if (!envelope || (*envelope)->items() == nullptr) return Taken::kClose;
  const auto& items = *(*envelope)->items();
  const auto* const conditions = (*envelope)->conditions();
  const auto* const of_owner = (*envelope)->of_owner();
  auto& cursor = from.connection.cursor;
  // The whole frame is verified before any of it takes effect (S81), and once: it may wait for
  // room.
  if (!cursor.begun && !verify(**envelope, frame.batches)) return Taken::kClose;
  if (!std::exchange(cursor.begun, true)) crowd_.note(from.appended_ns, io_.now_ns());
  flatbuffers::uoffset_t next_condition = 0;
  for (; cursor.item < items.size(); ++cursor.item) {
    groups_.fetch_ahead_of<group::WithIndex::kYes>(items, cursor.item);
    const wire::AppendItem& item = *items.Get(cursor.item);
    const wire::AppendCondition* condition = nullptr;
    while (conditions != nullptr && next_condition < conditions->size() &&
           conditions->Get(next_condition)->item() <= cursor.item) {
      condition = conditions->Get(next_condition++);
    }
    if (condition != nullptr && condition->item() < cursor.item) condition = nullptr;
    const auto bytes = frame.batches.subspan(cursor.offset, item.batch_bytes());
    const BatchView batch = BatchView::trusted(bytes);
    Errc problem = problem_of(from, item, batch);
    const bool is_copy = condition != nullptr && condition->condition() == wire::Condition::Copy;
    if (problem == Errc::kOk && batch.kind() == BatchKind::kNoop && !is_copy)
      problem = Errc::kInvalidRequest;
    if (problem == Errc::kOk && names_writer(condition) &&
        (batch.kind() != BatchKind::kEpoch || batch.producer() != kOptionsProducer))
      problem = Errc::kInvalidRequest;
    // A batch that waits for room is decompressed once: item_offset is behind the last such batch.
    if (batch.is_compressed() && problem == Errc::kOk && cursor.item_offset <= cursor.offset) {
      problem = problem_of_compressed(batch);
      cursor.item_offset = cursor.offset + item.batch_bytes();
    }
    if (problem != Errc::kOk) {
      refuse(from.ref, item.request_id(), 0, batch.entry_count(), problem);
    } else {
      const bool is_owner = from.may_be_any_owner() ||
                            (of_owner != nullptr &&
                             std::binary_search(of_owner->begin(), of_owner->end(), cursor.item));
      const Taken taken =
          append(from.ref, item.request_id(), from.connection.writable(bytes),
                 {.condition = condition,
                  .sender = is_owner ? group::Sender::kOwner : group::Sender::kApplication});
      if (taken != Taken::kYes) return taken;
    }
    cursor.offset += item.batch_bytes();
    groups_.visit_while_warm();
  }
  return Taken::kYes;
}

/// True if the items, the conditions and the batches belong together, and each batch is valid but
/// perhaps larger than this node takes.
bool AppendRequests::verify(const wire::ClientAppend& request, std::span<const std::byte> batches) {
  for (const wire::AppendItem* item : *request.items()) {
    if (item->batch_bytes() > batches.size() || item->batch_bytes() % 8 != 0) return false;
    const auto batch = BatchView::parse(batches.first(item->batch_bytes()), item->batch_bytes());
    if (!batch || batch->size_bytes() != item->batch_bytes()) return false;
    batches = batches.subspan(item->batch_bytes());
  }
  if (request.conditions() != nullptr) {
    std::uint64_t next = 0;
    for (const wire::AppendCondition* condition : *request.conditions()) {
      const auto kind = condition->condition();
      const bool known = kind >= wire::Condition::LastIs && kind <= wire::Condition::WriterIs;
      if (!known || condition->item() < next || condition->item() >= request.items()->size()) {
        return false;
      }
      next = std::uint64_t{condition->item()} + 1;
    }
  }
  return batches.empty();
}

Errc AppendRequests::problem_of(const ClientSession& from, const wire::AppendItem& item,
                                BatchView batch) const {
  if (from.guest != nullptr) {
    const Errc refusal = from.guest->check({access::Act::kAppend, 0, GroupId(item.group())});
    if (refusal != Errc::kOk) return refusal;
  }
  if (from.guest != nullptr && needs_admin(GroupId(item.group()), batch) &&
      !from.guest->may_append_as_admin(GroupId(item.group()))) {
    return from.guest->forbidden;
  }
  if (!from.may_write()) return Errc::kWrongCluster;
  if (batch.size_bytes() > options_.batch_bytes_max) return Errc::kTooLarge;
  if (batch.cluster() != options_.cluster) return Errc::kWrongCluster;
  // Only a copy can have notes (wire/README.md, "Copies"). The caller checks that.
  const bool is_note = batch.kind() == BatchKind::kNoop && batch.version() == 1 &&
                       batch.producer() != kNoProducer && batch.entry_count() == 1 &&
                       (*batch.begin()).empty();
  const bool from_clients =
      batch.kind() == BatchKind::kData || batch.kind() == BatchKind::kEpoch || is_note;
  const bool first_is_zero = batch.version() == 1 && batch.producer() != kNoProducer &&
                             batch.first_sequence() == Sequence{};
  const bool valid = from_clients && batch.group() == GroupId(item.group()) && !first_is_zero;
  return valid ? Errc::kOk : Errc::kInvalidRequest;
}

/// See kAdminProducer and kOptionsProducer.
bool AppendRequests::needs_admin(GroupId id, BatchView batch) const {
  if (batch.producer() == kOptionsProducer && batch.producer_epoch() != kNoEpoch) return true;
  const bool is_its_own = batch.producer() == kAdminProducer && batch.producer_epoch() != kNoEpoch;
  if (is_its_own && batch.first_sequence() + batch.entry_count() >= kAdminMarkMin) return true;
  const group::Group* const group = is_its_own || id != GroupId(0) ? groups_.find(id) : nullptr;
  if (group == nullptr) return false;
  // Its pages give names to logs, and rights follow the names.
  if (group->config.owner.kind == GroupOwner::Kind::kDirectory) return true;
  const auto admin = group->producers.standing(kAdminProducer, true, group->index.last_index());
  return admin && admin->fence && admin->next >= kAdminMarkMin;
}

/// A copy repeats what its source has taken, and has only one possible place.
bool AppendRequests::owner_refuses(const group::Group& group, BatchView batch,
                                   const Terms& terms) const {
  const GroupId offsets_group = groups_.cluster_demand().offsets_group;
  if (!group::may_refuse_appends(group, offsets_group)) return false;
  if (terms.condition != nullptr && terms.condition->condition() == wire::Condition::Copy)
    return false;
  return !group::allows_append(group, offsets_group, batch, terms.sender);
}

Taken AppendRequests::append(const ClientRef& from, std::uint64_t request_id,
                             std::span<std::byte> batch_bytes, const Terms& terms) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  if (has_parts_for(batch.group())) return Taken::kLater;
  const std::uint32_t count = batch.entry_count();
  group::Group* group = groups_.find_log(batch.group());
  if (group == nullptr) {
    refuse(from, request_id, 0, count, groups_.why_missing(batch.group()),
           groups_.redirect(batch.group()));
  } else if (group->raft.role() != raft::Role::kLeader) {
    if (groups_.awaits_leader(*group)) return Taken::kLater;
    redirected_ns_ = io_.now_ns();
    refuse(from, request_id, 0, count, Errc::kNotLeader, group->raft.leader());
  } else if (terms.term != Term{} && terms.term != group->raft.term()) {
    refuse(from, request_id, 0, count, Errc::kNotLeader, group->raft.leader());
  } else if (stopping_) {
    refuse(from, request_id, 0, count, Errc::kShuttingDown);
  } else if (group->is_being_deleted()) {
    refuse(from, request_id, 0, count, Errc::kOverloaded);
  } else if (is_shut_out(*group, batch) || owner_refuses(*group, batch, terms)) {
    refuse(from, request_id, 0, count, Errc::kForbidden);
  } else if (InSync::applies(*group, from) && !InSync::can_reach(*group)) {
    refuse(from, request_id, 0, count, Errc::kOverloaded);
  } else if (terms.counted && !group->counts.is_counted()) {
    return append_first_counted(from, *group, request_id, batch_bytes, terms);
  } else if (terms.condition != nullptr && terms.condition->condition() == wire::Condition::Copy) {
    return append_copy(from, *group, request_id, batch_bytes);
  } else if (batch.kind() == BatchKind::kEpoch &&
             (terms.condition == nullptr || names_writer(terms.condition))) {
    return begin_epoch(from, *group, request_id, batch_bytes, terms);
  } else if (batch.producer() != kNoProducer && batch.kind() != BatchKind::kEpoch) {
    return append_numbered(from, *group, request_id, batch_bytes, terms);
  } else if (terms.condition != nullptr) {
    // Without a producer nobody could tell a retry from a conflict with itself.
    refuse(from, request_id, 0, count, Errc::kInvalidRequest);
  } else {
    return append_new(from, *group, request_id, 0, batch_bytes);
  }
  return Taken::kYes;
}

/// The count mark comes first, so no count is acknowledged that a trim could lose.
Taken AppendRequests::append_first_counted(const ClientRef& from, group::Group& group,
                                           std::uint64_t request_id,
                                           std::span<std::byte> batch_bytes, const Terms& terms) {
  const group::Proposed mark = groups_.propose_count_mark(group);
  if (mark.answer == group::Proposed::Answer::kLater) return Taken::kLater;
  if (mark.answer == group::Proposed::Answer::kPlaced) {
    return append(from, request_id, batch_bytes, terms);
  }
  refuse(from, request_id, 0, BatchView::trusted(batch_bytes).entry_count(), mark.refusal,
         node_to_name(group, mark.refusal));
  return Taken::kYes;
}

void AppendRequests::begin_count(GroupId id) {
  group::Group* const group = groups_.find_log(id);
  if (group == nullptr || group->counts.is_counted() || stopping_) return;
  if (group->raft.role() != raft::Role::kLeader || group->is_being_deleted()) return;
  (void)groups_.propose_count_mark(*group);
}

Taken AppendRequests::append_new(const ClientRef& from, group::Group& group,
                                 std::uint64_t request_id, std::uint32_t offset,
                                 std::span<std::byte> batch_bytes, std::uint64_t stamp_ns) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const std::size_t size_bytes =
      batch.is_compressed() ? plain_size_bytes(batch) : batch_bytes.size();
  if (size_bytes > groups_.batch_limit().bytes()) [[unlikely]] {
    // A copy has a stamp. The next batch names its checksum, so it stays whole.
    if (may_be_cut(batch) && stamp_ns == 0)
      return append_in_parts(from, group, request_id, offset, batch);
    refuse(from, request_id, offset, batch.entry_count(), Errc::kTooLarge, group.raft.leader());
    return Taken::kYes;
  }
  const group::Proposed proposed = groups_.propose(group, batch_bytes, stamp_ns);
  switch (proposed.answer) {
    case group::Proposed::Answer::kPlaced:
      break;
    case group::Proposed::Answer::kLater:
      return Taken::kLater;
    case group::Proposed::Answer::kRefused:
      refuse(from, request_id, offset, batch.entry_count(), proposed.refusal,
             node_to_name(group, proposed.refusal));
      return Taken::kYes;
  }
  await_commit(from, group, request_id, offset, batch);
  return Taken::kYes;
}

/// With kNoSpace it is a node whose disk is full: this one, if Raft names no other.
NodeId AppendRequests::node_to_name(const group::Group& group, Errc refusal) {
  const bool names_full = refusal == Errc::kNoSpace && group.raft.full_node() != kNoNode;
  return names_full ? group.raft.full_node() : group.raft.leader();
}

void AppendRequests::await_commit(const ClientRef& from, group::Group& group,
                                  std::uint64_t request_id, std::uint32_t offset,
                                  BatchView sealed) {
  waiting_.of(group).appends.push_back({.client = from,
                                        .request_id = request_id,
                                        .first = sealed.first_index(),
                                        .last = sealed.last_index(),
                                        .term = sealed.term(),
                                        .offset = offset,
                                        .has_producer = sealed.producer() != kNoProducer,
                                        .taken_ns = io_.now_ns()});
}

// --- producers: entries that may be here already ---------------------------------------------

Taken AppendRequests::append_numbered(const ClientRef& from, group::Group& group,
                                      std::uint64_t request_id, std::span<std::byte> batch_bytes,
                                      const Terms& terms) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const std::uint32_t count = batch.entry_count();
  const group::Producer producer{batch.producer(), batch.producer_epoch()};
  // An unknown producer may begin anywhere. So a batch that follows a refused or truncated one must
  // not be taken for the producer's first: the entries of the earlier batch would be too old when
  // they are retried (S47).
  if (terms.follows && !group.producers.knows(producer)) {
    refuse(from, request_id, 0, count, Errc::kSequenceGap);
    return Taken::kYes;
  }
  const auto check = group.producers.check(producer, batch.first_sequence(), count);
  if (refuse_numbered(from, request_id, batch, check)) return Taken::kYes;
  // Before the rest is appended: that may make the table forget the oldest entries.
  known_.clear();
  if (check.known > 0) {
    group.producers.list_known(producer, batch.first_sequence(), check.known, known_);
    if (batch.is_atomic() && known_.size() > 1) {
      // It landed in several batches, and is answered whole: no one place is that of all.
      known_ = {{.count = count, .last_index = known_.back().last_index}};
    }
  }
  if (check.known < count) {
    // A retry is answered wherever the log ends by now: perhaps with the retry's own entries.
    if (terms.condition != nullptr && !holds(group, batch, check.known, *terms.condition)) {
      refuse_conflict(from, group, request_id, check.known, count - check.known);
    } else {
      const Taken taken = check.known == 0
                              ? append_new(from, group, request_id, 0, batch_bytes)
                              : append_rest(from, group, request_id, batch, check.known);
      if (taken != Taken::kYes) return taken;
    }
  }
  answer_known(from, group, request_id);
  return Taken::kYes;
}

/// False if nothing speaks against the batch.
bool AppendRequests::refuse_numbered(const ClientRef& from, std::uint64_t request_id,
                                     BatchView batch, const group::ProducerTable::Check& check) {
  using Answer = group::ProducerTable::Answer;
  const std::uint32_t count = batch.entry_count();
  Errc code = Errc::kOk;
  std::uint64_t expected = check.expected.value();
  switch (check.answer) {
    case Answer::kNew:
      return false;
    case Answer::kKnown:
      if (!batch.is_atomic() || check.known == count) return false;
      code = Errc::kPartlyKnown;
      break;
    case Answer::kGap:
      code = Errc::kSequenceGap;
      break;
    case Answer::kTooOld:
      code = Errc::kSequenceTooOld;
      break;
    case Answer::kFenced:
      code = Errc::kFenced;
      expected = check.epoch.value();
      break;
    case Answer::kUnknownProducer:
      code = Errc::kUnknownProducer;
      expected = check.epoch.value();
      break;
    case Answer::kTooManyFences:
      code = Errc::kTooManyFences;
      break;
  }
  refuse(from, request_id, 0, count, code, kNoNode, expected);
  return true;
}

Taken AppendRequests::begin_epoch(const ClientRef& from, group::Group& group,
                                  std::uint64_t request_id, std::span<std::byte> batch_bytes,
                                  const Terms& terms) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const group::Producer producer{batch.producer(), batch.producer_epoch()};
  auto check = group.producers.check_epoch(producer, batch.is_fence());
  if (check.answer == group::ProducerTable::Answer::kTooManyFences) {
    // Some may have been released meanwhile.
    group.producers.forget_committed(group.raft.commit_index());
    check = group.producers.check_epoch(producer, batch.is_fence());
  }
  if (refuse_numbered(from, request_id, batch, check)) return Taken::kYes;
  if (is_reserved(producer.id))
    return begin_reserved_epoch(from, group, request_id, batch_bytes, terms);
  if (const Errc problem = problem_of_idempotent(group, batch); problem != Errc::kOk) {
    refuse(from, request_id, 0, 1, problem, kNoNode,
           problem == Errc::kSequenceGap ? kIdempotentSequence.value() : 0);
    return Taken::kYes;
  }
  return append_new(from, group, request_id, 0, batch_bytes);
}

/// The first batch of a producer that resumes may be a retry. If the group has forgotten the
/// producer, that batch would land twice. The retry of a batch with sequence 0 looks like a new
/// producer, so a new one must not push out a producer that may still retry.
Errc AppendRequests::problem_of_idempotent(const group::Group& group, BatchView epoch) const {
  if (!is_idempotent(epoch.first_sequence())) return Errc::kOk;
  const bool resumes = epoch.first_sequence() != kIdempotentSequence;
  const group::ProducerTable& producers = group.producers;
  if (producers.standing(epoch.producer(), true, group.index.last_index()))
    return resumes ? Errc::kSequenceGap : Errc::kOk;
  const std::uint64_t now_ns = groups_.stamp_ns();
  if (resumes && producers.may_have_forgotten(epoch.producer(), now_ns))
    return Errc::kUnknownProducer;
  return producers.has_room_for_idempotent(now_ns) ? Errc::kOk : Errc::kOverloaded;
}

/// Does the log end as the condition says, as far as data goes? Of a batch that is known in part
/// the rest lands only right behind that part.
bool AppendRequests::holds(group::Group& group, BatchView batch, std::uint32_t known,
                           const wire::AppendCondition& condition) {
  const Index commit = group.raft.commit_index();
  const group::DataEnd end = group.data_ends.last(group.index, commit);
  if (condition.condition() == wire::Condition::LastIs && known == 0) {
    return end == group::DataEnd{Index(condition.index()), Term(condition.term())};
  }
  const auto standing = group.producers.standing(
      batch.producer(), batch.producer_epoch() != kNoEpoch, group.index.last_index());
  return standing && standing->last_index != Index{} && standing->last_index == end.last_index;
}

/// Names an end that stays: what is not committed may be gone again.
void AppendRequests::refuse_conflict(const ClientRef& from, group::Group& group,
                                     std::uint64_t request_id, std::uint32_t offset,
                                     std::uint32_t count) {
  const group::DataEnd end = group.data_ends.committed(group.index, group.raft.commit_index());
  groups_.refusals().count(Errc::kConflict);
  reply(from, {request_id, end.last_index.value(), end.term.value(), 0u, offset, count, 0u,
               static_cast<std::uint16_t>(Errc::kConflict), std::uint16_t{0}});
}

/// The client cut its batches anew for the retry. The entries that are not in the log yet make a
/// batch of their own, which is not compressed.
Taken AppendRequests::append_rest(const ClientRef& from, group::Group& group,
                                  std::uint64_t request_id, BatchView batch, std::uint32_t known) {
  decompressor_.clear();
  const Result<BatchView> plain = decompressor_.plain(batch);
  SLUICE_CHECK(plain.has_value());  // it was verified, or compressed in this process
  batch = *plain;
  scratch_.resize(batch.size_bytes() / sizeof(std::uint64_t));
  BatchBuilder builder(std::as_writable_bytes(std::span(scratch_)),
                       {.cluster = batch.cluster(),
                        .group = batch.group(),
                        .producer = batch.producer(),
                        .first_sequence = batch.first_sequence() + known,
                        .epoch = batch.producer_epoch()});
  std::uint32_t position = 0;
  for (const auto entry : batch) {
    if (position++ < known) continue;
    SLUICE_CHECK(builder.append(entry));
  }
  const BatchView rest = builder.finish();
  return append_new(from, group, request_id, known,
                    std::as_writable_bytes(std::span(scratch_)).first(rest.size_bytes()));
}

/// Answers the entries in known_.
void AppendRequests::answer_known(const ClientRef& from, group::Group& group,
                                  std::uint64_t request_id) {
  std::vector<AppendWaiter>& retries = waiting_.of(group).retries;
  for (const group::ProducerTable::Known& known : known_) {
    const bool committed = known.last_index <= group.raft.commit_index();
    // An index is named only when it will stay, and an entry in the log may still go (S49).
    if (!committed && known.first_index != Index{} && retries.size() < kRetryWaitersMax) {
      retries.push_back({.client = from,
                         .request_id = request_id,
                         .first = known.first_index,
                         .last = known.last_index,
                         .term = known.term,
                         .offset = known.offset,
                         .has_producer = true,
                         .duplicate = true});
      continue;
    }
    // Never "refused": the entries are in the log, and may commit.
    const Errc code = committed ? Errc::kOk : Errc::kTimeout;
    const wire::AppendResult result(request_id, known.first_index.value(), known.term.value(), 0u,
                                    known.offset, known.count, 0u, static_cast<std::uint16_t>(code),
                                    std::uint16_t{committed});
    committed ? acknowledge(group, from, result, known.last_index) : reply(from, result);
  }
}

}  // namespace sluice::serving
