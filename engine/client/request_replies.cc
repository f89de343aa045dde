// Answers to reads, status and trims.
#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "engine/client/append_rules.h"
#include "engine/client/constants.h"
#include "engine/client/requests.h"
#include "wire/batch.h"
#include "wire/config_record.h"
#include "wire/data_count.h"
#include "wire/follow.h"
#include "wire/gaps.h"
#include "wire/group_names.h"
#include "wire/listener_status.h"
#include "wire/owner_rows.h"
#include "wire/placement.h"
#include "wire/printable.h"
#include "wire/settings_format.h"
#include "wire/writers.h"

namespace sluice::client {
namespace {

/// Another node, or the same one later, may say something else.
bool is_worth_asking_again(Errc code) {
  switch (code) {
    case Errc::kOk:
    case Errc::kTooLarge:
    case Errc::kUnknownGroup:
    case Errc::kWrongCluster:
    case Errc::kInvalidRequest:
    case Errc::kTrimmed:
    case Errc::kFenced:
    case Errc::kTooManyFences:
    case Errc::kVersionInactive:
    case Errc::kForbidden:
    case Errc::kBadContent:  // of a compressed batch, which all nodes have with the same bytes
      return false;
    default:
      return true;
  }
}

GroupState to_state(const wire::GroupStatus& group) {
  return {.group = GroupId(group.group()),
          .role = group.role(),
          .term = Term(group.term()),
          .leader = NodeId(group.leader_id()),
          .first_index = Index(group.first_index()),
          .last_index = Index(group.last_index()),
          .durable_index = Index(group.durable_index()),
          .commit_index = Index(group.commit_index()),
          .members_settled = group.settled() != 0,
          .waits_for = NodeId(group.waits_for()),
          .at_rest = (group.at_rest() & 1) != 0,
          .deleted = group.deleted() != 0,
          .placed = (group.at_rest() & kRowIsPlaced) != 0,
          .elsewhere = (group.at_rest() & kRowIsElsewhere) != 0,
          .demands_always = (group.at_rest() & kRowDemandsAlways) != 0,
          .always_by_cluster = (group.at_rest() & kRowAlwaysByCluster) != 0,
          .waits_for_consumer = (group.at_rest() & kRowWaitsForConsumer) != 0,
          .troubled = (group.at_rest() & kRowIsTroubled) != 0};
}

/// False: the lists make no sense.
bool add_placement(NodeStatus& status, const wire::ClientStatusReply& reply) {
  const auto reports = decode_records<GroupReport>(reply.reports());
  const auto copies = decode_records<CopyState>(reply.copies());
  if (!reports || !copies) return false;
  status.reports.insert(status.reports.end(), reports->begin(), reports->end());
  status.copies.insert(status.copies.end(), copies->begin(), copies->end());
  if (reply.disk() != nullptr) {
    status.disk_bytes = reply.disk()->size_bytes();
    status.disk_free_bytes = reply.disk()->free_bytes();
  }
  return true;
}

/// Size and retention of the log of group `i` of the reply.
void add_log(GroupState& group, const wire::ClientStatusReply& reply, flatbuffers::uoffset_t i) {
  if (reply.log_kib() != nullptr && i < reply.log_kib()->size()) {
    group.size_bytes = std::uint64_t{reply.log_kib()->Get(i)} * 1024;
  }
  if (reply.base_kib() != nullptr && i < reply.base_kib()->size()) {
    group.base_bytes = std::uint64_t{reply.base_kib()->Get(i)} * 1024;
  }
  if (reply.retentions() == nullptr || reply.retention_of() == nullptr) return;
  if (i >= reply.retention_of()->size()) return;
  const std::uint8_t position = reply.retention_of()->Get(i);
  if (position >= reply.retentions()->size()) return;
  const wire::Retention* const rule = reply.retentions()->Get(position);
  group.retention = {rule->bytes(), rule->age_ns()};
}

/// Adds a page of a shard's groups.
void add_rows(NodeStatus& status, const wire::ClientStatusReply& reply) {
  status.is_selected |= reply.is_selected();
  if (const GroupId later(reply.later_group()); later != GroupId(0))
    status.later_group = std::min(status.later_group.value_or(later), later);
  if (const wire::GroupTotals* const own = reply.totals()) {
    const GroupTotals sum = status.totals.value_or(GroupTotals{});
    status.totals = {sum.groups + own->groups(), sum.led + own->led(), sum.at_rest + own->at_rest(),
                     sum.troubled + own->troubled(), sum.bytes + own->bytes()};
  }
  std::vector<GroupOwner> owners = owners_in(reply);
  for (flatbuffers::uoffset_t i = 0; i < owners.size(); ++i) {
    GroupState& group = status.groups.emplace_back(to_state(*reply.groups()->Get(i)));
    add_log(group, reply, i);
    group.owner = std::move(owners[i]);
    if (i < flatbuffers::VectorLength(reply.names()))
      group.name = printable(reply.names()->Get(i)->string_view(), kNoticeBytesMax);
    if (i < flatbuffers::VectorLength(reply.last_terms()))
      group.last_term = Term(reply.last_terms()->Get(i));
  }
}

/// Shards differ for a moment after a change. The first one counts, but of policies the weakest.
void add_settings(NodeStatus& status, const wire::ClientStatusReply& reply) {
  const auto of_shard = decode_settings_in_use(reply.settings());
  const auto own = of_shard.find(ClusterSetting::kFsync);
  const auto known = status.settings.find(ClusterSetting::kFsync);
  if (own != of_shard.end() && known != status.settings.end()) {
    if (own->second.value <= known->second.value) return;
    known->second = own->second;
  }
  status.settings.insert(of_shard.begin(), of_shard.end());
  if (reply.fsync_policy()) status.fsync_policy = reply.fsync_policy()->str();
}

void add_counters(NodeCounters& sum, const wire::ShardCounters& shard) {
  sum.chunks_written += shard.chunks_written();
  sum.flushes += shard.flushes();
  sum.bytes_written += shard.bytes_written();
  sum.batches_appended += shard.batches_appended();
  sum.entries_appended += shard.entries_appended();
  sum.memory_bytes += shard.memory_bytes();
}

void add_space(SpaceUse& sum, const wire::SpaceUse& shard) {
  sum.retained_bytes += shard.retained_bytes();
  sum.prepared_bytes += shard.prepared_bytes();
  sum.reserve_bytes += shard.reserve_bytes();
  sum.disk_full |= shard.disk_full() != 0;
  sum.disk_percent = std::max<std::uint32_t>(sum.disk_percent, shard.disk_percent());
  sum.write_ns = std::max(sum.write_ns, std::uint64_t{1'000} * shard.write_us());
}

void add_directory(std::vector<DirectoryUse>& all, std::string_view told_path,
                   const wire::SpaceUse& shard) {
  const std::string path = printable(told_path, kNoticeBytesMax);
  auto found = std::ranges::lower_bound(all, path, {}, &DirectoryUse::path);
  if (found == all.end() || found->path != path) found = all.insert(found, {path, {}});
  add_space(found->space, shard);
}

static_assert(kStages == static_cast<std::size_t>(wire::Stage::MAX) + 1 &&
              static_cast<std::uint8_t>(Stage::kChunkBytes) ==
                  static_cast<std::uint8_t>(wire::Stage::ChunkBytes));

StageBucket to_bucket(const wire::StageBucket& bucket) {
  return {.stage = static_cast<Stage>(bucket.stage()),
          .bucket = bucket.bucket(),
          .count = bucket.count()};
}

LogStart to_start(const wire::LogStart& told) {
  LogStart start{Index(told.prev_index()), Term(told.prev_term()), told.prev_checksum()};
  if (told.producers() != nullptr) {
    const auto bytes = std::as_bytes(std::span(told.producers()->data(), told.producers()->size()));
    start.remembered.assign(bytes.begin(), bytes.end());
  }
  return start;
}

/// Adds the entries of a plain batch that `read` asked for. They are written in place: a copy of
/// a temporary Entry waits for the stores of its fields, which took most of this loop's time.
void add_entries(const ReadOptions& read, BatchView batch, ReadOutcome& outcome) {
  const Index first = std::max(batch.first_index(), read.from);
  const Index last = std::min(batch.last_index(), outcome.commit_index);
  if (first > last) return;
  std::vector<Entry>& entries = outcome.entries;
  std::size_t count = last - first + 1;
  if (read.count_max != 0) count = std::min(count, read.count_max - entries.size());
  const Term term = batch.term();
  const bool internal = batch.kind() != BatchKind::kData;
  const std::uint64_t time_ns = batch.header().timestamp_ns();
  BatchView::Iterator data = batch.begin();
  for (Index at = batch.first_index(); at < first; at = at.next()) ++data;
  for (std::size_t i = 0; i < count; ++i, ++data) {
    Entry& entry = entries.emplace_back();
    entry.index = first + i;
    entry.term = term;
    entry.internal = internal;
    if (!internal) entry.data = *data;
    entry.time_ns = time_ns;
  }
  if (internal) {
    for (Entry& entry : std::span(entries).last(count)) entry.sequence = internal_sequence(batch);
  }
  if (writer_sequence(batch, first) == Sequence{}) return;
  for (Entry& entry : std::span(entries).last(count))
    entry.sequence = writer_sequence(batch, entry.index);
}

/// Fills outcome.data_before. Precondition: its entries are from `batches`, which were verified.
void count_entries(Index from, std::span<const std::byte> batches, ReadOutcome& outcome) {
  std::uint64_t count = outcome.counts->found_count;  // before `from`
  auto entry = outcome.entries.begin();
  while (entry != outcome.entries.end()) {
    const BatchView batch = BatchView::trusted(batches);
    batches = batches.subspan(batch.size_bytes());
    const std::uint64_t step = counts_as_data(batch) ? 1 : 0;
    // An atomic batch can begin before `from`.
    const auto before = [&](Index index) { return count + step * (index.value() - from.value()); };
    for (; entry != outcome.entries.end() && entry->index <= batch.last_index(); ++entry) {
      outcome.data_before.push_back(before(entry->index));
    }
    count = before(batch.last_index().next());
    from = batch.last_index().next();
  }
}

}  // namespace

bool Requests::on_frame(Connection& connection, const FrameView& frame) {
  switch (frame.kind) {
    case FrameKind::kClientReadReply:
      return on_read_reply(connection, frame);
    case FrameKind::kClientStatusReply:
      return on_status_reply(connection, frame);
    case FrameKind::kClientTrimReply:
      return on_trim_reply(connection, frame);
    case FrameKind::kClientEndReply:
      return on_log_end_reply(connection, frame);
    case FrameKind::kClientTransferReply:
      return on_transfer_reply(connection, frame);
    case FrameKind::kClientMembersReply:
      return on_members_reply(connection, frame);
    case FrameKind::kClientAccessReply:
      return on_access_reply(connection, frame);
    default:
      if (frame.kind == kClientFollowReply) return on_follow_reply(connection, frame);
      return on_snapshot_reply(connection, frame);
  }
}

/// nullptr: nobody waits for this answer any more.
Request* Requests::find(const Connection& connection, std::uint64_t id, Request::Kind kind) const {
  Request* const request = ids_.find(id, connection.place().number);
  return request && request->kind == kind ? request : nullptr;
}

// --- reads ---------------------------------------------------------------------------------------

bool Requests::on_read_reply(Connection& connection, const FrameView& frame) {
  const Result<const wire::ClientReadReply*> parsed = envelope_as<wire::ClientReadReply>(frame);
  if (!parsed) return false;
  const wire::ClientReadReply& reply = **parsed;
  if (reply.batch_bytes() != frame.batches.size()) return false;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kRead);
  if (!request) return true;
  if (thrown_) {
    // The caller hears nothing more in this turn, and the bytes do not stay: ask for them again.
    ask_again(*request, 0);
    return true;
  }
  // One that lost its disk and the one in its place are both members for a while, often with one
  // address.
  if (request->read.node != kNoNode && request->read.node != connection.peer()) {
    end(*request, Errc::kUnreachable);
    return true;
  }

  ReadOutcome& outcome = read_outcome_;
  outcome.code = static_cast<Errc>(reply.code());
  outcome.commit_index = Index(reply.commit_index());
  outcome.first_index = Index(reply.first_index());
  outcome.older_below = Index(reply.older_below());
  outcome.held_from = Index(reply.held_from());
  outcome.node = connection.peer();
  outcome.connection = std::uint64_t{connection.place().number} << 32 | connection.dials();
  outcome.entries.clear();
  outcome.batches = request->read.whole_batches ? frame.batches : std::span<const std::byte>();
  outcome.start.reset();
  if (reply.start() != nullptr) outcome.start = to_start(*reply.start());
  if (!collect_entries(request->read, frame.batches, outcome)) return false;
  outcome.counts.reset();
  outcome.data_before.clear();
  if (reply.counts() != nullptr) {
    outcome.counts = counts_of(*reply.counts());
    count_entries(request->read.from, frame.batches, outcome);
  }

  const bool untold = outcome.code == Errc::kOk && frame.batches.empty() &&
                      request->read.from <= outcome.commit_index;
  if (untold) {
    // It waited, and something came, but not from its memory: ask for it.
    if (request->read.level == ReadLevel::kLinearizable) {
      request->read.level = ReadLevel::kCommitted;
      request->read_end = outcome.commit_index;
    }
    ask_again(*request, request->asked++ == 0 ? 0 : kPauseNs);
    return true;
  }
  const bool tells_commit = outcome.code == Errc::kOk || outcome.code == Errc::kTrimmed;
  if (tells_commit && outcome.commit_index < request->read_end) {
    // Another node than the one that knew the end, or the same one after a restart.
    request->read.level = ReadLevel::kLinearizable;
    request->read_end = Index{};
    ask_again(*request, kPauseNs);
    return true;
  }
  if (outcome.code == Errc::kOverloaded && request->read.node != kNoNode) {
    request->code = outcome.code;  // the node still waits for the archive
    ask_again(*request, kPauseNs);
    return true;
  }
  if (request->read.node == kNoNode) {
    request->is_redirected = outcome.code == Errc::kNotLeader && reply.leader_id() != 0;
    if (request->is_redirected) {
      ask_leader_again(*request, connection, outcome.code, NodeId(reply.leader_id()));
      return true;
    }
    if (is_worth_asking_again(outcome.code)) {
      request->code = outcome.code;
      ++request->attempt;
      ask_again(*request, kPauseNs);
      return true;
    }
    const bool is_proven =
        request->read.level == ReadLevel::kLinearizable || request->read_end != Index{};
    if (tells_commit && !is_proven && outcome.commit_index < request->group->read_commit) {
      // This node is behind what was shown before: reads never go back (S50). If all nodes are, the
      // log may have lost its end (sluice recover), and a majority can tell.
      request->code = Errc::kTimeout;
      if (++request->attempt >= router_.address_count()) {
        request->read.level = ReadLevel::kLinearizable;
        request->read.wait_ms = 0;  // the caller must judge the answer before it waits for entries
      }
      ask_again(*request, kPauseNs);
      return true;
    }
    if (tells_commit) request->group->read_commit = outcome.commit_index;
    // A follower without news may stay behind for long, for example with a full disk. A removed one
    // never gets any.
    const NodeId leader(reply.leader_id());
    if (outcome.code == Errc::kOk && frame.batches.empty() && leader != connection.peer() &&
        (router_.is_removed(connection) ||
         (leader != kNoNode && router_.reaches_listed(leader, request->read.group)))) {
      router_.on_not_leader(*request->group, connection, leader);
    }
  }
  if (request->of_rest && !rests_.serve(*request->of_rest, outcome)) {
    request->read = *std::exchange(request->of_rest, std::nullopt);
    ask_again(*request, 0);
    return true;
  }
  const std::uint64_t tag = request->tag;
  take_out(*request);
  free_.push_back(request);
  --calls_open_;
  try {
    events_->on_read(tag, outcome);
  } catch (...) {
    thrown_ = std::current_exception();
  }
  return true;
}

/// Cuts the entries that were asked for out of whole batches. False: they are not what they claim.
/// The entries end before a batch that cannot be decompressed. A read that begins there fails.
bool Requests::collect_entries(const ReadOptions& read, std::span<const std::byte> batches,
                               ReadOutcome& outcome) {
  decompressor_.clear();
  Index expected(0);  // of the next batch; 0: this is the first
  while (!batches.empty()) {
    Result<BatchView> batch = BatchView::parse_sealed(batches, batches.size());
    if (!batch || batch->group() != read.group || batch->cluster() != router_.cluster()) {
      return false;
    }
    const bool follows =
        expected == Index(0) ? batch->first_index() <= read.from : batch->first_index() == expected;
    if (!follows) return false;
    expected = batch->last_index().next();
    batches = batches.subspan(batch->size_bytes());
    if (read.whole_batches) continue;

    if (batch->is_atomic()) {
      const bool enough = read.count_max != 0 && outcome.entries.size() >= read.count_max;
      if (batch->last_index() < read.from) continue;
      if (batch->last_index() > outcome.commit_index || enough) break;
      outcome.entries.push_back({.index = batch->first_index(),
                                 .term = batch->term(),
                                 .data = batch->payload(),
                                 .records = batch->entry_count(),
                                 .codec = batch->codec(),
                                 .time_ns = batch->header().timestamp_ns(),
                                 .sequence = writer_sequence(*batch, batch->first_index())});
      continue;
    }
    if (batch->is_compressed()) {
      const Result<BatchView> plain = decompressor_.plain(*batch);
      if (!plain) {
        if (outcome.entries.empty()) outcome.code = plain.error();
        break;
      }
      batch = plain;
    }
    add_entries(read, *batch, outcome);
    rests_.keep(read, *batch, outcome);
  }
  return true;
}

// --- status --------------------------------------------------------------------------------------

bool Requests::on_status_reply(Connection& connection, const FrameView& frame) {
  const Result<const wire::ClientStatusReply*> parsed = envelope_as<wire::ClientStatusReply>(frame);
  if (!parsed) return false;
  const wire::ClientStatusReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kStatusPart);
  if (!request) return true;

