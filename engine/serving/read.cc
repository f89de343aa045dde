#include "engine/serving/read.h"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "engine/access/guest.h"
#include "engine/access/needs.h"
#include "engine/net/frames.h"
#include "engine/serving/group_watch.h"
#include "wire/compressed_batch.h"
#include "wire/gaps.h"
#include "wire/log_start.h"
#include "wire/read_many.h"
#include "wire/version_1.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kReadWindows = 4;
constexpr std::size_t kReadWindowBytes = 1u << 20;
constexpr std::size_t kParkedMax = 65'536, kLinearizableMax = 4096;
/// The search for late reads visits all parked ones. It pauses so long for each of them.
constexpr std::uint64_t kSearchPauseNs = 1000;
constexpr std::uint32_t kShareBytesMin = 4096;
constexpr std::uint32_t kNoShare = std::numeric_limits<std::uint32_t>::max();
/// Parked reads get their answers within so many rounds. Measured with 100 readers on two cores:
/// 13 reads in a turn gain nothing, and with 2 the readers' latency rises.
constexpr std::size_t kTurns = 32, kReadsPerTurnMin = 4;
constexpr std::uint32_t kWaitMsMax = 60'000;
constexpr std::uint32_t kTimeoutMs = 1000;  // of a linearizable read that names none
constexpr std::uint64_t kNsPerMs = 1'000'000;

/// A reader goes on behind what it has read. So the next runs are unfolded while the disk reads.
void unfold_ahead(const group::Group& group, std::size_t position, std::size_t bytes_max,
                  storage::Obstacles& obstacles) {
  constexpr std::size_t kRunsAhead = 4;
  const std::size_t end = group.index.recent_position();
  std::size_t bytes = 0, runs = 0;
  for (; position < end && bytes < bytes_max && runs < kRunsAhead; ++position) {
    const auto& entry = group.index.batch(position);
    bytes += entry.location.size_bytes;
    if (entry.folded == 0) continue;
    obstacles.want_unfolded(group.id, entry);
    ++runs;
  }
}

/// Searches by time and the probes of consumers also ask for the start, but do not store it. A
/// backup or a copy names no time, and asks for at least 16 KiB.
bool may_store_start(const ReadRequest& request) {
  const bool is_probe = request.count_max == 1 && request.bytes_max == 1;
  return request.with_start && request.since_ns == 0 && !is_probe;
}

/// True if a backup or a copy with these features would silently lose a part of the group.
template <class Slices>
bool would_lose(Features reader, const group::Group& group, const Slices& batches) {
  if (!has_all(reader, kWriters)) return true;
  if (has_all(reader, kGroupConfig)) return false;
  return group.config.needs_record() || std::ranges::any_of(batches, [](const auto& slice) {
           const BatchView batch = BatchView::trusted(slice.bytes);
           return batch.producer() == kGapProducer || control_as<ConfigRecord>(batch).has_value();
         });
}

/// What a log remembers of its deleted entries. A backup does not need the members.
flatbuffers::Offset<wire::LogStart> log_start_of(flatbuffers::FlatBufferBuilder& out,
                                                 const group::Group& group,
                                                 std::uint64_t hold_token, Features reader) {
  constexpr std::size_t kBesideBytes = 4096;
  const Index first = group.start_for(hold_token);
  segments::TrimPoint start = group::point_before(group, first);
  group::DataEnd data_end = group.data_ends.below(group.index, first);
  group::Membership members =
      group::members_below(group, std::max(first, group.index.first_index()));
  members.config.start.reset();  // the reader gets the history too
  if (group.has_history()) {
    const HistoryStart& history = *group.config.start;
    start = {first.prev(), history.prev_term, history.prev_checksum};
    data_end = {history.data_index, history.data_term};
    members.without_data = first.prev().value() - history.count;
  }
  if (!has_all(reader, kDataCounts)) members.without_data.reset();
  if (!has_all(reader, kGroupConfig)) members.config = {.retention = members.config.retention};
  // A backup would wait for a base that no node has any more. But if the base went after its cut,
  // it has to notice that.
  const bool needs_base = group.holds != nullptr && group.holds->has_lost_base(hold_token);
  if (!members.without_data || (group::is_void_base(group, start.prev_index) && !needs_base))
    members.compacted_from = {};
  auto remembered =
      group::encode_remembered({.config = members.config,
                                .has_state = members.has_state,
                                .machine_version = members.machine_version,
                                .without_data = members.without_data,
                                .compacted_from = members.compacted_from},
                               group.producers, first, data_end, kEnvelopeBytesMax - kBesideBytes);
  if (group.has_history()) add_last_missing(remembered, *group.config.start);
  const auto bytes =
      out.CreateVector(reinterpret_cast<const std::uint8_t*>(remembered.data()), remembered.size());
  return wire::CreateLogStart(out, group.id.value(), group.raft.term().value(),
                              start.prev_index.value(), start.prev_term.value(),
                              start.prev_checksum, bytes);
}

}  // namespace

