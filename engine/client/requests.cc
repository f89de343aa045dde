#include "engine/client/requests.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "engine/client/append_rules.h"
#include "engine/client/constants.h"
#include "wire/batch.h"
#include "wire/check.h"
#include "wire/config_record.h"
#include "wire/control.h"
#include "wire/feature_set.h"
#include "wire/read_many.h"
#include "wire/recovery_step.h"
#include "wire/settings_format.h"

namespace sluice::client {
namespace {

/// A node that does not hear from a majority for so long: another one may.
constexpr std::uint64_t kConfirmMsMax = 500;
/// The answers to the reads of one frame. Later requests of the connection wait behind them.
constexpr std::uint32_t kManyReadsBytes = 8u << 20;

/// A request of each kind can be invalid in one way, or its outcome has a message.
const char* rule_of(Request::Kind kind) {
  if (kind == Request::Kind::kEpoch) return kEpochRule;
  if (kind == Request::Kind::kTrim) {
    return "a trim cannot pass the committed entries, nor the newest snapshot of a state machine "
           "(its replicas take one now: try again); and group 0 cannot be deleted";
  }
  if (kind == Request::Kind::kLogEnd)
    return "an owner has 1 to 255 printable bytes, and a lease lasts from 100 ms to one hour";
  if (kind == Request::Kind::kTransfer) return "the next leader must be a voting member";
  if (kind == Request::Kind::kStatusPart) return "Options::nodes has no address at this position";
  return "the node refused the request: see the message of its outcome";
}

/// An operator needs these to find a node below the floor, and to upgrade it.
bool is_for_any_node(const Request& request) {
  if (request.kind != Request::Kind::kMembers) return request.kind == Request::Kind::kStatusPart;
  const MembersOptions& members = request.members;
  return members.change == MembersOptions::Change::kUpgrade ||
         (members.change == MembersOptions::Change::kNone && members.name.empty());
}

/// A node of 0.5.0 would misread these, or leave out their fence.
bool needs_group_config(const Request& request) {
  return request.members.change == MembersOptions::Change::kSetOwner ||
         request.members.change == MembersOptions::Change::kSetStandby || request.tenure ||
         request.is_local || request.writer != Sequence{} || request.epoch.writer != Sequence{};
}

/// A change that one node may have made is not refused, whatever other nodes said afterwards.
Errc code_at_deadline(const Request& request) {
  if (request.awaits_floor && !request.may_be_taken) return Errc::kVersionInactive;
  using Kind = Request::Kind;
  const bool changes = request.kind == Kind::kTrim || request.kind == Kind::kMembers ||
                       request.kind == Kind::kAccess || request.tenure;
  return changes && request.may_be_taken && !is_unknown(request.code) ? Errc::kTimeout
                                                                      : request.code;
}

/// Whoever asks for a first piece can go on with the next node, so one failed dial ends the
/// request. The later pieces are only on this node, and wait for it.
Route route_snapshot(Router& router, const Request& request) {
  const Route way = router.to_node(request.snapshot.node, request.group->group);
  if (way.kind != Route::Kind::kWait || way.connection == nullptr) return way;
  const Connection& target = *way.connection;
  const std::size_t address = target.place().address;
  const std::uint64_t began_ns = request.deadline_ns - request.snapshot.timeout_ms * kMillisecond;
  // A connection that breaks under the request gets another dial.
  const bool dial_failed = !target.coming() && target.dialled_ns() > request.sent_ns &&
                           router.failed_since(address, std::max(began_ns, target.dialled_ns()));
  if (!dial_failed || request.snapshot.index != Index{}) return way;
  return {Route::Kind::kNever, nullptr, router.failed_code(address)};
}

}  // namespace

Requests::Requests(ClientIo& io, Router& router, Events* const& events,
                   std::vector<Connection*>& to_pump)
    : io_(io), router_(router), events_(events), to_pump_(to_pump) {}

// --- beginning -----------------------------------------------------------------------------------

Request& Requests::begin(Request::Kind kind, std::uint64_t tag, std::uint32_t timeout_ms) {
  if (free_.empty()) {
    all_.push_back(std::make_unique<Request>());
    free_.push_back(all_.back().get());
  }
  Request& request = *free_.back();
  free_.pop_back();
  request = Request{};
  request.kind = kind;
  request.tag = tag;
  request.deadline_ns = io_.now_ns() + timeout_ms * kMillisecond;
  waiting_.push_back(request);
  return request;
}

void Requests::read(std::uint64_t tag, const ReadOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kRead, tag, options.timeout_ms);
  if (rests_.has(options)) request.of_rest = options;
  request.read = request.of_rest ? BatchRests::without_entries(options) : options;
  request.group = &router_.group(options.group);
  dispatch(request);
}