  if (reply.code() != 0) {
    end(*request, static_cast<Errc>(reply.code()));
    return true;
  }
  StatusJob& job = *request->job;
  const NodeId node(reply.node_id());  // as in on_read_reply()
  if (job.node != kNoNode && job.node != node) {
    end(*request, Errc::kUnreachable);
    return true;
  }
  job.node = node;
  if (!add_placement(job.status, reply)) return false;
  add_rows(job.status, reply);
  if (GroupId(reply.next_group()) > request->from_group) {
    request->from_group = GroupId(reply.next_group());
    request->deadline_ns = io_.now_ns() + job.timeout_ms * kMillisecond;
    ask_again(*request, 0);
    return true;
  }
  add_settings(job.status, reply);
  if (reply.counters()) add_counters(job.status.counters, *reply.counters());
  if (reply.space()) add_space(job.status.space, *reply.space());
  if (reply.space() && reply.directory())
    add_directory(job.status.directories, reply.directory()->str(), *reply.space());
  if (reply.stages()) {
    for (const wire::StageBucket* bucket : *reply.stages()) {
      job.status.stages.push_back(to_bucket(*bucket));
    }
  }
  if (reply.figures()) {
    for (const wire::FigureValue* one : *reply.figures()) {
      job.status.figures.add(Figure{one->figure()}, one->value(), one->label());
    }
  }
  if (reply.listeners()) job.status.figures.set_listeners(decode_listeners(*reply.listeners()));
  if (reply.program()) job.status.program = reply.program()->str();
  job.status.features = reply.features();
  if (connection.cluster_identity != 0) job.status.cluster_identity = connection.cluster_identity;
  job.status.raised_features |= reply.raised_features();
  job.status.active_features |= reply.active_features();
  if (reply.access()) job.status.access = access_status_of(*reply.access());
  if (reply.apart()) job.status.takes_part = false;
  if (reply.peers()) {
    for (const wire::PeerStatus* peer : *reply.peers()) {
      job.status.peers.push_back({NodeId(peer->node()), peer->connected(),
                                  peer->refusal() ? peer->refusal()->str() : std::string()});
    }
  }
  const bool is_first = !std::exchange(job.answered, true);  // shards answer in any order
  if (is_first) job.status.listed_below = reply.listed_below();
  job.status.listed_below = std::min(job.status.listed_below, reply.listed_below());
  const std::uint64_t revision = reply.members_revision();
  if (is_first) job.status.members_revision = revision;
  job.status.members_revision = std::min(job.status.members_revision, revision);
  take_out(*request);
  free_.push_back(request);
  if (--job.parts_open == 0) end_job(job, Errc::kOk);
  return true;
}

// --- trims ---------------------------------------------------------------------------------------

bool Requests::on_trim_reply(Connection& connection, const FrameView& frame) {
  const Result<const wire::ClientTrimReply*> parsed = envelope_as<wire::ClientTrimReply>(frame);
  if (!parsed) return false;
  const wire::ClientTrimReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kTrim);
  if (!request) return true;