using Taken = net::Connection::Taken;

ReadRequests::ReadRequests(io::Io& io, std::uint32_t batch_bytes_max, group::Groups& groups,
                           WaitingClients& waiting, storage::GroupCommit& commit,
                           RequestEvents& events)
    : io_(io),
      batch_bytes_max_(batch_bytes_max),
      groups_(groups),
      waiting_(waiting),
      commit_(commit),
      events_(events) {
  storage::ReadWindow::Events& read_events = *this;
  for (std::size_t i = 0; i < kReadWindows; ++i) {
    windows_.push_back(
        std::make_unique<storage::ReadWindow>(io_, commit_.files(), kReadWindowBytes, read_events));
  }
}

bool ReadRequests::gone() const {
  return !turn_.pending() &&
         std::ranges::none_of(windows_, [](const auto& window) { return window->reading(); });
}

Taken ReadRequests::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientRead>(frame);
  if (!envelope) return Taken::kClose;
  from.reads.clear();
  admit(from, **envelope, kNoShare);
  return take_reads(from, std::numeric_limits<std::size_t>::max());
}

Taken ReadRequests::on_many(ClientSession& from, const FrameView& frame,
                            std::size_t queued_bytes_max) {
  if (!std::exchange(from.connection.cursor.begun, true)) {
    const auto envelope = envelope_as<wire::ClientReadMany>(frame);
    if (!envelope || (*envelope)->reads() == nullptr) return Taken::kClose;
    const auto& reads = *(*envelope)->reads();
    std::uint32_t sharers = 0;
    for (const wire::ClientRead* read : reads) sharers += has_entries(*read) ? 1u : 0u;
    const std::uint32_t budget = (*envelope)->bytes_max();
    const std::uint32_t share_bytes =
        budget == 0 ? kNoShare : std::max(budget / std::max(sharers, 1u), kShareBytesMin);
    if (from.guest != nullptr) from.guest->pay_for_parts(reads.size(), io_.now_ns());
    from.reads.clear();
    for (const wire::ClientRead* read : reads) {
      const Errc code =
          from.guest != nullptr ? from.guest->begin_read(GroupId(read->group())) : Errc::kOk;
      if (code == Errc::kOk) {
        admit(from, *read, share_bytes);
        continue;
      }
      const auto refusal = access::refusal_of(FrameKind::kClientRead, read->request_id(), code);
      std::ranges::copy(refusal, from.connection.out().stage(refusal.size()).begin());
    }
  }
  const Taken taken = take_reads(from, queued_bytes_max);
  if (taken == Taken::kYes) from.reads.shrink_to_fit();
  return taken;
}

group::Group* ReadRequests::log_of(const ReadRequest& request) const {
  group::Group* const group = groups_.find_log(request.group);
  if (group != nullptr || request.hold.token != group::kArchiveHold) return group;
  group::Group* const deleted = groups_.find(request.group);
  return deleted != nullptr && deleted->awaits_archive ? deleted : nullptr;
}

bool ReadRequests::has_entries(const wire::ClientRead& read) const {
  const group::Group* const group = groups_.find_log(GroupId(read.group()));
  return group != nullptr && Index(read.from_index()) <= group->raft.commit_index();
}

