// AppendRequests: from a place in a log to the client's answer.
#include <algorithm>
#include <utility>

#include "engine/net/frames.h"
#include "engine/serving/append.h"

namespace sluice::serving {
namespace {
constexpr std::size_t kResultsPerFrameMax = 16'384;

wire::AppendResult result_for(const AppendWaiter& waiter, Errc code, NodeId leader) {
  const auto count = static_cast<std::uint32_t>(waiter.last - waiter.first + 1);
  return {waiter.request_id,
          waiter.first.value(),
          waiter.term.value(),
          0u,
          waiter.offset,
          count,
          leader.value(),
          static_cast<std::uint16_t>(code),
          std::uint16_t{waiter.duplicate && code == Errc::kOk}};
}
}  // namespace

void AppendRequests::on_committed(group::Group& group) {
  const Index commit = group.raft.commit_index();
  Waiting& waiting = waiting_.of(group);
  while (!waiting.appends.empty() && waiting.appends.front().last <= commit) {
    const AppendWaiter& waiter = waiting.appends.front();
    stages_.commit_ns.record(io_.now_ns() - waiter.taken_ns);
    acknowledge(group, waiter.client, result_for(waiter, Errc::kOk, kNoNode), waiter.last);
    waiting.appends.pop_front();
  }
  std::erase_if(waiting.retries, [&](const AppendWaiter& waiter) {
    if (waiter.last > commit) return false;
    acknowledge(group, waiter.client, result_for(waiter, Errc::kOk, kNoNode), waiter.last);
    return true;
  });
}

void AppendRequests::on_truncated(group::Group& group, Index from) {
  const NodeId leader = group.raft.leader();
  Waiting& waiting = waiting_.of(group);
  while (!waiting.appends.empty() && waiting.appends.back().last >= from) {
    answer(waiting.appends.back(), Errc::kLeadershipLost, leader);
    waiting.appends.pop_back();
  }
  std::erase_if(waiting.retries, [&](const AppendWaiter& waiter) {
    if (waiter.last < from) return false;
    answer(waiter, Errc::kLeadershipLost, leader);
    return true;
  });
}

void AppendRequests::on_stepped_down(group::Group& group) {
  // A client with a producer can retry without harm: it is sent to the next leader. The others keep
  // waiting: that leader will commit most of their entries, and this node will learn of it. But it
  // may never learn of it, and a client in this process has no time-out.
  Waiting& waiting = waiting_.of(group);
  Ring<AppendWaiter> staying;
  for (std::size_t i = 0; i < waiting.appends.size(); ++i) {
    const AppendWaiter& waiter = waiting.appends[i];
    if (waiter.has_producer || waiter.client.local) {
      answer(waiter, Errc::kLeadershipLost, group.raft.leader());
    } else {
      staying.push_back(waiter);
    }
  }
  waiting.appends = std::move(staying);
  for (const AppendWaiter& waiter : waiting.retries) {
    answer(waiter, Errc::kLeadershipLost, group.raft.leader());
  }
  waiting.retries.clear();
}

void AppendRequests::refuse(const ClientRef& from, std::uint64_t request_id, std::uint32_t offset,
                            std::uint32_t count, Errc code, NodeId leader, std::uint64_t expected) {
  groups_.refusals().count(code);
  reply(from, {request_id, 0u, 0u, expected, offset, count, leader.value(),
               static_cast<std::uint16_t>(code), std::uint16_t{0}});
}

void AppendRequests::answer(const AppendWaiter& waiter, Errc code, NodeId leader) {
  reply(waiter.client, result_for(waiter, code, leader));
}

void AppendRequests::reply(const ClientRef& to, const wire::AppendResult& result) {
  if (to.local) return events_.on_local_result(to, result);
  ClientSession* client = events_.find(to);
  if (client == nullptr) return;
  if (client->answers_ns == 0) client->answers_ns = io_.now_ns();
  client->append_results.push_back(result);
}

void AppendRequests::flush(ClientSession& to) {
  if (to.append_results.empty() || to.connection.closing()) return;
  if (!to.connection.out().idle()) return;
  envelope_.Clear();
  const std::size_t count = std::min(to.append_results.size(), kResultsPerFrameMax);
  const auto results = envelope_.CreateVectorOfStructs(to.append_results.data(), count);
  envelope_.Finish(
      wire::CreateClientAppendReply(envelope_, results, crowd_.is_there(io_.now_ns())));
  net::stage_frame(to.connection.out(), FrameKind::kClientAppendReply, envelope_, 0);
  to.sending_ns = std::exchange(to.answers_ns, 0);
  to.append_results.erase(to.append_results.begin(),
                          to.append_results.begin() + static_cast<std::ptrdiff_t>(count));
  to.connection.pump();
}

}  // namespace sluice::serving