void Requests::trim(std::uint64_t tag, GroupId group, Index first, std::uint32_t timeout_ms) {
  Request& request = begin_trim(tag, group, first, timeout_ms);
  // On the wire this index deletes the group. Whoever trims wants to keep it.
  if (first == kWholeLog) return end(request, Errc::kInvalidRequest);
  dispatch(request);
}

void Requests::delete_group(std::uint64_t tag, GroupId group, std::uint32_t timeout_ms) {
  Request& request = begin_trim(tag, group, kWholeLog, timeout_ms);
  dispatch(request);
}

Request& Requests::begin_trim(std::uint64_t tag, GroupId group, Index first,
                              std::uint32_t timeout_ms) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kTrim, tag, timeout_ms);
  request.first = first;
  request.retention.reset();
  request.group = &router_.group(group);
  return request;
}

void Requests::set_retention(std::uint64_t tag, const RetentionOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kTrim, tag, options.timeout_ms);
  // The wire page asks for an index that no log can be trimmed to.
  request.first = Index(~std::uint64_t{0} - 1);
  request.retention = options.retention;
  request.is_local = options.is_local;
  request.group = &router_.group(options.group);
  dispatch(request);
}

void Requests::log_end(std::uint64_t tag, const LogEndOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kLogEnd, tag, options.timeout_ms);
  request.log_end = options;
  request.group = &router_.group(options.group);
  dispatch(request);
}

void Requests::begin_epoch(std::uint64_t tag, const EpochOptions& options) {
  ++calls_open_;
  ++epochs_open_;
  Request& request = begin(Request::Kind::kEpoch, tag, options.timeout_ms);
  request.epoch = options;
  request.group = &router_.group(options.group);
  if (!is_in_epoch(options.producer, options.epoch, options.first)) {
    return end(request, Errc::kInvalidRequest);
  }
  dispatch(request);
}

void Requests::transfer(std::uint64_t tag, const TransferOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kTransfer, tag, options.timeout_ms);
  request.transfer = options;
  request.group = &router_.group(options.group);
  dispatch(request);
}

void Requests::members(std::uint64_t tag, const MembersOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kMembers, tag, options.timeout_ms);
  request.members = options;
  if (options.change == MembersOptions::Change::kSetStandby) {
    if (const char* const problem = standby_problem(options.standby)) {
      request.message = problem;
      return end(request, Errc::kInvalidRequest);
    }
  }
  if (options.change == MembersOptions::Change::kAddGroups && options.token == 0)
    request.members.token = io_.random() | 1;
  const bool places = options.change == MembersOptions::Change::kPlace ||
                      options.change == MembersOptions::Change::kSetOwner ||
                      options.change == MembersOptions::Change::kBindName ||
                      options.change == MembersOptions::Change::kSetFsync ||
                      is_step_of_one_node(options.change);
  if (!places && options.replicas == MembersOptions::kEverywhere) request.members.replicas = 0;
  request.group = &router_.group(places ? options.group : GroupId(0));
  dispatch(request);
}

void Requests::status(std::uint64_t tag, NodeId node, std::size_t address, std::uint32_t timeout_ms,
                      StatusJob::Topic topic, const GroupSelection& selection) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kStatusPart, tag, timeout_ms);
  jobs_.push_back(std::make_unique<StatusJob>());
  StatusJob& job = *jobs_.back();
  job.tag = tag;
  job.began_ns = io_.now_ns();
  job.node = node;
  job.address = address;
  job.parts_open = 1;
  job.topic = topic;
  job.selection = selection;
  job.timeout_ms = timeout_ms;
  request.job = &job;
  dispatch(request);
}