void ReadRequests::admit(ClientSession& from, const wire::ClientRead& read,
                         std::uint32_t share_bytes) {
  ReadRequest request = parse(from, read);
  request.bytes_max = std::min(request.bytes_max, share_bytes);
  // The gate lets a user ask for a log that is not here. It may come while the read is put off.
  if (from.guest != nullptr && groups_.find(request.group) == nullptr)
    return reply(from, request, nullptr, groups_.why_missing(request.group));
  from.has_waited |= request.wait_ms != 0;
  if (read.level() != wire::ReadLevel::Committed) return take_linearizable(from, read, request);
  from.reads.push_back(request);
}

/// Answers or parks the reads of the frame at hand, and reads from the disk what the others lack.
Taken ReadRequests::take_reads(ClientSession& from, std::size_t queued_bytes_max) {
  for (;;) {
    if (from.window.get() != nullptr && from.window.get()->reading()) return Taken::kLater;
    misses_.clear();
    std::erase_if(from.reads, [&](const ReadRequest& request) {
      return from.queued_bytes() <= queued_bytes_max && take_read(from, request);
    });
    const bool needs_disk = !misses_.empty() && from.queued_bytes() <= queued_bytes_max;
    if (needs_disk && from.window.get() != nullptr && from.window.get()->idle()) {
      read_from_disk(from);
      return Taken::kLater;
    }
    // Bytes that are being sent from the window keep it from being filled until they left.
    from.window.release();
    if (from.reads.empty()) return Taken::kYes;
    // An earlier read may have left the batches in the next window.
    if (!needs_disk || !hold_window(from)) return Taken::kLater;
  }
}

ReadRequest ReadRequests::parse(const ClientSession& from, const wire::ClientRead& request) const {
  const std::uint32_t bytes_max = request.bytes_max() == 0 ? batch_bytes_max_ : request.bytes_max();
  // It reads what is trimmed or deleted.
  const bool is_denied = request.hold_token() == group::kArchiveHold && from.guest != nullptr &&
                         !from.guest->rights().on(GroupId(request.group()), Grant::kAdmin);
  return {.id = request.request_id(),
          .group = GroupId(request.group()),
          .from = Index(request.from_index()),
          .count_max = request.count_max(),
          .bytes_max = std::min({bytes_max, batch_bytes_max_, from.reply_bytes_max}),
          .wait_ms = std::min(request.wait_ms(), kWaitMsMax),
          .with_start = request.with_start(),
          .since_ns = request.since_ns(),
          .with_counts = request.with_counts(),
          .hold = {is_denied ? 0 : request.hold_token(), Index(request.hold_from()),
                   request.hold_ms() * kNsPerMs}};
}

/// False: the read has to wait for the disk.
bool ReadRequests::take_read(ClientSession& from, const ReadRequest& request) {
  group::Group* group = log_of(request);
  // A reader that polls never waits here, and also needs each commit at once (notice_pace.h).
  if (group != nullptr) group->has_waiters = true;
  if (group != nullptr && request.hold.token != 0) groups_.hold(*group, request.hold);
  if (group == nullptr) {
    reply(from, request, nullptr, groups_.why_missing(request.group));
  } else if (request.from < group->start_for(request.hold.token)) {
    reply(from, request, group, Errc::kTrimmed);
  } else if (request.from < group->index.first_index()) {
    read_history(from.ref, *group, request);
  } else if (waits_for_turn(from, *group, request)) {
    park(from.ref, *group, request, io_.now_ns());
  } else if (request.from <= group->raft.commit_index()) {
    return serve(from, *group, request);
  } else if (request.wait_ms == 0 || parked_count_ >= kParkedMax) {
    reply(from, request, group, Errc::kOk);
  } else {
    park(from.ref, *group, request, io_.now_ns());
  }
  return true;
}

// --- reads that are served now ---------------------------------------------------------------

