#include "tools/listeners/etcd/server/cluster_link.h"

#include <algorithm>
#include <utility>

#include "engine/io/make_io.h"

namespace sluice::etcd::server {

ClusterLink::ClusterLink(client::Options options, std::uint32_t timeout_ms, std::stop_token stop)
    : timeout_ms_(timeout_ms), stop_(std::move(stop)) {
  int error = 0;
  auto io = io::make_io({.submission_entries = 32, .completion_entries = 128}, error);
  if (!io) throw Delay(io::explain_io_error(error));
  io_ = std::move(*io);
  std::string what;
  auto client = client::Client::make(std::move(options), *io_, *this, what);
  if (!client) throw Delay(what);
  client_ = std::move(*client);
}

ClusterLink::~ClusterLink() {
  client_.reset();
  io_->cancel(tick_);
  while (tick_.pending()) io_->run_once();
}

void ClusterLink::await() {
  constexpr std::uint64_t kStopCheckNs = 20'000'000;
  while (client_->pending() > 0) {
    if (stop_.stop_requested()) throw Delay("the node stops");
    if (!tick_.pending()) io_->timer(tick_, io_->now_ns() + kStopCheckNs);
    client_->flush();
    io_->run_once();
  }
}

void ClusterLink::check(const std::string& what, Errc code) const {
  if (code == Errc::kOk) return;
  std::string text = what + " failed (" + std::string(code_name(code)) + ")";
  if (code == Errc::kVersionInactive) text += ": upgrade all nodes, and run 'sluice upgrade'";
  if (code == Errc::kUnreachable || code == Errc::kTimeout)
    text += ": check that a majority of the nodes runs";
  throw Delay(text);
}

client::MembersOutcome ClusterLink::members(client::MembersOptions options) {
  options.timeout_ms = timeout_ms_;
  client_->members(0, options);
  await();
  if (members_.code != Errc::kOk && !members_.message.empty()) throw Delay(members_.message);
  check("asking for the members and groups", members_.code);
  return members_;
}

client::LogEndOutcome ClusterLink::log_end(GroupId group) {
  client_->log_end(0, {group, kAdminProducer, /*with_epochs=*/true, timeout_ms_});
  await();
  if (end_.code != Errc::kUnknownGroup) check("asking for the end of the log", end_.code);
  return end_;
}

void ClusterLink::set_mark(GroupId group, ProducerEpoch epoch, Sequence mark) {
  client_->begin_epoch(0, {group, kAdminProducer, epoch, mark, /*fence=*/true, timeout_ms_});
  await();
  if (code_ != Errc::kFenced) check("marking the group", code_);
}

void ClusterLink::keep_all(GroupId group) {
  client_->set_retention(0, {group, Retention{Retention::kAll, Retention::kAll}, timeout_ms_});
  await();
  check("setting the retention", code_);
}

bool ClusterLink::has_state_machine(GroupId group, NodeId node) {
  client_->read_snapshot(0, {.group = group, .node = node, .timeout_ms = timeout_ms_});
  await();
  if (code_ == Errc::kInvalidRequest) return false;
  if (code_ != Errc::kTrimmed) check("asking for a snapshot", code_);
  return true;
}

bool ClusterLink::is_open_to_all(GroupId group) {
  client_->access(0, {.timeout_ms = timeout_ms_});
  await();
  check("asking for the users", access_.code);
  if (access_.mode != AccessMode::kBoth) return access_.mode == AccessMode::kOpen;
  const auto opens = [group](const Grant& grant) {
    return (grant.rights & (Grant::kRead | Grant::kTrim)) != 0 && grant.first <= group.value() &&
           group.value() <= grant.last;
  };
  return std::ranges::any_of(access_.users, [&](const client::AccessOutcome::User& user) {
    return user.name == kAnonymous && std::ranges::any_of(user.grants, opens);
  });
}

}  // namespace sluice::etcd::server
