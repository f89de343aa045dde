#include "engine/serving/log_end.h"

#include <algorithm>

#include "engine/group/owner.h"
#include "engine/group/tenure.h"
#include "engine/net/frames.h"
#include "engine/serving/group_watch.h"
#include "engine/serving/in_sync.h"
#include "engine/serving/place.h"

namespace sluice::serving {
namespace {
constexpr std::size_t kWaitersMax = 4096;  // per group
constexpr std::uint64_t kGiveUpNs = 5'000'000'000;
/// After that another node may do better.
constexpr std::uint64_t kElectionNsMax = 100'000'000;
}  // namespace

using Taken = net::Connection::Taken;

Taken LogEndRequests::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientEnd>(frame);
  if (!envelope) return Taken::kClose;
  const wire::ClientEnd& request = **envelope;
  ask(from.ref, request.request_id(),
      {.group = GroupId(request.group()),
       .producer = ProducerId(request.producer()),
       .with_epochs = request.with_epochs(),
       .find_count = request.find_count(),
       .find_index = Index(request.find_index()),
       .reply = request.with_config() ? EndReply::kEndWithConfig : EndReply::kEnd});
  return Taken::kYes;
}

void LogEndRequests::ask(const ClientRef& from, std::uint64_t request_id,
                         const LogEndQuestion& question) {
  EndWaiter waiter{.client = from,
                   .request_id = request_id,
                   .with_epochs = question.with_epochs,
                   .wait = {.give_up_ns = io_.now_ns() + kGiveUpNs},
                   .find_count = question.find_count,
                   .find_index = question.find_index,
                   .reply = question.reply,
                   .copies = question.copies};
  group::Group* const group = groups_.find_log(question.group);
  if (group == nullptr) {
    return reply(waiter, {.code = groups_.why_missing(question.group),
                          .leader = groups_.redirect(question.group)});
  }
  const raft::Raft& raft = group->raft;
  const bool was_dormant = raft.is_dormant();
  // While the leadership is being handed over the question waits: on_stepped_down() answers it.
  const bool leads = raft.role() == raft::Role::kLeader || groups_.awaits_leader(*group);
  // The election that it has just begun is much shorter than the pause of a client.
  waiter.awaits_election = was_dormant && !leads && !question.at_any_node;
  if (waiter.awaits_election) waiter.wait.give_up_ns = io_.now_ns() + kElectionNsMax;
  if (!leads && !question.at_any_node && !waiter.awaits_election) {
    return reply(waiter, {.code = Errc::kNotLeader, .leader = raft.leader()});
  }
  Waiting& waiting = waiting_.of(*group);
  if (waiting.ends.size() >= kWaitersMax) {
    return reply(waiter, {.code = Errc::kOverloaded});
  }
  asked_.add(*group);
  due_ns_ = std::min(due_ns_, waiter.wait.give_up_ns);
  if (!question.at_any_node) waiter.producer = question.producer;
  if (waiter.awaits_election) return waiting.ends.push_back(waiter);
  if (!question.at_any_node) {
    waiter.last = question.copies != 0 ? raft.commit_index() : raft.log().last_index();
    waiter.term = raft.term();
  }
  waiting.ends.push_back(waiter);
  if (question.copies != 0) {
    group->awaits_copies = true;
    return groups_.mark_dirty(*group);
  }
  waiting.read_index_due = true;
  groups_.mark_dirty(*group);
}

void LogEndRequests::ask_elected(group::Group& group) {
  std::vector<EndWaiter>& ends = waiting_.of(group).ends;
  const auto held = std::ranges::find_if(ends, &EndWaiter::awaits_election);
  if (held == ends.end() || group.raft.leader() == kNoNode) return;
  const EndWaiter waiter = *held;
  ends.erase(held);
  ask(waiter.client, waiter.request_id,
      {.group = group.id,
       .producer = waiter.producer,
       .with_epochs = waiter.with_epochs,
       .find_count = waiter.find_count,
       .find_index = waiter.find_index,
       .reply = waiter.reply,
       .copies = waiter.copies});
}

void LogEndRequests::on_read_index(group::Group& group) {
  std::vector<EndWaiter>& ends = waiting_.of(group).ends;
  if (ends.empty()) return;
  ask_elected(group);
  std::erase_if(ends, [&](EndWaiter& waiter) {
    if (waiter.copies != 0 || waiter.awaits_election) return false;
    if (!waiter.wait.is_over(group.raft) || waiter.last > group.raft.commit_index()) return false;
    answer(group, waiter);
    return true;
  });
}

void LogEndRequests::on_copies(group::Group& group) {
  std::erase_if(waiting_.of(group).ends, [&](const EndWaiter& waiter) {
    if (waiter.copies == 0 || waiter.awaits_election) return false;
    const bool has_enough = copies_of(group.raft, waiter.last) >= waiter.copies;
    if (has_enough) answer(group, waiter);
    group.awaits_copies |= !has_enough;
    return has_enough;
  });
}