bool ReadRequests::serve(ClientSession& from, const group::Group& group,
                         const ReadRequest& request) {
  const auto position = group.index.position_of(request.from);
  SLUICE_CHECK(position.has_value());
  const auto& first = group.index.batch(*position);
  if (first.folded != 0 && !commit_.obstacles().is_lost(first)) {
    commit_.obstacles().want_unfolded(group.id, first);
    return false;
  }
  const auto batches = first.folded != 0 ? std::span<const Slice>()
                                         : gather(group, request, *position, from.window.get());
  if (!batches.empty()) {
    reply(from, request, &group, Errc::kOk, batches);
  } else if (first.folded != 0 || commit_.obstacles().is_damaged(first)) {
    reply(from, request, &group, Errc::kDamaged);  // the client asks another node
  } else {
    misses_.push_back({&group, *position, request.bytes_max});
    return false;
  }
  return true;
}

bool ReadRequests::hold_window(ClientSession& from) {
  // A client whose answers still lie in windows takes another one only if others find one then. Its
  // further requests stay in its socket: a slow reader is slowed down, and is in nobody's way.
  const auto free = std::ranges::count_if(windows_, [](const auto& w) { return w->is_free(); });
  if (free <= 1 && from.connection.out().refers_to_counted()) return false;
  for (const auto& window : windows_) {
    from.window = window->try_hold();
    if (from.window.get() != nullptr) return true;
  }
  windows_short_ = true;
  return false;
}

void ReadRequests::read_from_disk(ClientSession& from) {
  // The reader of one log finds the rest of the window with its next reads.
  const bool is_alone = misses_.size() == 1;
  lacks_.clear();
  for (const Miss& miss : misses_) {
    unfold_ahead(*miss.group, miss.position, 2 * kReadWindowBytes / misses_.size(),
                 commit_.obstacles());
    lacks_.push_back({&miss.group->index, miss.position, is_alone ? kNoShare : miss.bytes_max});
  }
  plan_read(*from.window.get(), lacks_, commit_.log().written_seq());
  from.window.get()->start();
}

void ReadRequests::on_read(storage::ReadWindow&, int error) {
  if (storage::is_passing(error)) return;  // the next tick tries again (S51)
  if (error != 0 && error != ENOENT) {
    events_.on_log_damaged("reading a segment failed with error " + std::to_string(error));
    return;
  }
  events_.on_window_read();
}

/// The batches for a reply, from the one at `position` on, as far as they are in memory. Valid
/// until the next call.
std::span<const ReadRequests::Slice> ReadRequests::gather(const group::Group& group,
                                                          const ReadRequest& request,
                                                          std::size_t position,
                                                          storage::ReadWindow* window) {
  slices_.clear();
  const Index commit = group.raft.commit_index();
  std::size_t bytes = 0;
  for (std::size_t i = position; i < group.index.batch_count(); ++i) {
    const auto& entry = group.index.batch(i);
    if (entry.first_index > commit) break;
    if (entry.folded != 0) {
      commit_.obstacles().want_unfolded(group.id, entry);  // for the next request
      break;
    }
    if (request.count_max != 0 && entry.first_index >= request.from + request.count_max) break;
    bytes += entry.location.size_bytes;
    if (!slices_.empty() && bytes > request.bytes_max) break;
    const Slice slice = slice_of(group, entry, window);
    if (slice.bytes.empty()) break;
    // The limit is for the reader's memory, so a batch counts with its size after decompression.
    if (const BatchView batch = BatchView::trusted(slice.bytes); batch.is_compressed()) {
      bytes += std::max(plain_size_bytes(batch), slice.bytes.size()) - slice.bytes.size();
      if (!slices_.empty() && bytes > request.bytes_max) break;
    }
    slices_.push_back(slice);
  }
  return slices_;
}

/// No bytes: the batch is neither in the tail nor in the window.
ReadRequests::Slice ReadRequests::slice_of(const group::Group& group,
                                           const segments::GroupIndex::Entry& entry,
                                           storage::ReadWindow* window) {
  if (const auto bytes = commit_.tail().find(entry.location); !bytes.empty()) {
    return {bytes, entry.location.seq};
  }
  if (window == nullptr) return {};
  return {commit_.obstacles().verified(*window, group.id, entry), {}, window};
}

