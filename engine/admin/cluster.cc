#include "engine/admin/cluster.h"

#include <algorithm>
#include <coroutine>
#include <optional>
#include <type_traits>
#include <utility>

#include "engine/client/follow.h"
#include "engine/io/make_io.h"
#include "wire/address.h"

namespace sluice::admin {
namespace {

bool is_own(std::uint64_t tag) { return tag >= Cluster::kOwnTags && tag != ~std::uint64_t{0}; }

template <class Answer>
Answer answer_of_closed_cluster() {
  Answer answer{};
  if constexpr (std::is_same_v<Answer, client::AppendOutcome>) {
    answer.status = client::Status::kRefused;
  }
  answer.code = Errc::kShuttingDown;
  return answer;
}

Read keep(const client::ReadOutcome& outcome) {
  std::size_t size_bytes = outcome.batches.size();
  for (const client::Entry& entry : outcome.entries) size_bytes += entry.data.size();
  Read read{outcome, std::make_unique_for_overwrite<std::byte[]>(size_bytes)};
  std::byte* at = read.memory.get();  // aligned for batches, which come first
  const auto move_here = [&at](std::span<const std::byte>& bytes) {
    const std::span<const std::byte> copy(at, bytes.size());
    at = std::copy_n(bytes.data(), bytes.size(), at);
    bytes = copy;
  };
  move_here(read.batches);
  for (client::Entry& entry : read.entries) move_here(entry.data);
  return read;
}

}  // namespace

/// A place in a task at which it waits for the outcome with one tag.
class Cluster::Waiter {
 public:
  explicit Waiter(Cluster& of) : cluster(&of), tag(of.next_tag_++) { of.waiters_[tag] = this; }
  ~Waiter() {
    if (cluster != nullptr) cluster->waiters_.erase(tag);
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  Cluster* cluster;  // null once it is destroyed
  const std::uint64_t tag;
  std::coroutine_handle<> task;
};

template <class Answer>
class Cluster::WaiterFor : public Waiter {
 public:
  using Waiter::Waiter;

  [[nodiscard]] bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> handle) { task = handle; }
  [[nodiscard]] Answer await_resume() { return std::move(*answer); }