// --- finding a way -------------------------------------------------------------------------------

/// Moves a waiting request on if there is a way for it now.
void Requests::dispatch(Request& request) {
  if (closed_) return end(request, Errc::kShuttingDown);
  if (io_.now_ns() < request.retry_at_ns) return;
  const Route way = route(request);
  if (way.kind == Route::Kind::kNever) return end(request, way.code);
  if (way.kind == Route::Kind::kWait) return;
  request.awaits_floor =
      !is_for_any_node(request) && !router_.admits(*way.connection, request.group);
  if (request.awaits_floor) {
    ++request.attempt;
    request.retry_at_ns = io_.now_ns() + kPauseNs;
    return;
  }
  if (needs_group_config(request) && !has_all(way.connection->features, kGroupConfig))
    return end(request, Errc::kVersionInactive);
  request.connection = way.connection;
  waiting_.remove(request);
  ready_.push_back(request);
  if (!way.connection->pump_wanted) to_pump_.push_back(way.connection);
  way.connection->pump_wanted = true;
  if (request.kind == Request::Kind::kStatusPart) split_status(request);
}

Route Requests::route(Request& request) {
  switch (request.kind) {
    case Request::Kind::kRead:
      if (request.is_redirected) return router_.to_leader(*request.group);
      if (request.read.node == kNoNode) return router_.to_any(*request.group, request.attempt);
      return router_.to_node(request.read.node, request.group->group);
    case Request::Kind::kTrim:
    case Request::Kind::kLogEnd:
    case Request::Kind::kCopies:
    case Request::Kind::kEpoch:
    case Request::Kind::kTransfer:
    case Request::Kind::kAccess:
      return router_.to_leader(*request.group);
    case Request::Kind::kMembers:
      if (request.members.change == MembersOptions::Change::kNone && request.members.name.empty())
        return router_.to_any(*request.group, request.attempt);
      if (!is_step_of_one_node(request.members.change)) return router_.to_leader(*request.group);
      return router_.to_node(request.members.node, request.group->group);
    case Request::Kind::kAlive:
      return router_.to_node(request.node, GroupId(0));
    case Request::Kind::kStatusPart:
      return route_status(request);
    case Request::Kind::kSnapshot:
      return route_snapshot(router_, request);
    case Request::Kind::kFollow:
      return route_follow(request);
  }
  return {};
}

/// Status says at once that a node cannot be reached, rather than wait for it to come back.
Route Requests::route_status(Request& request) {
  StatusJob& job = *request.job;
  if (job.address == kAnyAddress) {
    const Route node = router_.to_node(job.node, GroupId(0));
    if (node.kind == Route::Kind::kNever) return node;
    const std::size_t address = router_.address_of(job.node);
    if (address < router_.address_count()) {
      job.address = address;
    } else {
      bool timed_out = false;
      for (std::size_t i = 0; i < router_.address_count(); ++i) {
        if (router_.node_at(i) != kNoNode) continue;
        if (!router_.failed_since(i, job.began_ns)) return {};
        timed_out |= router_.dial_timed_out(i);
      }
      job.dial_timed_out = timed_out;
      return {Route::Kind::kNever, nullptr, Errc::kUnreachable};
    }
  }
  if (job.address >= router_.address_count()) {
    return {Route::Kind::kNever, nullptr, Errc::kInvalidRequest};
  }
  const Route way = router_.to_shard(job.address, request.shard);
  if (way.kind == Route::Kind::kWait && router_.failed_since(job.address, job.began_ns)) {
    job.dial_timed_out = router_.dial_timed_out(job.address);
    return {Route::Kind::kNever, nullptr, router_.failed_code(job.address)};
  }
  return way;
}