void ReadRequests::reply(ClientSession& to, const ReadRequest& request, const group::Group* group,
                         Errc code, std::span<const Slice> batches) {
  if (may_store_start(request) && group != nullptr && would_lose(to.features, *group, batches)) {
    return begin_reply(to, request, group, Errc::kInvalidRequest, 0);
  }
  if (!to.decompresses && !batches.empty()) {
    const auto plain = decompress(request, batches);
    if (!plain) return begin_reply(to, request, group, plain.error(), 0);
    batches = *plain;
  }
  if (to.version < 2 && !batches.empty()) return reply_in_version_1(to, request, group, batches);
  std::size_t batch_bytes = 0;
  for (const Slice& slice : batches) batch_bytes += slice.bytes.size();
  begin_reply(to, request, group, code, batch_bytes);
  for (const Slice& slice : batches) send(to, slice);
}

/// Only headers are copied, and they count as queued bytes like the ones that they replace.
void ReadRequests::reply_in_version_1(ClientSession& to, const ReadRequest& request,
                                      const group::Group* group, std::span<const Slice> batches) {
  std::size_t count = 0;
  std::size_t batch_bytes = 0;
  for (; count < batches.size(); ++count) {
    const BatchView batch = BatchView::trusted(batches[count].bytes);
    if (batch.is_atomic()) break;
    batch_bytes += BatchOfVersion1::size_for(batch);
  }
  // The client gets the batches before an atomic one, and then a code that it does not retry.
  begin_reply(to, request, group, count == 0 ? Errc::kInvalidRequest : Errc::kOk, batch_bytes);
  for (const Slice& slice : batches.first(count)) {
    const BatchOfVersion1 batch(BatchView::trusted(slice.bytes));
    if (const auto head = batch.head(); !head.empty()) {
      std::ranges::copy(head, to.connection.out().stage(head.size()).begin());
    }
    if (!batch.rest().empty())
      send(to, {batch.rest(), slice.tail_seq, slice.window, slice.is_copied});
  }
}

void ReadRequests::begin_reply(ClientSession& to, const ReadRequest& request,
                               const group::Group* group, Errc code, std::size_t batch_bytes) {
  envelope_.Clear();
  ++answered_;
  answered_bytes_ += batch_bytes;
  flatbuffers::Offset<wire::LogStart> start = 0;
  if (code == Errc::kTrimmed && request.with_start) {
    // Answers that waited leave whatever the queue holds, and this one can be large.
    if (to.queued_bytes() > batch_bytes_max_) {
      code = Errc::kOverloaded;
    } else {
      start = log_start_of(envelope_, *group, request.hold.token, to.features);
    }
  } else if (code != Errc::kOk) {
    groups_.refusals().count(code);
  }
  wire::ClientReadReplyBuilder builder(envelope_);
  builder.add_start(start);
  builder.add_request_id(request.id);
  builder.add_code(static_cast<std::uint16_t>(code));
  if (group == nullptr) builder.add_leader_id(groups_.redirect(request.group).value());
  if (group != nullptr) {
    builder.add_commit_index(group->raft.commit_index().value());
    builder.add_first_index(group->start_for(request.hold.token).value());
    if (group->holds != nullptr)
      builder.add_held_from(group->holds->from_of(request.hold.token).value());
    builder.add_leader_id(group->raft.leader().value());
    if (request.with_counts) {
      const wire::Counts counts = counts_of(*group, 0, request.from, history_);
      builder.add_counts(&counts);
    }
    if (request.since_ns != 0) {
      const auto is_committed_data = [group](Index index) {
        const auto* const entry = group->index.find(index);
        return index >= group->first_index() && index <= group->raft.commit_index() &&
               entry != nullptr && entry->kind == BatchKind::kData;
      };
      Index older_below =
          group->index.times().end_of_earlier_stamps(request.since_ns, is_committed_data);
      if (group->has_history() && older_below <= group->first_index())
        older_below = history_ != nullptr ? history_->older_below : Index{};
      builder.add_older_below(older_below.value());
    }
  }
  builder.add_batch_bytes(static_cast<std::uint32_t>(batch_bytes));
  envelope_.Finish(builder.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kClientReadReply, envelope_, batch_bytes);
}

void ReadRequests::send(ClientSession& to, const Slice& slice) {
  if (slice.is_copied) {
    std::copy_n(slice.bytes.data(), slice.bytes.size(),
                to.connection.out().stage(slice.bytes.size()).data());
  } else if (slice.window == nullptr) {
    to.connection.out().append_pinned(slice.bytes, commit_.tail(), slice.tail_seq);
  } else {
    to.connection.out().append_counted(slice.bytes, slice.window->references);
  }
}