  std::optional<Answer> answer;
};

Outcome<std::unique_ptr<Cluster>> Cluster::open(Options options) {
  std::unique_ptr<Cluster> cluster(new Cluster);
  cluster->io_ = options.io;
  if (options.io == nullptr) {
    int error = 0;
    auto made = io::make_io({.submission_entries = 256, .completion_entries = 2048}, error);
    if (!made) return refusal(Errc::kIo, io::explain_io_error(error));
    cluster->own_io_ = std::move(*made);
    cluster->io_ = cluster->own_io_.get();
  }
  cluster->data_path_ = options.data_path;
  cluster->timeout_ms_ = options.timeout_ms;
  cluster->address_count_ = split_addresses(options.client.nodes).size();
  // The time of a request begins later, so this wait takes only a small part of it.
  options.client.lookup_ms = std::min(options.client.lookup_ms, options.timeout_ms / 10);
  auto made = client::Client::make(std::move(options.client), *cluster->io_, *cluster,
                                   cluster->unresolved_);
  if (!made) return refusal(made.error(), cluster->unresolved_);
  cluster->client_ = std::move(*made);
  return cluster;
}

Cluster::~Cluster() {
  // The owner of a waiting task may be half destroyed, so no task goes on.
  for (const auto& [tag, waiter] : waiters_) waiter->cluster = nullptr;
  waiters_.clear();
  sleepers_.clear();
  data_path_ = nullptr;
  if (!client_) return;
  close();
  client_.reset();
  while (timer_.pending() && io_->pending() > 0) io_->run_once();
}

void Cluster::close() {
  if (std::exchange(closing_, true)) return;
  client_->close();
  if (timer_.pending()) io_->cancel(timer_);
}

void Cluster::turn() {
  SLUICE_CHECK(!turning_);  // a task has called run()
  turning_ = true;
  const std::unique_ptr<bool, decltype([](bool* flag) { *flag = false; })> reset(&turning_);
  client_->flush();
  io_->run_once();
}

template <class Answer, class Sender>
Task<Answer> Cluster::ask(Sender send) {
  if (closing_) co_return answer_of_closed_cluster<Answer>();
  WaiterFor<Answer> waiter(*this);
  send(waiter.tag);  // before the first wait, so its references are valid
  co_return co_await waiter;
}

template <class Answer, class Request>
Task<Answer> Cluster::ask(void (client::Client::*send)(std::uint64_t, const Request&),
                          Request request, std::uint32_t timeout_ms) {
  request.timeout_ms = or_default(timeout_ms);
  return ask<Answer>([&](std::uint64_t tag) { (*client_.*send)(tag, request); });
}

template <class Answer, class Value>
void Cluster::answer(std::uint64_t tag, Value&& value) {
  const auto found = waiters_.find(tag);
  if (found == waiters_.end()) return;
  auto* const waiter = static_cast<WaiterFor<Answer>*>(found->second);
  waiter->answer.emplace(std::forward<Value>(value));
  waiter->task.resume();
}

template <class Answer>
void Cluster::deliver(std::uint64_t tag, const Answer& outcome,
                      void (client::Events::*handler)(std::uint64_t, const Answer&)) {
  if (!is_own(tag)) {
    if (data_path_ != nullptr) (data_path_->*handler)(tag, outcome);
  } else if constexpr (std::is_same_v<Answer, client::ReadOutcome>) {
    answer<Read>(tag, keep(outcome));
  } else {
    answer<Answer>(tag, outcome);
  }
}

void Cluster::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  if (is_own(tag)) return answer<client::AppendOutcome>(tag, outcome);
  if (data_path_ != nullptr) data_path_->on_append(tag, outcome);
}
void Cluster::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  deliver(tag, outcome, &Events::on_read);
}
void Cluster::on_status(std::uint64_t tag, const client::NodeStatus& status) {
  deliver(tag, status, &Events::on_status);
}
void Cluster::on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) {
  deliver(tag, outcome, &Events::on_trim);
}
void Cluster::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  deliver(tag, outcome, &Events::on_log_end);
}
void Cluster::on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) {
  deliver(tag, outcome, &Events::on_transfer);
}
void Cluster::on_members(std::uint64_t tag, const client::MembersOutcome& outcome) {
  deliver(tag, outcome, &Events::on_members);
}
void Cluster::on_access(std::uint64_t tag, const client::AccessOutcome& outcome) {
  deliver(tag, outcome, &Events::on_access);
}
void Cluster::on_follow(std::uint64_t tag, const client::FollowOutcome& outcome) {
  deliver(tag, outcome, &Events::on_follow);
}
void Cluster::on_snapshot(std::uint64_t tag, const client::SnapshotPiece& piece) {
  deliver(tag, piece, &Events::on_snapshot);
}

Task<client::MembersOutcome> Cluster::members(client::MembersOptions options,
                                              std::uint32_t timeout_ms) {
  return ask<client::MembersOutcome>(&client::Client::members, std::move(options), timeout_ms);
}

Task<client::AccessOutcome> Cluster::access(client::AccessOptions options) {
  return ask<client::AccessOutcome>(&client::Client::access, std::move(options), timeout_ms_);
}

Task<client::NodeStatus> Cluster::status(NodeId node, std::uint32_t timeout_ms,
                                         const client::GroupSelection& groups) {
  return ask<client::NodeStatus>([&](std::uint64_t tag) {
    if (node == kNoNode) return client_->status(tag, node, or_default(timeout_ms));
    client_->status_of(tag, {.node = node, .groups = groups, .timeout_ms = or_default(timeout_ms)});
  });
}

Task<client::NodeStatus> Cluster::status_at(std::size_t address, std::uint32_t timeout_ms,
                                            const client::GroupSelection& groups) {
  return ask<client::NodeStatus>([&](std::uint64_t tag) {
    client_->status_of(
        tag, {.address = address, .groups = groups, .timeout_ms = or_default(timeout_ms)});
  });
}

Task<client::NodeStatus> Cluster::reports(NodeId node, std::uint32_t timeout_ms) {
  return ask<client::NodeStatus>([&](std::uint64_t tag) {
    client_->status_of(tag, {.node = node,
                             .groups = client::GroupSelection::none(),
                             .timeout_ms = or_default(timeout_ms),
                             .of_placement = true});
  });
}

Task<client::NodeStatus> Cluster::figures(NodeId node, std::uint32_t timeout_ms) {
  return ask<client::NodeStatus>(
      [&](std::uint64_t tag) { client_->figures(tag, node, or_default(timeout_ms)); });
}