/// Asks the other shards as well, once the first question says how many there are.
void Requests::split_status(const Request& first) {
  StatusJob& job = *first.job;
  if (job.split) return;
  job.split = true;
  const std::uint32_t shards = router_.shards_of(job.address);
  const std::uint64_t deadline_ns = first.deadline_ns;
  const std::size_t ended = ended_.size();
  job.parts_open = shards;
  for (std::uint32_t shard = 1; shard < shards; ++shard) {
    Request& part = begin(Request::Kind::kStatusPart, job.tag, 0);
    part.deadline_ns = deadline_ns;
    part.job = &job;
    part.shard = ShardId(shard);
    dispatch(part);
    if (ended_.size() > ended) return;  // the whole job, and `job` with it
  }
}

void Requests::encode_status(const Request& request,
                             flatbuffers::FlatBufferBuilder& envelope) const {
  constexpr std::size_t kNamedMax = 131'072;  // more than a page, so the answer says where to go on
  const StatusJob& job = *request.job;
  const GroupSelection& wanted = job.selection;
  const std::uint32_t shards = std::max(router_.shards_of(job.address), 1u);
  std::vector<std::uint32_t> named;
  for (auto id = std::ranges::lower_bound(wanted.groups, request.from_group);
       id != wanted.groups.end() && named.size() < kNamedMax; ++id) {
    if (id->value() % shards == request.shard.value()) named.push_back(id->value());
  }
  static_assert(std::to_underlying(GroupSelection::Kind::kBrief) ==
                std::to_underlying(wire::GroupSelection::Brief));
  // A brief status has further pages only if it lists all groups.
  const bool goes_on = wanted.kind == GroupSelection::Kind::kBrief &&
                       job.topic == StatusJob::Topic::kGroups && request.from_group != GroupId(0);
  const auto list = named.empty() ? 0 : envelope.CreateVector(named);
  envelope.Finish(wire::CreateClientStatus(
      envelope, request.id, job.topic == StatusJob::Topic::kFigures,
      job.topic == StatusJob::Topic::kPlacement, std::max(request.from_group, wanted.from).value(),
      goes_on ? wire::GroupSelection::All : static_cast<wire::GroupSelection>(wanted.kind),
      wanted.below.value(), list, wanted.all_up_to));
}

void Requests::retry_waiting() {
  due_.clear();
  for (Request* r = waiting_.front(); r; r = List::after(*r)) due_.push_back(r);
  for (Request* request : due_) {
    if (waiting_.contains(*request)) dispatch(*request);  // else it ended with another of its job
  }
}

// --- sending -------------------------------------------------------------------------------------

void Requests::fill(Connection& connection, SendBuffer& out) {
  // The program that brought this feature takes ClientReadMany, also before the activation.
  const std::size_t reads_max = has_all(connection.features, kGroupConfig) ? kManyReadsMax : 1;
  for (Request* request = ready_.front(); request;) {
    Request* const next = List::after(*request);
    if (request->connection == &connection) {
      request->id = ids_.add(*request, connection.place().number);
      request->sent_ns = io_.now_ns();
      request->waits_ns = 0;
      ready_.remove(*request);
      inflight_.push_back(*request);
      // A change must not overtake a read, which may begin a hold.
      if (request->kind != Request::Kind::kRead && request->kind != Request::Kind::kLogEnd)
        encode_reads(out);
      encode(*request, out);
      if (reads_.size() == reads_max) encode_reads(out);
      if (request->waits_ns == 0) connection.expect();
      if (request->waits_ns != 0) ++connection.waiting_reads;
    }
    request = next;
  }
  encode_reads(out);
}