// --- linearizable reads ------------------------------------------------------------------------

void ReadRequests::take_linearizable(ClientSession& from, const wire::ClientRead& message,
                                     const ReadRequest& request) {
  group::Group* const group = log_of(request);
  if (group == nullptr) return reply(from, request, nullptr, groups_.why_missing(request.group));
  if (message.level() != wire::ReadLevel::Linearizable) {
    return reply(from, request, group, Errc::kInvalidRequest);
  }
  if (stopping_) return reply(from, request, group, Errc::kShuttingDown);
  if (waiter_count_ >= kLinearizableMax) return reply(from, request, group, Errc::kOverloaded);
  if (request.hold.token != 0) groups_.hold(*group, request.hold);
  const std::uint64_t now_ns = io_.now_ns();
  const std::uint32_t timeout_ms = message.timeout_ms() == 0 ? kTimeoutMs : message.timeout_ms();
  const std::uint64_t give_up_ns = now_ns + std::min(timeout_ms, kWaitMsMax) * kNsPerMs;
  ++waiter_count_;
  waiters_in_.add(*group);
  waiters_due_ns_ = std::min(waiters_due_ns_, give_up_ns);
  Waiting& waiting = waiting_.of(*group);
  waiting.reads.push_back({.client = from.ref,
                           .request = request,
                           .wait = {.give_up_ns = give_up_ns},
                           .came_ns = now_ns});
  waiting.read_index_due = true;
  groups_.mark_dirty(*group);
}

/// Takes out those for whom `answers` says true.
template <class Answers>
void ReadRequests::take_out(group::Group& group, Answers&& answers) {
  waiter_count_ -= std::erase_if(waiting_.of(group).reads, answers);
}

void ReadRequests::on_read_index(group::Group& group) {
  if (waiting_.of(group).reads.empty()) return;
  take_out(group, [&](ReadWaiter& waiter) {
    if (!waiter.wait.is_over(group.raft)) return false;
    answer_linearizable(group, waiter);
    return true;
  });
}

void ReadRequests::answer_linearizable(group::Group& group, const ReadWaiter& waiter) {
  ClientSession* const to = events_.find(waiter.client);
  if (to == nullptr) return;
  const ReadRequest& request = waiter.request;
  if (request.from < group.start_for(request.hold.token)) {
    reply(*to, request, &group, Errc::kTrimmed);
  } else if (request.from < group.index.first_index()) {
    read_history(waiter.client, group, request);
  } else if (request.from > group.raft.commit_index() && request.wait_ms > 0 &&
             parked_count_ < kParkedMax) {
    park(waiter.client, group, request, waiter.came_ns);
  } else {
    reply_from_memory(*to, group, request);
  }
}

/// For a request that has left the client's socket: the client asks again for what is not in the
/// tail, or does not fit behind the answers that it did not take yet, and waits its turn then.
void ReadRequests::reply_from_memory(ClientSession& to, const group::Group& group,
                                     const ReadRequest& request) {
  const bool is_trimmed = request.from < group.start_for(request.hold.token);
  const auto position = is_trimmed ? std::nullopt : group.index.position_of(request.from);
  const bool has_room = to.queued_bytes() <= batch_bytes_max_;
  reply(
      to, request, &group, Errc::kOk,
      position && has_room ? gather(group, request, *position, nullptr) : std::span<const Slice>());
}

// --- reads that wait for a commit ------------------------------------------------------------

void ReadRequests::park(const ClientRef& client, group::Group& group, const ReadRequest& request,
                        std::uint64_t came_ns) {
  const std::uint64_t deadline_ns = came_ns + request.wait_ms * kNsPerMs;
  Waiting& waiting = waiting_.of(group);
  waiting.parked.push_back({client, request, deadline_ns});
  if (!std::exchange(waiting.listed, true)) parked_in_.push_back(group.id);
  ++parked_count_;
  parked_due_ns_ = std::min(parked_due_ns_, deadline_ns);
}