  const auto code = static_cast<Errc>(reply.code());
  if (!is_worth_asking_again(code) || code == Errc::kConflict) {
    end(*request, code);
    ended_.back().first_index = Index(reply.first_index());
    return true;
  }
  ask_leader_again(*request, connection, code, NodeId(reply.leader_id()));
  return true;
}

/// The node that was asked does not lead, or cannot do it now.
void Requests::ask_leader_again(Request& request, Connection& connection, Errc code,
                                NodeId leader) {
  request.code = code == Errc::kNotLeader ? Errc::kUnreachable : code;
  request.may_be_taken |= code == Errc::kLeadershipLost;
  bool named = false;
  if (code == Errc::kNotLeader || code == Errc::kLeadershipLost) {
    named = router_.on_not_leader(*request.group, connection, leader);
  }
  ask_again(request, named && request.asked++ == 0 ? 0 : kPauseNs);
}

bool Requests::on_transfer_reply(Connection& connection, const FrameView& frame) {
  const Result<const wire::ClientTransferReply*> parsed =
      envelope_as<wire::ClientTransferReply>(frame);
  if (!parsed) return false;
  const wire::ClientTransferReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kTransfer);
  if (!request) return true;

  const auto code = static_cast<Errc>(reply.code());
  const NodeId leader(reply.leader_id());
  // Everything else is for the operator to decide: a follower that is far behind may stay so.
  if (code == Errc::kNotLeader) {
    ask_leader_again(*request, connection, code, leader);
    return true;
  }
  end(*request, code);
  ended_.back().leader = leader;
  return true;
}

