#include "tools/listeners/etcd/server/reports.h"

#include <fmt/format.h>

#include <utility>

#include "tools/listeners/etcd/server/maintenance.h"
#include "tools/listeners/etcd/server/probes.h"
#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd::server {
namespace {

/// Kubernetes chooses its calls by this version. From 3.5.13 on it relies on progress_request.
constexpr std::string_view kVersion = "3.6.0";

void answer_health(Call& call, std::string_view illness) {
  call.answer_http(illness.empty() ? 200 : 503,
                   fmt::format(R"({{"health":"{}","reason":"{}"}})", illness.empty(), illness));
}

}  // namespace

void Reports::status(Call& call) {
  const StoreFacts facts = context_.backend.facts();
  const AnyReplica* const replica = context_.backend.replica();
  const ReplicaStatus log = replica != nullptr ? replica->status() : ReplicaStatus{};
  etcdserverpb::StatusResponse response;
  response.set_version(std::string(kVersion));
  response.set_storageversion(std::string(kVersion));
  response.set_dbsize(static_cast<std::int64_t>(facts.db_size_bytes()));
  response.set_dbsizeinuse(response.dbsize());
  response.mutable_downgradeinfo();  // etcd 3.6 always sends it
  response.set_dbsizequota(static_cast<std::int64_t>(facts.quota_bytes));
  response.set_leader(log.leader.value());
  response.set_raftindex(log.commit_index.value());
  response.set_raftappliedindex(log.applied_index.value());
  response.set_raftterm(facts.term);
  response.set_islearner(controller_.is_learner());
  if (log.leader == kNoNode) response.add_errors(std::string(kNoLeader));
  if (facts.is_full)
    response.add_errors(fmt::format("memberID:{} alarm:NOSPACE ", context_.node.value()));
  if (facts.availability != Status::kOk)
    response.add_errors(std::string(to_grpc(facts.availability).message));
  context_.answer(call, Status::kOk, facts.revision, response.SerializeAsString());
}

// --- health ------------------------------------------------------------------------------------

std::string_view Reports::illness() const {
  if (!context_.has_caught_up) return "STARTING";
  return context_.facts.availability == Status::kImporting ? "IMPORTING" : "";
}

void Reports::health_check(Call& call) {
  constexpr int kServing = 1, kNotServing = 2;
  std::string response;
  append_number(response, 1, illness().empty() && !context_.is_leaderless ? kServing : kNotServing);
  call.send(response);
  call.finish();
}

void Reports::get(const CallPtr& call) {
  if (call->target == "/metrics" || call->target.starts_with("/metrics?")) return metrics(call);
  if (answer_probe(context_, call, controller_.is_learner())) return;
  switch (method_of(*call)) {
    case Method::kVersion:
      return call->answer_http(
          200,
          fmt::format(R"({{"etcdserver":"{0}","etcdcluster":"{0}","storage":"{0}"}})", kVersion));
    case Method::kLive:
      return answer_health(*call, {});
    case Method::kHealth:
      return health(call, /*linearizable=*/true, /*may_be_full=*/false);
    case Method::kReady:
      return health(call, /*linearizable=*/true, /*may_be_full=*/true);
    case Method::kHealthHere:
      return health(call, /*linearizable=*/false, /*may_be_full=*/false);
    case Method::kReadyHere:
      return health(call, /*linearizable=*/false, /*may_be_full=*/true);
    default:
      return call->answer_http(
          404,
          R"({"error":"this port has /health, /livez, /readyz, /metrics, /version, /v3/, and gRPC"})");
  }
}