/// Removes the group's parked reads for which ends() is true.
template <class Ends>
void ReadRequests::unpark(Waiting& waiting, Ends&& ends) {
  // The readers of a busy group come back at once. But each of thousands of groups may have had
  // many readers, and their memory must not add up.
  constexpr std::size_t kKeptBytesMax = 1u << 20;
  const std::size_t kept_max = kKeptBytesMax / sizeof(ParkedRead) / groups_.all().size();
  std::vector<ParkedRead>& reads = waiting.parked;
  parked_count_ -= std::erase_if(reads, ends);
  if (reads.capacity() > std::max({kept_max, 4 * reads.size(), std::size_t{4}}))
    reads.shrink_to_fit();
}

template <class Ends>
void ReadRequests::unpark_everywhere(Ends&& ends) {
  std::erase_if(parked_in_, [&](GroupId id) {
    Waiting& waiting = waiting_.of(*groups_.find(id));
    unpark(waiting, ends);
    waiting.listed = !waiting.parked.empty();
    return !waiting.listed;
  });
}

void ReadRequests::on_committed(group::Group& group) {
  Waiting& waiting = waiting_.of(group);
  if (waiting.parked.empty() || waiting.reads_per_turn != 0) return;
  const std::size_t per_turn =
      std::max(kReadsPerTurnMin, (waiting.parked.size() + kTurns - 1) / kTurns);
  if (answer_parked(group, per_turn)) return;
  waiting.reads_per_turn = static_cast<std::uint32_t>(per_turn);
  taking_turns_.push_back(group.id);
  if (!turn_.pending()) io_.timer(turn_, io_.now_ns());
}

/// Answers the oldest parked reads whose entries are committed. False: more of them are left.
bool ReadRequests::answer_parked(group::Group& group, std::size_t count_max) {
  std::size_t count = 0;
  std::optional<ReadRequest> answered;  // by what is in envelope_ and slices_
  unpark(waiting_.of(group), [&](const ParkedRead& parked) {
    if (parked.request.from > group.raft.commit_index()) return false;
    if (++count > count_max) return false;
    ClientSession* const to = events_.find(parked.client);
    if (to == nullptr) return true;
    const ReadRequest& request = parked.request;
    const bool takes_stored_bytes = to->decompresses && to->version >= 2 &&
                                    to->queued_bytes() <= batch_bytes_max_ &&
                                    request.from >= group.first_index() && request.hold.token == 0;
    const bool asks_the_same =
        answered && answered->from == request.from && answered->count_max == request.count_max &&
        answered->bytes_max == request.bytes_max && answered->since_ns == request.since_ns &&
        answered->with_counts == request.with_counts && !answered->with_start &&
        !request.with_start;
    if (takes_stored_bytes && asks_the_same && repeat_reply(*to, request.id)) return true;
    reply_from_memory(*to, group, request);
    answered = takes_stored_bytes ? std::optional(request) : std::nullopt;
    return true;
  });
  return count <= count_max;
}

/// Sends the last reply to another reader. False: its envelope has no room for this id.
bool ReadRequests::repeat_reply(ClientSession& to, std::uint64_t request_id) {
  auto* const table = flatbuffers::GetMutableRoot<flatbuffers::Table>(envelope_.GetBufferPointer());
  if (!table->SetField(wire::ClientReadReply::VT_REQUEST_ID, request_id)) return false;
  const std::size_t batch_bytes =
      flatbuffers::GetRoot<wire::ClientReadReply>(envelope_.GetBufferPointer())->batch_bytes();
  ++answered_;
  answered_bytes_ += batch_bytes;
  net::stage_frame(to.connection.out(), FrameKind::kClientReadReply, envelope_, batch_bytes);
  for (const Slice& slice : slices_) send(to, slice);
  return true;
}

void ReadRequests::on_turn(std::int32_t) {
  std::erase_if(taking_turns_, [&](GroupId id) {
    group::Group& group = *groups_.find(id);
    Waiting& waiting = waiting_.of(group);
    // Turns need not end under steady appends, and further readers may come.
    const auto due = static_cast<std::uint32_t>((waiting.parked.size() + kTurns - 1) / kTurns);
    waiting.reads_per_turn = std::max(waiting.reads_per_turn, due);
    if (!answer_parked(group, waiting.reads_per_turn)) return false;
    waiting.reads_per_turn = 0;
    return true;
  });
  if (!taking_turns_.empty()) io_.timer(turn_, io_.now_ns());
}