// --- writers -------------------------------------------------------------------------------------

bool Requests::on_log_end_reply(Connection& connection, const FrameView& frame) {
  const Result<const wire::ClientEndReply*> parsed = envelope_as<wire::ClientEndReply>(frame);
  if (!parsed) return false;
  const wire::ClientEndReply& reply = **parsed;
  if (Request* const heartbeat = find(connection, reply.request_id(), Request::Kind::kAlive)) {
    end(*heartbeat, Errc::kOk);
    return true;
  }
  Request* const request = find(connection, reply.request_id(), Request::Kind::kLogEnd);
  if (!request) return true;

  const auto code = static_cast<Errc>(reply.code());
  if (is_worth_asking_again(code)) {
    ask_leader_again(*request, connection, code, NodeId(reply.leader_id()));
    return true;
  }
  std::optional<GroupConfig> config;
  if (reply.config() != nullptr) {
    const auto record = decode_config({reply.config()->data(), reply.config()->size()});
    if (!record) return false;
    config = config_in(*record);
  }
  // A node that is cut off may have missed a new group. The next question goes to another one.
  if (code == Errc::kUnknownGroup) router_.on_not_leader(*request->group, connection, kNoNode);
  const bool was_repeated = request->may_be_taken;
  end(*request, code);
  LogEndOutcome& outcome = ended_.back().log_end;
  outcome.was_repeated = was_repeated;
  outcome.local_index = Index(reply.local_index());
  if (const wire::TenureState* const state = reply.tenure()) {
    outcome.tenure = {printable(flatbuffers::GetStringView(state->owner()), kNoticeBytesMax),
                      state->token(), state->lease_ms(), state->lease_left_ms()};
    outcome.last_token = state->last_token();
    outcome.opening = Sequence(state->opening());
  }
  outcome.commit_index = Index(reply.commit_index());
  outcome.data_index = Index(reply.data_index());
  outcome.data_term = Term(reply.data_term());
  if (reply.counts() != nullptr) outcome.counts = counts_of(*reply.counts());
  outcome.config = std::move(config);
  outcome.may_have_forgotten = !reply.forgot_nobody();
  if (reply.producer_known()) {
    outcome.producer = {.epoch = ProducerEpoch(reply.producer_epoch()),
                        .fence = reply.producer_fence(),
                        .next = Sequence(reply.next_sequence()),
                        .last_index = Index(reply.producer_index())};
  }
  return true;
}

