#include "tools/etcd/server/writes.h"

#include <utility>

namespace sluice::etcd::server {
namespace {

constexpr std::size_t kFutureBytes = 384;  // of a command, beside its bytes
/// So many renewals of one stream may use the reserve.
constexpr std::uint32_t kReservedRenewalsMax = 4096;
constexpr std::size_t kKeptCommandBytesMax = 4u << 20;
/// The disks write these commands while this thread parses the rest of its round.
constexpr std::size_t kUnproposedCountMax = 64;

}  // namespace

void Writes::add(const CallPtr& call, CommandKind kind, std::string_view message) {
  const std::size_t size_bytes = kCommandHeaderBytes + message.size();
  const bool has_reserve = call->streams && call->unanswered_count < kReservedRenewalsMax;
  if (has_reserve ? !context_.memory.takes_renewal(size_bytes + kFutureBytes)
                  : !context_.memory.takes_request(size_bytes + kFutureBytes))
    return refuse(*call, Errc::kOverloaded);
  context_.memory.change_request(0, size_bytes + kFutureBytes);
  Command{kind, context_.node.value(), message}.encode(command_);
  unproposed_ += command_;
  ++unproposed_count_;
  ++call->unanswered_count;
  pending_.push_back({call, size_bytes, context_.io.now_ns()});
  if (unproposed_count_ >= kUnproposedCountMax) propose();
}

void Writes::add_audited(const CallPtr& call, CommandKind kind, std::string_view message) {
  const std::shared_ptr<const Caller> caller = call->caller();
  if (!caller || !caller->begin_change(act_of(*call))) return refuse(*call, Errc::kOverloaded);
  add(call, kind, message);
  if (!call->is_open()) return caller->end_change(act_of(*call), Errc::kOverloaded);
  pending_.back().audited = caller;
}

Caller::Act Writes::act_of(const Call& call) const {
  return {.name = kMethods[call.method].audit_name, .group = context_.options.group};
}

void Writes::settle() {
  if (unproposed_count_ > 0) propose();
  outcomes_.empty_into([this](Outcome& outcome) {
    finish(pending_[outcome.number - first_number_], outcome.reply);
  });
  for (; !pending_.empty() && pending_.front().call == nullptr; ++first_number_)
    pending_.pop_front();
  context_.backend.unsent_reply_bytes.store(context_.memory.capped_answer_bytes(),
                                            std::memory_order_relaxed);
}

void Writes::propose() {
  AnyReplica& replica = *context_.backend.replica();
  std::string_view rest = unproposed_;
  for (std::size_t at = pending_.size() - std::exchange(unproposed_count_, 0); at < pending_.size();
       ++at) {
    const std::size_t size_bytes = pending_[at].size_bytes;
    replica.propose(rest.substr(0, size_bytes))
        .then([this, number = first_number_ + at](Result<Reply> reply) {
          if (reply) context_.backend.passing_reply_bytes += reply->data.size();
          outcomes_.post({number, std::move(reply)});
        });
    rest.remove_prefix(size_bytes);
  }
  unproposed_.clear();
  if (unproposed_.capacity() > kKeptCommandBytesMax) unproposed_.shrink_to_fit();
}

void Writes::finish(Pending& pending, const Result<Reply>& reply) {
  const CallPtr call = std::move(pending.call);
  --call->unanswered_count;
  context_.memory.change_request(pending.size_bytes + kFutureBytes, 0);
  context_.counters.writes.add(context_.io.now_ns() - pending.began_ns);
  if (!reply) {
    if (pending.audited) pending.audited->end_change(act_of(*call), reply.error());
    return refuse(*call, reply.error());
  }
  context_.backend.passing_reply_bytes -= reply->data.size();
  const Answer answer = Answer::decode(reply->data);
  if (pending.audited) {
    pending.audited->end_change(act_of(*call),
                                answer.status == Status::kOk ? Errc::kOk : Errc::kInvalidRequest);
  }
  if (answer.status != Status::kOk) return refuse(*call, answer.status);
  context_.send(*call, answer.revision, answer.fields);
  if (!call->streams || (call->input_has_ended && call->unanswered_count == 0)) call->finish();
}

}  // namespace sluice::etcd::server