/// A reader at the end of the log does not overtake those that take turns. A reader that is further
/// behind does, because its reply cannot grow.
bool ReadRequests::waits_for_turn(const ClientSession& from, const group::Group& group,
                                  const ReadRequest& request) {
  if (waiting_.of(group).reads_per_turn == 0 || request.wait_ms == 0) return false;
  if (from.queued_bytes() > 0 || parked_count_ >= kParkedMax) return false;
  const auto position = group.index.position_of(request.from);
  if (!position) return false;
  const std::span<const Slice> batches = gather(group, request, *position, nullptr);
  return !batches.empty() &&
         BatchView::trusted(batches.back().bytes).last_index() >= group.raft.commit_index();
}

// --- ends --------------------------------------------------------------------------------------

void ReadRequests::end_late_reads() {
  const std::uint64_t now_ns = io_.now_ns();
  if (now_ns < std::max(parked_due_ns_, next_search_ns_)) return;
  next_search_ns_ = now_ns + parked_count_ * kSearchPauseNs;
  parked_due_ns_ = ~std::uint64_t{0};
  unpark_everywhere([&](const ParkedRead& parked) {
    if (now_ns < parked.deadline_ns) {
      parked_due_ns_ = std::min(parked_due_ns_, parked.deadline_ns);
      return false;
    }
    if (ClientSession* to = events_.find(parked.client)) {
      group::Group* const group = groups_.find(parked.request.group);
      if (group != nullptr && parked.request.from <= group->raft.commit_index()) {
        reply_from_memory(*to, *group, parked.request);  // it has waited for its turn
      } else {
        reply(*to, parked.request, group, Errc::kOk);
      }
    }
    return true;
  });
}

void ReadRequests::tick() {
  const std::uint64_t now_ns = io_.now_ns();
  end_late_reads();
  if (now_ns < waiters_due_ns_) return;
  waiters_due_ns_ = ~std::uint64_t{0};
  waiters_in_.for_each([&](group::Group& group) {
    take_out(group, [&](const ReadWaiter& waiter) {
      if (now_ns < waiter.wait.give_up_ns) {
        waiters_due_ns_ = std::min(waiters_due_ns_, waiter.wait.give_up_ns);
        return false;
      }
      if (ClientSession* to = events_.find(waiter.client)) {
        reply(*to, waiter.request, &group, Errc::kTimeout);
      }
      return true;
    });
  });
}

void ReadRequests::on_forgotten(group::Group& group) {
  const auto refuse = [&](const auto& waiter) {
    if (waiter.request.group != group.id) return false;
    if (ClientSession* to = events_.find(waiter.client))
      reply(*to, waiter.request, nullptr, groups_.why_missing(group.id));
    return true;
  };
  take_out(group, refuse);
  unpark(waiting_.of(group), refuse);
  if (std::exchange(waiting_.of(group).reads_per_turn, 0) != 0) std::erase(taking_turns_, group.id);
  if (std::exchange(waiting_.of(group).listed, false)) std::erase(parked_in_, group.id);
}

void ReadRequests::on_closing(ClientSession& client) {
  client.window.release();
  if (client.has_waited)
    unpark_everywhere([&](const ParkedRead& parked) { return parked.client == client.ref; });
  if (waiter_count_ == 0) return;
  waiters_in_.for_each([&](group::Group& group) {
    take_out(group, [&](const ReadWaiter& waiter) { return waiter.client == client.ref; });
  });
}

void ReadRequests::stop() {
  stopping_ = true;
  if (waiter_count_ == 0) return;
  waiters_in_.for_each([&](group::Group& group) {
    take_out(group, [&](const ReadWaiter& waiter) {
      if (ClientSession* to = events_.find(waiter.client)) {
        reply(*to, waiter.request, &group, Errc::kShuttingDown);
      }
      return true;
    });
  });
}

}  // namespace sluice::serving