// --- members -------------------------------------------------------------------------------------

namespace {

/// False: the bytes make no sense.
bool read_catalogue(const flatbuffers::Vector<std::uint8_t>* bytes, MembersOutcome& outcome) {
  if (bytes == nullptr) return false;
  std::vector<std::uint64_t> aligned(bytes->size() / 8 + 1);
  std::memcpy(aligned.data(), bytes->data(), bytes->size());
  const auto* const begin = reinterpret_cast<const std::uint8_t*>(aligned.data());
  flatbuffers::Verifier verifier(begin, bytes->size(), /*max_depth=*/8, /*max_tables=*/256);
  if (!verifier.VerifyBuffer<wire::Catalogue>(nullptr)) return false;
  const auto* const catalogue = flatbuffers::GetRoot<wire::Catalogue>(begin);
  if (catalogue->members() == nullptr) return false;
  outcome.revision = catalogue->revision();
  outcome.fence_revision = catalogue->fence_revision();
  outcome.settings = decode_settings(catalogue->settings());
  outcome.trial = decode_settings(catalogue->trial());
  outcome.trial_end_ns = catalogue->trial_end_ns();
  auto names = decode_names(flatbuffers::GetStringView(catalogue->names()));
  if (!names) return false;
  outcome.names = std::move(*names);
  const DirectoryPlace directory{GroupId(catalogue->directory_group()),
                                 DirectoryState{catalogue->directory_state()}};
  outcome.has_all_names = directory.catalogue_has_names();
  if (directory.group != GroupId(0)) outcome.directory_group = directory.group;
  if (const auto* const list = catalogue->standbys()) {
    auto standbys = decode_standbys({list->data(), list->size()});
    if (!standbys) return false;
    outcome.standbys = std::move(*standbys);
  }
  if (catalogue->offsets_group() != 0) outcome.offsets_group = GroupId(catalogue->offsets_group());
  const auto whole = std::as_bytes(std::span(bytes->data(), bytes->size()));
  outcome.catalogue.assign(whole.begin(), whole.end());
  for (const wire::Member* member : *catalogue->members()) {
    outcome.members.push_back(
        {NodeId(member->node()), member->address() != nullptr ? member->address()->str() : "",
         static_cast<Member::State>(member->state()), flatbuffers::GetString(member->zone())});
    Member& added = outcome.members.back();
    if (added.state == Member::State::kRemoved) continue;
    added.takes_placed =
        member->fill() == 0 ? added.state == Member::State::kVoter : member->fill() == 1;
    added.is_drained = member->fill() == 2;
    added.in_maintenance = member->maintenance();
  }
  return true;
}

}  // namespace