void LogEndRequests::on_stepped_down(group::Group& group) {
  std::vector<EndWaiter>& ends = waiting_.of(group).ends;
  if (ends.empty()) return;
  std::erase_if(ends, [&](const EndWaiter& waiter) {
    if (waiter.term == Term{}) return false;
    reply(waiter, {.code = Errc::kNotLeader, .leader = group.raft.leader()});
    return true;
  });
}

void LogEndRequests::on_forgotten(group::Group& group) {
  std::erase_if(waiting_.of(group).ends, [&](const EndWaiter& waiter) {
    reply(waiter, {.code = groups_.why_missing(group.id), .leader = groups_.redirect(group.id)});
    return true;
  });
}

void LogEndRequests::tick() {
  const std::uint64_t now_ns = io_.now_ns();
  if (now_ns < due_ns_) return;
  due_ns_ = ~std::uint64_t{0};
  asked_.for_each([&](group::Group& group) {
    std::erase_if(waiting_.of(group).ends, [&](const EndWaiter& waiter) {
      if (now_ns < waiter.wait.give_up_ns) {
        due_ns_ = std::min(due_ns_, waiter.wait.give_up_ns);
        return false;
      }
      const Errc code = waiter.awaits_election ? Errc::kNotLeader : Errc::kTimeout;
      reply(waiter, {.code = code, .leader = group.raft.leader()});
      return true;
    });
  });
}

void LogEndRequests::answer(group::Group& group, const EndWaiter& waiter) {
  LogEnd end{.leader = group.raft.leader()};
  // It may have led, lost the office and won it again since.
  const bool leads = group.raft.role() == raft::Role::kLeader && group.raft.term() == waiter.term;
  if (!leads && waiter.term != Term{}) {
    end.code = Errc::kNotLeader;
    return reply(waiter, end);
  }
  end.commit_index = group.raft.commit_index();
  end.data = group.data_ends.committed(group.index, end.commit_index);
  end.producer = group.producers.standing(waiter.producer, waiter.with_epochs, end.commit_index);
  end.counts = counts_of(group, waiter.find_count, waiter.find_index);
  end.may_have_forgotten = group.producers.may_have_forgotten(waiter.producer, groups_.stamp_ns());
  if (waiter.reply == EndReply::kEndWithConfig) {
    end.config = encode_config(group::committed_config(group, cluster_.members()->offsets_group));
    end.tenure = leases_->tenure_of(group);
    end.last_token = group::tenure_record(group, end.commit_index).last_token;
    end.opening = group::opening_of(group, end.commit_index);
  }
  if (group.has_history()) end.local_index = group.first_index();
  const auto question = question_for_counts(group, waiter.find_count, waiter.find_index);
  if (!question) return reply(waiter, end);
  const auto complete = [this, waiter, end, question](const HistoryAnswer& found) mutable {
    end.code = found.code;
    const wire::Counts own = end.counts;
    end.counts = {own.trimmed(), own.committed(),
                  question->from != Index{} ? found.found_count : own.found_count(),
                  question->from_count ? found.found_index.value() : own.found_index()};
    reply(waiter, end);
  };
  groups_.archive().ask(group, *question, complete);
}

void LogEndRequests::reply(const EndWaiter& to, const LogEnd& end) {
  if (to.client.local) return events_.on_local_log_end(to.client, to.request_id, end);
  ClientSession* const client = events_.find(to.client);
  if (client == nullptr) return;
  if (to.reply == EndReply::kGroupChange) {
    // Another leader may still commit the change.
    const Errc code = end.code == Errc::kNotLeader ? Errc::kLeadershipLost : end.code;
    return answer_group_change(*client, to.request_id, code, end.leader);
  }
  const auto producer = end.producer.value_or(group::ProducerTable::Standing{});
  envelope_.Clear();
  const auto config = end.config.empty() ? 0 : envelope_.CreateVector(end.config);
  flatbuffers::Offset<wire::TenureState> tenure;
  if (!end.config.empty()) {
    const auto owner = envelope_.CreateString(end.tenure.owner);
    tenure =
        wire::CreateTenureState(envelope_, end.opening.value(), end.last_token, end.tenure.token,
                                owner, end.tenure.lease_ms, end.tenure.lease_left_ms);
  }
  envelope_.Finish(wire::CreateClientEndReply(
      envelope_, to.request_id, static_cast<std::uint16_t>(end.code), end.leader.value(),
      end.commit_index.value(), end.data.last_index.value(), end.data.term.value(),
      end.producer.has_value(), producer.epoch.value(), producer.fence, producer.next.value(),
      producer.last_index.value(), end.code == Errc::kOk ? &end.counts : nullptr,
      !end.may_have_forgotten, config, tenure, end.local_index.value()));
  net::stage_frame(client->connection.out(), FrameKind::kClientEndReply, envelope_, 0);
}

}  // namespace sluice::serving