Task<client::NodeStatus> Cluster::placement(NodeId node, std::uint32_t timeout_ms) {
  return ask<client::NodeStatus>(
      [&](std::uint64_t tag) { client_->placement(tag, node, or_default(timeout_ms)); });
}

Task<client::LogEndOutcome> Cluster::log_end(client::LogEndOptions options,
                                             std::uint32_t timeout_ms) {
  return ask<client::LogEndOutcome>(&client::Client::log_end, options, timeout_ms);
}

Task<client::LogEndOutcome> Cluster::log_end(GroupId group) {
  return log_end(client::LogEndOptions{.group = group});
}

Task<Read> Cluster::read(client::ReadOptions options, std::uint32_t timeout_ms) {
  return ask<Read>(&client::Client::read, options, timeout_ms);
}

Task<client::SnapshotPiece> Cluster::read_snapshot(client::SnapshotOptions options,
                                                   std::uint32_t timeout_ms) {
  return ask<client::SnapshotPiece>(&client::Client::read_snapshot, options, timeout_ms);
}

Task<client::FollowOutcome> Cluster::follow(client::FollowRequest request,
                                            std::uint32_t timeout_ms) {
  return ask<client::FollowOutcome>(&client::Client::follow, std::move(request), timeout_ms);
}

Task<client::AppendOutcome> Cluster::append(client::AppendOptions options,
                                            std::span<const std::byte> data) {
  options.timeout_ms = timeout_ms_;
  return ask<client::AppendOutcome>(
      [&](std::uint64_t tag) { client_->append(tag, options, data); });
}

Task<client::AppendOutcome> Cluster::append_copies(GroupId group,
                                                   std::span<const std::byte> batches) {
  return ask<client::AppendOutcome>(
      [&](std::uint64_t tag) { client_->append_copies(tag, group, batches, timeout_ms_); });
}

Task<client::AppendOutcome> Cluster::begin_epoch(client::EpochOptions options,
                                                 std::uint32_t timeout_ms) {
  return ask<client::AppendOutcome>(&client::Client::begin_epoch, options, timeout_ms);
}

Task<client::TrimOutcome> Cluster::trim(GroupId group, Index first) {
  return ask<client::TrimOutcome>(
      [&](std::uint64_t tag) { client_->trim(tag, group, first, timeout_ms_); });
}

Task<client::TrimOutcome> Cluster::trim_fenced(client::FencedTrimOptions options) {
  return ask<client::TrimOutcome>(&client::Client::trim_fenced, options, timeout_ms_);
}

Task<client::LogEndOutcome> Cluster::change_tenure(client::TenureOptions options,
                                                   std::uint32_t timeout_ms) {
  const std::uint32_t whole_ms =
      std::max(or_default(timeout_ms), or_default(timeout_ms) + options.wait_ms);
  return ask<client::LogEndOutcome>(&client::Client::change_tenure, std::move(options), whole_ms);
}

Task<client::TrimOutcome> Cluster::set_retention(GroupId group, Retention retention,
                                                 bool is_local) {
  return ask<client::TrimOutcome>([&](std::uint64_t tag) {
    client_->set_retention(tag, {group, retention, timeout_ms_, is_local});
  });
}

Task<client::TrimOutcome> Cluster::delete_group(GroupId group) {
  return ask<client::TrimOutcome>(
      [&](std::uint64_t tag) { client_->delete_group(tag, group, timeout_ms_); });
}

Task<client::TransferOutcome> Cluster::transfer(client::TransferOptions options) {
  return ask<client::TransferOutcome>(&client::Client::transfer_leadership, options, timeout_ms_);
}

Task<Read> Cluster::read_by(const Send& send) {
  SLUICE_CHECK(!closing_);
  return ask<Read>(std::cref(send));
}

Task<client::AppendOutcome> Cluster::append_by(const Send& send) {
  SLUICE_CHECK(!closing_);
  return ask<client::AppendOutcome>(std::cref(send));
}

Task<bool> Cluster::sleep(std::uint64_t duration_ms) {
  if (closing_) co_return false;
  WaiterFor<bool> waiter(*this);
  sleepers_.emplace(io_->boot_ns() + duration_ms * 1'000'000, waiter.tag);
  set_timer();
  co_return co_await waiter;
}

