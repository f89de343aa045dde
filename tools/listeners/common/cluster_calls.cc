#include "tools/listeners/common/cluster_calls.h"

#include <algorithm>
#include <utility>

#include "engine/io/make_io.h"

namespace sluice::listeners {
namespace {

constexpr std::uint64_t kStopCheckNs = 20'000'000;

}  // namespace

std::string explain_failure(const std::string& what, Errc code) {
  const std::string head = what + " failed (" + std::string(code_name(code)) + ")";
  switch (code) {
    case Errc::kForbidden:
      return head + ": the user lacks the right";
    case Errc::kVersionInactive:
    case Errc::kBadVersion:
      return head + ": upgrade all nodes, and run 'sluice upgrade'";
    case Errc::kTooLarge:
      return head + ": raise --batch-bytes-max";
    case Errc::kNoSpace:
      return head + ": a disk is full";
    case Errc::kUnreachable:
    case Errc::kTimeout:
      return head + ": check that a majority of the nodes runs";
    default:
      return head;
  }
}

ClusterCalls::ClusterCalls(client::Options cluster, Options options)
    : options_(std::move(options)) {
  int error = 0;
  auto io = io::make_io({.submission_entries = 64, .completion_entries = 256}, error);
  if (!io) raise(std::nullopt, io::explain_io_error(error));
  io_ = std::move(*io);
  std::string what;
  auto made = client::Client::make(std::move(cluster), *io_, *this, what);
  if (!made) raise(std::nullopt, what);
  client_ = std::move(*made);
}

ClusterCalls::~ClusterCalls() {
  client_.reset();
  io_->cancel(tick_);
  while (tick_.pending()) io_->run_once();
}

void ClusterCalls::raise(std::optional<Errc> code, const std::string& text) const {
  std::rethrow_exception(options_.make_error(code, text));
}

void ClusterCalls::check(const std::string& what, Errc code, std::string_view why) const {
  if (code == Errc::kOk) return;
  const std::string reason(why.empty() ? client_->last_refusal() : why);
  raise(code, explain_failure(what, code) + (reason.empty() ? "" : " (" + reason + ")"));
}

// --- waiting -----------------------------------------------------------------------------------

void ClusterCalls::turn() {
  if (options_.is_stopping && options_.is_stopping())
    raise(Errc::kShuttingDown, std::string(options_.why_stopped));
  if (!tick_.pending()) io_->timer(tick_, now_ns() + kStopCheckNs);
  client_->flush();
  io_->run_once();
}

void ClusterCalls::await(std::size_t pending_max) {
  while (client_->pending() > pending_max) turn();
}

void ClusterCalls::pause() {
  for (const std::uint64_t until_ns = now_ns() + kStopCheckNs; now_ns() < until_ns;) turn();
}

ClusterCalls::Outcomes ClusterCalls::take_outcomes() {
  await();
  return std::exchange(outcomes_, {});
}

void ClusterCalls::on_trim(std::uint64_t tag, const client::TrimOutcome& got) {
  outcomes_.codes[tag] = got.code;
}

void ClusterCalls::on_log_end(std::uint64_t tag, const client::LogEndOutcome& got) {
  outcomes_.codes[tag] = got.code;
  outcomes_.ends[tag] = got;
}

void ClusterCalls::on_read(std::uint64_t tag, const client::ReadOutcome& got) {
  outcomes_.codes[tag] = got.code;
  if (!take_) return;
  for (const client::Entry& entry : got.entries) take_(entry);
  read_ = got;
  read_.entries.clear();
}

// --- single requests ---------------------------------------------------------------------------

client::MembersOutcome ClusterCalls::members() {
  client::MembersOutcome outcome = change_members({});
  check("asking for the members", outcome.code, outcome.message);
  return outcome;
}

client::AccessOutcome ClusterCalls::access() {
  client_->access(0, {.timeout_ms = timeout_ms()});
  await();
  check("asking for the users", access_.code, access_.message);
  return std::move(access_);
}

client::AccessOutcome ClusterCalls::change_access(client::AccessOptions options) {
  options.timeout_ms = std::max(options.timeout_ms, timeout_ms());
  client_->access(0, options);
  await();
  return std::move(access_);
}

client::NodeStatus ClusterCalls::figures(NodeId node) {
  // A node gives its features and its figures in different answers.
  constexpr std::uint32_t kTimeoutMs = 1000;
  client_->status(0, node, kTimeoutMs);
  await();
  client::NodeStatus status = std::move(status_);
  if (!status.reachable) return status;
  client_->figures(0, node, kTimeoutMs);
  await();
  if (!status_.reachable) return std::move(status_);
  status.figures = std::move(status_.figures);
  return status;
}

client::MembersOutcome ClusterCalls::change_members(client::MembersOptions options) {
  options.timeout_ms = timeout_ms();
  client_->members(0, options);
  await();
  return std::move(members_.at(0));
}

std::vector<client::MembersOutcome> ClusterCalls::change_each(
    const std::vector<client::MembersOptions>& changes) {
  constexpr std::size_t kPendingMax = 512;
  members_.clear();
  std::uint64_t sent = 0;
  for (client::MembersOptions change : changes) {
    change.timeout_ms = timeout_ms();
    const std::uint64_t stalled_ns = now_ns() + std::uint64_t{timeout_ms()} * 1'000'000 / 2;
    client_->members(sent++, change);
    await(kPendingMax);
    if (now_ns() >= stalled_ns) break;
  }
  await();
  std::vector<client::MembersOutcome> all(changes.size());
  for (client::MembersOutcome& outcome : all) outcome.code = Errc::kTimeout;
  for (auto& [tag, outcome] : members_) all.at(tag) = std::move(outcome);
  return all;
}

client::NodeStatus ClusterCalls::placement(NodeId node) {
  constexpr std::uint32_t kTimeoutMs = 2000;
  client_->placement(0, node, kTimeoutMs);
  await();
  return std::move(status_);
}

client::LogEndOutcome ClusterCalls::log_end(client::LogEndOptions options) {
  options.timeout_ms = timeout_ms();
  client_->log_end(0, options);
  return take_outcomes().ends.at(0);
}

std::vector<client::LogEndOutcome> ClusterCalls::log_ends(
    const std::vector<client::LogEndOptions>& questions) {
  constexpr std::size_t kPendingMax = 512;
  std::uint64_t tag = 0;
  for (client::LogEndOptions question : questions) {
    question.timeout_ms = timeout_ms();
    client_->log_end(tag++, question);
    await(kPendingMax);
  }
  std::vector<client::LogEndOutcome> all;
  for (const Outcomes outcomes = take_outcomes(); const auto& [position, end] : outcomes.ends)
    all.push_back(end);
  return all;
}

Errc ClusterCalls::set_retention(GroupId group, Retention retention) {
  client_->set_retention(0, {group, retention, timeout_ms()});
  return take_outcomes().codes.at(0);
}

client::TransferOutcome ClusterCalls::transfer(client::TransferOptions options) {
  options.timeout_ms = timeout_ms();
  client_->transfer_leadership(0, options);
  await();
  return moved_;
}

Errc ClusterCalls::begin_epoch(client::EpochOptions options) {
  options.timeout_ms = timeout_ms();
  client_->begin_epoch(0, options);
  await();
  return appended_.code;
}

client::AppendOutcome ClusterCalls::append(client::AppendOptions options, std::string_view data) {
  options.timeout_ms = timeout_ms();
  client_->append(0, options, std::as_bytes(std::span(data)));
  await();
  return appended_;
}

client::ReadOutcome ClusterCalls::read(client::ReadOptions options,
                                       const std::function<void(const client::Entry&)>& take) {
  struct Reset {  // also if `take` throws
    ClusterCalls& calls;
    ~Reset() {
      calls.take_ = nullptr;
      calls.outcomes_.codes.clear();
    }
  } const reset{*this};
  take_ = take;
  options.timeout_ms = timeout_ms();
  client_->read(0, options);
  await();
  return std::move(read_);
}

client::SnapshotPiece ClusterCalls::read_snapshot(client::SnapshotOptions options) {
  options.timeout_ms = timeout_ms();
  client_->read_snapshot(0, options);
  await();
  return std::move(piece_);
}

}  // namespace sluice::listeners
