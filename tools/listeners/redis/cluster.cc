#include "tools/listeners/redis/cluster.h"

#include <fmt/format.h>

#include "engine/io/make_io.h"

namespace sluice::redis {
namespace {

/// An admin mark (SECURITY.md). The sequence spells "redis", and is no group's number as Kafka's.
constexpr ProducerId kMarkProducer{kProducerIdMax};
constexpr Sequence kMarkSequence{0x8000'0072'6564'6973};

}  // namespace

Cluster::Cluster(client::Options options, GroupId group, std::uint32_t timeout_ms,
                 std::function<bool()> is_stopping)
    : group_(group),
      timeout_ms_(timeout_ms),
      has_tls_(!options.credentials.tls_dir.empty()),
      is_stopping_(std::move(is_stopping)) {
  int error = 0;
  auto io = io::make_io({.submission_entries = 64, .completion_entries = 256}, error);
  if (!io) throw Error(io::explain_io_error(error));
  io_ = std::move(*io);
  std::string what;
  auto client = client::Client::make(std::move(options), *io_, *this, what);
  if (!client) throw Error(what);
  client_ = std::move(*client);
}

Cluster::~Cluster() {
  client_.reset();
  io_->cancel(tick_);
  while (tick_.pending()) io_->run_once();
}

template <class Outcome>
Outcome Cluster::await(std::optional<Outcome>& outcome) {
  constexpr std::uint64_t kTickNs = 50'000'000;
  while (!outcome) {
    if (is_stopping_()) throw Error("stopped by a signal");
    if (!tick_.pending()) io_->timer(tick_, io_->now_ns() + kTickNs);
    client_->flush();
    io_->run_once();
  }
  return *std::exchange(outcome, std::nullopt);
}

void Cluster::check(const std::string& what, Errc code) const {
  if (code == Errc::kOk) return;
  const std::string_view why = client_->last_refusal();
  throw Error(
      fmt::format("{} failed ({}){}{}", what, code_name(code), why.empty() ? "" : ": ", why));
}

Cluster::Standing Cluster::look_at_group() {
  client_->log_end(0, {group_, kMarkProducer, /*with_epochs=*/true, timeout_ms_});
  const client::LogEndOutcome end = await(end_);
  check(fmt::format("asking for group {}", group_.value()), end.code);
  if (end.producer && end.producer->fence && end.producer->next == kMarkSequence)
    return {true, end};
  if (!end.producer && end.data_index == Index{}) return {false, end};
  throw ForeignGroup(fmt::format(
      "group {} has other data than that of Redis: name an empty group with --redis-group",
      group_.value()));
}

void Cluster::adopt_group() {
  if (look_at_group().is_marked) return;
  // The node's default retention would only force snapshots.
  client_->set_retention(0, {group_, {Retention::kAll, Retention::kAll}, timeout_ms_});
  check("setting the retention", await(trimmed_).code);
  client_->begin_epoch(
      0, {group_, kMarkProducer, ProducerEpoch(1), kMarkSequence, /*fence=*/true, timeout_ms_});
  const Errc code = await(appended_).code;
  if (code != Errc::kFenced) check("marking the group", code);  // another node may have been first
  if (!look_at_group().is_marked) throw Error("the group has lost its mark");
}

bool Cluster::is_secure() {
  if (!has_tls_) return false;  // an open cluster refuses the question
  client_->access(0, {.timeout_ms = timeout_ms_});
  const client::AccessOutcome outcome = await(access_);
  check("asking for the mode of access", outcome.code);
  return outcome.mode == AccessMode::kSecure;
}

std::string Cluster::address_of(NodeId member) {
  client_->members(0, {.timeout_ms = timeout_ms_});
  const client::MembersOutcome outcome = await(members_);
  check("asking for the members", outcome.code);
  for (const client::Member& each : outcome.members) {
    if (each.node == member) return each.address;
  }
  throw Error(fmt::format("node {} is no member", member.value()));
}

void Cluster::on_read(std::uint64_t, const client::ReadOutcome& outcome) {
  for (const client::Entry& entry : outcome.entries) visit_(entry);
  read_ = outcome;
  read_->entries.clear();
}

client::ReadOutcome Cluster::read(Index from,
                                  const std::function<void(const client::Entry&)>& visit) {
  visit_ = visit;
  client_->read(0, {.group = group_,
                    .from = from,
                    .timeout_ms = timeout_ms_,
                    .level = client::ReadLevel::kLinearizable});
  return await(read_);
}

client::SnapshotPiece Cluster::read_snapshot_start(NodeId node) {
  client_->read_snapshot(0, {.group = group_, .node = node, .timeout_ms = timeout_ms_});
  return await(piece_);
}

void Cluster::begin_epoch(client::EpochOptions options) {
  options.group = group_;
  options.timeout_ms = timeout_ms_;
  client_->begin_epoch(0, options);
  check("appending", await(appended_).code);
}

client::AppendOutcome Cluster::append(client::AppendOptions options, std::string_view entry) {
  options.group = group_;
  options.timeout_ms = timeout_ms_;
  client_->append(0, options, std::as_bytes(std::span(entry)));
  return await(appended_);
}

}  // namespace sluice::redis