void Requests::encode(Request& request, SendBuffer& out) {
  auto& envelope = out.envelope();
  switch (request.kind) {
    case Request::Kind::kRead:
      return gather_read(request);
    case Request::Kind::kTrim: {
      const Retention rule = request.retention.value_or(Retention{});
      const wire::Retention encoded(rule.bytes, rule.age_ns);
      envelope.Finish(wire::CreateClientTrim(
          envelope, request.id, request.group->group.value(), request.first.value(),
          request.retention && !request.is_local ? &encoded : nullptr,
          static_cast<wire::Sender>(request.group->sender), request.writer.value(),
          request.is_local ? &encoded : nullptr));
      out.add_frame(FrameKind::kClientTrim);
      return;
    }
    case Request::Kind::kAlive:
      return encode_tenure(request, out);
    case Request::Kind::kLogEnd:
      if (request.tenure) return encode_tenure(request, out);
      envelope.Finish(wire::CreateClientEnd(
          envelope, request.id, request.group->group.value(), request.log_end.producer.value(),
          request.log_end.with_epochs, request.log_end.find_count,
          request.log_end.find_index.value(), request.log_end.with_config));
      out.add_frame(FrameKind::kClientEnd);
      return;
    case Request::Kind::kEpoch:
      return encode_epoch(request, out);
    case Request::Kind::kCopies:
      return encode_copies(request, out);
    case Request::Kind::kSnapshot:
      return encode_snapshot(request, out);
    case Request::Kind::kFollow:
      return encode_follow(request, out);
    case Request::Kind::kTransfer:
      envelope.Finish(wire::CreateClientTransfer(envelope, request.id, request.group->group.value(),
                                                 request.transfer.from.value(),
                                                 request.transfer.to.value()));
      out.add_frame(FrameKind::kClientTransfer);
      return;
    case Request::Kind::kMembers: {
      // A node of 0.5.0 answers a question for any name with all of them.
      static const MembersOptions kAnyName{.name = "any"};
      const bool is_old_list = request.members.change == MembersOptions::Change::kListNames &&
                               !has_all(request.connection->features, kGroupConfig);
      const MembersOptions& members = is_old_list ? kAnyName : request.members;
      const auto after = members.after.empty() ? 0 : envelope.CreateString(members.after);
      const auto address = envelope.CreateString(members.address);
      const auto zone = members.zone.empty() ? 0 : envelope.CreateString(members.zone);
      const auto name = members.name.empty() ? 0 : envelope.CreateString(members.name);
      std::vector<std::uint32_t> numbers;
      for (const NodeId node : members.nodes) numbers.push_back(node.value());
      const auto nodes = numbers.empty() ? 0 : envelope.CreateVector(numbers);
      const auto settings = encode_settings(envelope, members.settings);
      std::vector<std::uint8_t> removed;
      for (const ClusterSetting one : members.unset) removed.push_back(std::to_underlying(one));
      const auto unset = removed.empty() ? 0 : envelope.CreateVector(removed);
      ConfigRecord record{.owner = members.owner};
      if (members.change == MembersOptions::Change::kBindName)
        record.naming = Naming{members.name, members.name_version};
      const auto config = members.change == MembersOptions::Change::kSetOwner || record.naming
                              ? envelope.CreateVector(encode_config(record))
                              : 0;
      const auto standby = members.change == MembersOptions::Change::kSetStandby
                               ? envelope.CreateVector(encode_standbys({&members.standby, 1}))
                               : 0;
      envelope.Finish(wire::CreateClientMembers(
          envelope, request.id, static_cast<wire::MemberChange>(members.change),
          members.node.value(), members.by.value(), address, members.token, members.groups,
          kFeatures, zone, nodes, members.replicas, members.group.value(), members.pinned, settings,
          unset, members.trial_ms, members.always, name, members.maintenance, config,
          members.voters, members.only_first, standby, after));
      out.add_frame(FrameKind::kClientMembers);
      return;
    }
    case Request::Kind::kAccess:
      return encode_access(request, out);
    case Request::Kind::kStatusPart:
      encode_status(request, envelope);
      out.add_frame(FrameKind::kClientStatus);
      return;
  }
}

void Requests::gather_read(Request& request) {
  const ReadOptions& read = request.read;
  // A node that waits must answer within the time-out.
  const std::uint64_t rest_ms =
      (request.deadline_ns - std::min(request.deadline_ns, io_.now_ns())) / kMillisecond;
  const std::uint64_t most_ms = rest_ms - rest_ms / 4;
  const std::uint64_t wait_ms = std::min<std::uint64_t>(read.wait_ms, most_ms);
  const bool linearizable = read.level == ReadLevel::kLinearizable;
  std::uint64_t confirm_ms = 0;
  if (linearizable) {
    confirm_ms = read.node == kNoNode ? std::min(kConfirmMsMax, most_ms) : most_ms;
    confirm_ms = std::max<std::uint64_t>(confirm_ms, 1);
  }
  request.waits_ns = std::max(wait_ms, confirm_ms) * kMillisecond;
  reads_.push_back(
      {&request, static_cast<std::uint32_t>(wait_ms), static_cast<std::uint32_t>(confirm_ms)});
}