void Reports::health(const CallPtr& call, bool linearizable, bool may_be_full) {
  if (!context_.has_caught_up) return answer_health(*call, illness());
  if (linearizable && context_.is_leaderless) return answer_health(*call, "RAFT NO LEADER");
  context_.backend.replica()->visit(
      linearizable, [this, asked = call, may_be_full](Result<const StateMachine*> found) mutable {
        const auto* const machine = static_cast<const Machine*>(found.value_or(nullptr));
        const std::string_view why = machine == nullptr                           ? "RANGE ERROR"
                                     : machine->availability() != Status::kOk     ? "IMPORTING"
                                     : machine->store().is_full() && !may_be_full ? "ALARM NOSPACE"
                                                                                  : "";
        context_.mailbox.post([to = std::move(asked), why] { answer_health(*to, why); });
      });
}

void Reports::metrics(const CallPtr& call) {
  scrapes_.push_back(call);
  if (scrapes_.size() > 1) return;
  worker_.add([this](const std::stop_token&) {
    const std::string of_node =
        node_metrics_text(controller_.engine(), controller_.host()) + process_metrics_text();
    context_.mailbox.post([this, of_node] {
      const std::string text = etcd_metrics_text(context_, sources_) + of_node;
      for (const CallPtr& scrape : std::exchange(scrapes_, {})) {
        if (text.size() > context_.memory.answer_room_bytes()) {
          scrape->answer_http(503, R"({"error":"--client-memory-bytes is used up"})");
        } else {
          scrape->answer_http(200, text, "text/plain; version=0.0.4; charset=utf-8");
        }
      }
    });
  });
}

void Reports::defragment(const CallPtr& call) { server::defragment(context_, controller_, call); }

void Reports::move_leader(const CallPtr& call, std::string_view message) {
  server::move_leader(context_, controller_, call, message);
}

// --- questions to the store --------------------------------------------------------------------

void Reports::ask(CallPtr call, bool linearizable, Question question) {
  context_.backend.replica()->visit(
      linearizable, [this, asked = std::move(call),
                     fill = std::move(question)](Result<const StateMachine*> found) mutable {
        const auto* const machine = static_cast<const Machine*>(found.value_or(nullptr));
        const Errc code = found ? Errc::kOk : found.error();
        std::string fields;
        const Status status = found ? fill(*machine, fields) : Status::kOk;
        const Revision revision = found ? machine->store().revision() : 0;
        context_.mailbox.post(
            [this, to = std::move(asked), code, status, revision, rest = std::move(fields)] {
              code != Errc::kOk ? refuse(*to, code) : context_.answer(*to, status, revision, rest);
            });
      });
}

void Reports::members(const CallPtr& call, bool linearizable) {
  const auto describe = [](const Controller::Members& members, const Machine& machine) {
    etcdserverpb::MemberListResponse response;
    for (const client::Member& member : members) {
      etcdserverpb::Member& entry = *response.add_members();
      const auto announced = machine.store().members().find(member.node.value());
      if (announced != machine.store().members().end()) entry = announced->second;
      entry.set_id(member.node.value());
      entry.add_peerurls("sluice://" + member.address);
      entry.set_islearner(member.state == client::Member::State::kLearner);
    }
    return response.SerializeAsString();
  };
  controller_.fetch_members(
      [this, asked = call, linearizable, describe](const Controller::Members& fetched) mutable {
        context_.mailbox.post([this, to = std::move(asked), linearizable, describe, fetched] {
          if (fetched.empty()) return refuse(*to, Errc::kTimeout);
          // Without a leader the announcements are those that this node has.
          ask(to, linearizable || !context_.is_leaderless,
              [describe, fetched](const Machine& machine, std::string& fields) {
                fields = describe(fetched, machine);
                return Status::kOk;
              });
        });
      });
}

void Reports::alarms(const CallPtr& call) {
  ask(call, /*linearizable=*/true,
      [node = context_.node](const Machine& machine, std::string& fields) {
        if (!machine.store().is_full()) return Status::kOk;
        etcdserverpb::AlarmResponse response;
        etcdserverpb::AlarmMember& alarm = *response.add_alarms();
        alarm.set_memberid(node.value());
        alarm.set_alarm(etcdserverpb::NOSPACE);
        fields = response.SerializeAsString();
        return Status::kOk;
      });
}

}  // namespace sluice::etcd::server