bool Requests::on_members_reply(Connection& connection, const FrameView& frame) {
  const auto parsed = envelope_as<wire::ClientMembersReply>(frame);
  if (!parsed) return false;
  const wire::ClientMembersReply& reply = **parsed;
  MembersOutcome outcome;
  if (!read_catalogue(reply.catalogue(), outcome)) return false;
  if (reply.names() != nullptr) {
    auto names = decode_names(reply.names()->string_view());
    if (!names) return false;
    outcome.names = std::move(*names);
    outcome.has_more_names = reply.has_more();
  }
  Request* const request = find(connection, reply.request_id(), Request::Kind::kMembers);
  if (!request) return true;
  const auto code = static_cast<Errc>(reply.code());
  // The keeper of the names passes that on to its own client, which waits.
  const bool is_final =
      code == Errc::kNoSpace && request->members.change == MembersOptions::Change::kBindName;
  if (is_worth_asking_again(code) && !is_final) {
    request->message = reply.message() != nullptr ? reply.message()->str() : "";
    ask_leader_again(*request, connection, code, NodeId(reply.leader_id()));
    return true;
  }
  // Another node has named newer members. If none tells them now, this answer is the best one.
  if (code == Errc::kOk && request->members.change == MembersOptions::Change::kNone &&
      outcome.revision < router_.members_revision() && request->attempt < router_.address_count()) {
    ++request->attempt;
    ask_again(*request, 0);
    return true;
  }
  outcome.node = NodeId(reply.node());
  outcome.shards = reply.shards();
  outcome.shards_may_differ = true;
  outcome.groups = reply.groups();
  if (code == Errc::kOk && request->members.change == MembersOptions::Change::kAddGroups)
    outcome.first_created = GroupId(reply.first_created());
  if (reply.message() != nullptr) outcome.message = reply.message()->str();
  end(*request, code);
  ended_.back().members = std::move(outcome);
  return true;
}

void Requests::on_append_reply(Connection& connection, const wire::ClientAppendReply& reply) {
  if (epochs_open_ == 0 || reply.results() == nullptr) return;
  for (const wire::AppendResult* result : *reply.results()) {
    if (Request* const copies = find(connection, result->request_id(), Request::Kind::kCopies)) {
      on_copy_result(*copies, connection, *result);
      continue;
    }
    Request* const request = find(connection, result->request_id(), Request::Kind::kEpoch);
    if (!request) continue;
    const AppendOutcome outcome = outcome_of(*result);
    const bool again = outcome.status != Status::kOk && !is_unknown(outcome.code) &&
                       outcome.code != Errc::kConflict && is_worth_asking_again(outcome.code);
    if (again) {
      ask_leader_again(*request, connection, outcome.code, outcome.leader);
    } else {
      end_epoch(*request, outcome);
    }
  }
}

}  // namespace sluice::client
