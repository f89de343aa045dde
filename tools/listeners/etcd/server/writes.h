// The calls that go through the log. Those of one round are proposed in a few large groups.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/etcd/server/context.h"

namespace sluice::etcd::server {

class Writes {
 public:
  explicit Writes(Context& context) : context_(context), outcomes_(context.loop.waker()) {}

  /// Answers the call with the reply to the command. A call that streams stays open.
  void add(const CallPtr& call, CommandKind kind, std::string_view message);
  /// The same for an administrative change, which gets a line in the audit log.
  void add_audited(const CallPtr& call, CommandKind kind, std::string_view message);
  /// Proposes the new commands, and answers those that have an outcome.
  void settle();

 private:
  struct Pending {
    CallPtr call;  // nullptr: it is answered
    std::size_t size_bytes = 0;
    std::uint64_t began_ns = 0;
    std::shared_ptr<const Caller> audited{};
  };
  struct Outcomes {
    std::uint64_t first_number = 0;  // of the commands that were proposed together
    std::vector<AnyReplica::Outcome> list;
  };

  void propose_or_wait();
  void propose();
  void finish(Pending& pending, const Result<Reply>& reply);
  [[nodiscard]] Caller::Act act_of(const Call& call) const;

  Context& context_;
  std::deque<Pending> pending_;
  std::uint64_t first_number_ = 0;    // of pending_.front()
  std::size_t unproposed_count_ = 0;  // the last ones of pending_
  std::string unproposed_;            // their commands
  std::size_t proposed_count_ = 0;    // without an outcome
  std::string command_;
  std::vector<std::string_view> commands_;
  io::Completion timer_{nullptr, [](void*, std::int32_t) {}};  // only causes a round
  listeners::Inbox<Outcomes> outcomes_;
};

}  // namespace sluice::etcd::server