void Requests::encode_reads(SendBuffer& out) {
  if (reads_.empty()) return;
  auto& envelope = out.envelope();
  read_tables_.clear();
  bool is_of_backup = true;  // it has a budget of its own, and no appends that would wait
  for (const auto& [request, wait_ms, confirm_ms] : reads_) {
    const ReadOptions& read = request->read;
    is_of_backup &= read.hold.token != 0;
    read_tables_.push_back(wire::CreateClientRead(
        envelope, request->id, read.group.value(), read.from.value(), read.count_max,
        read.bytes_max, wait_ms,
        read.level == ReadLevel::kLinearizable ? wire::ReadLevel::Linearizable
                                               : wire::ReadLevel::Committed,
        confirm_ms, read.whole_batches, read.since_ns, read.with_counts, read.hold.token,
        read.hold.from.value(), read.hold.lease_ms));
  }
  reads_.clear();
  if (read_tables_.size() == 1) {
    envelope.Finish(read_tables_.front());
    return out.add_frame(FrameKind::kClientRead);
  }
  const auto tables = envelope.CreateVector(read_tables_);
  envelope.Finish(wire::CreateClientReadMany(envelope, tables, is_of_backup ? 0 : kManyReadsBytes));
  out.add_frame(kClientReadMany);
}

void Requests::encode_epoch(const Request& request, SendBuffer& out) {
  alignas(8) std::array<std::byte, kBatchHeaderBytes + 8> bytes{};
  BatchBuilder builder(bytes, {.cluster = router_.cluster(),
                               .group = request.epoch.group,
                               .kind = BatchKind::kEpoch,
                               .producer = request.epoch.producer,
                               .first_sequence = request.epoch.first,
                               .epoch = request.epoch.epoch,
                               .fence = request.epoch.fence});
  SLUICE_CHECK(builder.append({}));
  const std::span<const std::byte> batch = builder.finish().bytes();
  const wire::AppendItem item(request.id, request.epoch.group.value(),
                              static_cast<std::uint32_t>(batch.size()));
  auto& envelope = out.envelope();
  const auto items = envelope.CreateVectorOfStructs(&item, 1);
  const std::uint32_t position = 0;
  const auto of_owner =
      request.group->sender == Sender::kOwner ? envelope.CreateVector(&position, 1) : 0;
  const wire::AppendCondition fence(request.epoch.writer.value(), 0, position,
                                    wire::Condition::WriterIs, 0, 0);
  const auto conditions =
      request.epoch.writer != Sequence{} ? envelope.CreateVectorOfStructs(&fence, 1) : 0;
  envelope.Finish(wire::CreateClientAppend(envelope, items, conditions, of_owner));
  out.add_frame(FrameKind::kClientAppend, batch.size());
  out.add_copy(batch);
}

// --- ending --------------------------------------------------------------------------------------

/// Takes a request out of whatever list it is in.
void Requests::take_out(Request& request) {
  if (inflight_.contains(request)) {
    ids_.remove(request.id);
    inflight_.remove(request);
    if (request.waits_ns == 0) request.connection->expect_no_more();
    if (request.waits_ns != 0) --request.connection->waiting_reads;
  } else if (ready_.contains(request)) {
    ready_.remove(request);
  } else {
    waiting_.remove(request);
  }
  request.connection = nullptr;
}

void Requests::ask_again(Request& request, std::uint64_t pause_ns) {
  take_out(request);
  request.retry_at_ns = io_.now_ns() + pause_ns;
  waiting_.push_back(request);
  dispatch(request);
}