void Cluster::set_timer() {
  if (sleepers_.empty()) return;
  const std::uint64_t first_ns = sleepers_.begin()->first;
  if (!timer_.pending()) {
    timer_ns_ = first_ns;
    const std::uint64_t left_ns = closing_ ? 0 : first_ns - std::min(first_ns, io_->boot_ns());
    io_->timer(timer_, io_->now_ns() + left_ns);
  } else if (first_ns < timer_ns_) {
    timer_ns_ = first_ns;
    io_->cancel(timer_);
  }
}

void Cluster::on_timer(std::int32_t) {
  // A task that sleeps again for no time waits for the next turn.
  const std::uint64_t later_tags = next_tag_;
  while (!sleepers_.empty()) {
    const auto [deadline_ns, tag] = *sleepers_.begin();
    if (!closing_ && (deadline_ns > io_->boot_ns() || tag >= later_tags)) break;
    sleepers_.erase(sleepers_.begin());
    answer<bool>(tag, !closing_);
  }
  set_timer();
}

std::unexpected<Error> Cluster::failure(const std::string& subject, Errc code, bool changes) const {
  return word(subject, code, changes && is_unknown(code));
}

std::unexpected<Error> Cluster::failed_change(GroupId group, Errc code, bool unknown) const {
  auto failed = word(name_of(group), code, unknown);
  if (code == Errc::kForbidden && client_->last_refusal().empty())
    failed.error().message += kOrOwned;
  return failed;
}

std::unexpected<Error> Cluster::failed_append(GroupId group, Errc code, bool unknown,
                                              std::size_t entry_bytes) const {
  if (code != Errc::kTooLarge || unknown) return failed_change(group, code, unknown);
  return refusal(
      code, name_of(group) + ": " + explain_too_large(entry_bytes, client_->entry_bytes_max()));
}

Task<Outcome<std::size_t>> Cluster::entry_bytes_max() {
  const client::MembersOutcome answer = co_await members();
  if (answer.code != Errc::kOk) co_return failure(answer);
  co_return client_->entry_bytes_max();
}

std::unexpected<Error> Cluster::word(const std::string& subject, Errc code, bool unknown) const {
  // For a session's caller, kShuttingDown means that the session is closed.
  if (code == Errc::kShuttingDown || code == Errc::kNotLeader) code = Errc::kUnreachable;
  std::string why = explain(code);
  if (code == Errc::kUnreachable || is_unknown(code)) {
    why = "no leader answered within " + std::to_string(timeout_ms_) + " ms";
  } else if (code == Errc::kInvalidRequest && !client_->why_invalid().empty()) {
    why = client_->why_invalid();
  }
  const bool concerns_connections = code == Errc::kUnreachable || is_unknown(code) ||
                                    code == Errc::kForbidden || code == Errc::kWrongCluster ||
                                    code == Errc::kBadVersion || code == Errc::kVersionInactive;
  if (concerns_connections && !client_->last_refusal().empty()) {
    why += " (last refusal: " + std::string(client_->last_refusal()) + ")";
  }
  if (unknown) why += "; the request may have taken effect";
  return std::unexpected(Error{code, subject + ": " + why, unknown});
}

std::unexpected<Error> Cluster::failure(GroupId group, Errc code, bool changes) const {
  return changes ? failed_change(group, code, is_unknown(code)) : failure(name_of(group), code);
}

std::unexpected<Error> Cluster::failure(const client::MembersOutcome& outcome, bool changes) const {
  auto failed = failure("the cluster", outcome.code, changes);
  if (!outcome.message.empty() && !failed.error().unknown) failed.error().message = outcome.message;
  return failed;
}

void Cluster::note_name(GroupId group, std::string name) {
  constexpr std::size_t kNamesMax = 8192;  // more than a cluster has at one time
  names_[group] = std::move(name);
  if (names_.size() > kNamesMax) names_.erase(names_.begin());
}

std::string Cluster::name_of(GroupId group) const {
  const auto found = names_.find(group);
  return admin::name_of(group) + (found == names_.end() ? "" : " (" + found->second + ")");
}

Task<bool> Retry::again() {
  if (is_over()) co_return false;
  co_return co_await cluster_.sleep(pause_ms_);
}

}  // namespace sluice::admin