void Requests::end(Request& request, Errc code) {
  if (request.kind == Request::Kind::kStatusPart) return end_job(*request.job, code);
  if (request.kind == Request::Kind::kCopies) {
    return end_epoch(request, {.status = Status::kUnknown, .code = code});
  }
  if (request.kind == Request::Kind::kEpoch) {
    // Without an answer to what was sent nobody knows.
    const bool sent = inflight_.contains(request);
    const Errc why = sent && code == Errc::kShuttingDown ? Errc::kConnectionLost : code;
    return end_epoch(request, {.status = sent ? Status::kUnknown : Status::kRefused, .code = why});
  }
  unanswered_heartbeats_.erase(request.node);
  ended_.push_back({.kind = request.kind, .tag = request.tag, .code = code});
  ended_.back().members.message = std::move(request.message);
  take_out(request);
  free_.push_back(&request);
}

void Requests::end_epoch(Request& request, AppendOutcome outcome) {
  ended_.push_back(
      {.kind = request.kind, .tag = request.tag, .code = outcome.code, .epoch = outcome});
  take_out(request);
  free_.push_back(&request);
  --epochs_open_;
}

/// Ends a status call: takes out those of its questions that have no answer.
void Requests::end_job(StatusJob& job, Errc code) {
  for (List* list : {&waiting_, &ready_, &inflight_}) {
    for (Request* request = list->front(); request;) {
      Request* const next = List::after(*request);
      if (request->job == &job) {
        take_out(*request);
        free_.push_back(request);
      }
      request = next;
    }
  }
  const auto at = std::ranges::find(jobs_, &job, &std::unique_ptr<StatusJob>::get);
  SLUICE_CHECK(at != jobs_.end());
  ended_.push_back(
      {.kind = Request::Kind::kStatusPart, .tag = job.tag, .code = code, .job = std::move(*at)});
  jobs_.erase(at);
}

void Requests::on_lost(Connection& connection) {
  for (List* list : {&ready_, &inflight_}) {
    for (Request* request = list->front(); request;) {
      Request* const next = List::after(*request);
      if (request->connection == &connection) {
        if (request->kind == Request::Kind::kFollow ||
            (request->kind == Request::Kind::kEpoch && list == &inflight_)) {
          end(*request, Errc::kConnectionLost);
        } else {
          request->may_be_taken |= list == &inflight_;
          take_out(*request);
          waiting_.push_back(*request);
        }
      }
      request = next;
    }
  }
}

void Requests::expire(std::uint64_t now_ns, std::vector<Connection*>& suspects) {
  due_.clear();
  for (List* list : {&waiting_, &ready_, &inflight_}) {
    for (Request* request = list->front(); request; request = List::after(*request)) {
      if (now_ns >= request->deadline_ns) due_.push_back(request);
    }
  }
  for (Request* request : due_) {
    if (request->link.list == nullptr) continue;  // it ended with another of its job
    Connection* const connection = inflight_.contains(*request) ? request->connection : nullptr;
    const std::uint64_t since_ns =
        connection ? std::max(request->sent_ns, connection->quiet_since_ns()) : now_ns;
    if (now_ns >= since_ns + kSilenceMinNs &&
        std::ranges::find(suspects, connection) == suspects.end()) {
      suspects.push_back(connection);
    }
    // The deadline can come between a repeated question and its answer.
    const bool says_more = request->code == Errc::kDamaged && request->kind == Request::Kind::kRead;
    end(*request, connection && !says_more ? Errc::kTimeout : code_at_deadline(*request));
  }
  leave_silent(now_ns);
}

/// Asks another node what a node that stands still was asked, unless the caller named it.
void Requests::leave_silent(std::uint64_t now_ns) {
  due_.clear();
  for (List* list : {&ready_, &inflight_}) {
    for (Request* request = list->front(); request; request = List::after(*request)) {
      if (is_in_vain(*request, now_ns)) due_.push_back(request);
    }
  }
  for (Request* request : due_) {
    request->connection->suspect();
    const bool sent = inflight_.contains(*request);
    // The node may have begun it: whoever asks another one takes the next number.
    if (sent && request->kind == Request::Kind::kEpoch) {
      end(*request, Errc::kConnectionLost);
      continue;
    }
    request->code = sent ? Errc::kTimeout : Errc::kUnreachable;
    request->may_be_taken |= sent;
    ++request->attempt;
    ask_again(*request, 0);
  }
}

bool Requests::is_in_vain(const Request& request, std::uint64_t now_ns) const {
  if (request.kind == Request::Kind::kStatusPart) return false;
  if (request.kind == Request::Kind::kSnapshot || request.kind == Request::Kind::kFollow)
    return false;
  if (request.kind == Request::Kind::kRead && request.read.node != kNoNode) return false;
  const Connection& connection = *request.connection;
  if (request.link.list != &inflight_ || request.waits_ns == 0) return connection.silent(now_ns);
  const std::uint64_t since_ns = std::max(request.sent_ns, connection.quiet_since_ns());
  return now_ns >= since_ns + request.waits_ns + kSilenceMinNs;
}

void Requests::close() {
  closed_ = true;
  for (List* list : {&waiting_, &ready_, &inflight_}) {
    while (Request* request = list->front()) end(*request, Errc::kShuttingDown);
  }
}

void Requests::deliver() {
  if (thrown_) std::rethrow_exception(std::exchange(thrown_, nullptr));
  if (ended_.empty()) return;
  // Requests that the caller's handlers begin can end here too. They are reported in the next
  // round.
  handed_out_.swap(ended_);
  std::size_t next = 0;
  try {
    while (next < handed_out_.size()) hand_out(handed_out_[next++]);
  } catch (...) {
    handed_out_.erase(handed_out_.begin(), handed_out_.begin() + static_cast<std::ptrdiff_t>(next));
    std::ranges::move(ended_, std::back_inserter(handed_out_));
    ended_.swap(handed_out_);
    handed_out_.clear();
    throw;
  }
  handed_out_.clear();
}

void Requests::hand_out(const Ended& call) {
  --calls_open_;
  if (call.code == Errc::kInvalidRequest) router_.note_invalid(rule_of(call.kind));
  switch (call.kind) {
    case Request::Kind::kRead: {
      ReadOutcome outcome;
      outcome.code = call.code;
      return events_->on_read(call.tag, outcome);
    }
    case Request::Kind::kAlive:
      return;
    case Request::Kind::kTrim:
      return events_->on_trim(call.tag, {.code = call.code, .first_index = call.first_index});
    case Request::Kind::kLogEnd: {
      LogEndOutcome outcome = call.log_end;
      outcome.code = call.code;
      events_->on_log_end(call.tag, outcome);
      return;
    }
    case Request::Kind::kEpoch:
    case Request::Kind::kCopies:
      events_->on_append(call.tag, call.epoch);
      return;
    case Request::Kind::kTransfer:
      return events_->on_transfer(call.tag, {.code = call.code, .leader = call.leader});
    case Request::Kind::kMembers: {
      MembersOutcome outcome = call.members;
      outcome.code = call.code;
      return events_->on_members(call.tag, outcome);
    }
    case Request::Kind::kSnapshot: {
      SnapshotPiece piece = call.snapshot;
      piece.code = call.code;
      return events_->on_snapshot(call.tag, piece);
    }
    case Request::Kind::kFollow:
      return deliver_follow(call);
    case Request::Kind::kAccess: {
      AccessOutcome outcome = call.access;
      outcome.code = call.code;
      outcome.message = call.members.message;
      return events_->on_access(call.tag, outcome);
    }
    case Request::Kind::kStatusPart:
      return deliver_status(*call.job, call.code);
  }
}

void Requests::deliver_status(StatusJob& job, Errc code) {
  NodeStatus& status = job.status;
  if (code != Errc::kOk) status = NodeStatus{};
  status.code = code;
  status.reachable = code == Errc::kOk;
  status.dial_timed_out = job.dial_timed_out;
  status.node = job.node;
  if (job.address < router_.address_count()) {
    status.address = router_.text_of(job.address);
    if (status.node == kNoNode) status.node = router_.node_at(job.address);
  }
  if (status.is_selected) status.listed_below = 0;
  std::ranges::sort(status.groups, {}, &GroupState::group);
  std::ranges::sort(status.reports, {}, &GroupReport::group);
  std::ranges::sort(status.copies, {}, &CopyState::group);
  events_->on_status(job.tag, status);
}

}  // namespace sluice::client
