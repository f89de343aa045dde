#include "tools/listeners/redis/proxy/primary.h"

#include <algorithm>
#include <cstring>

namespace sluice::redis {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kPieceBytesMax = 256u << 10;
constexpr std::size_t kProposedBytesMax = 8u << 20;  // far below ReplicaOptions::inflight_max
constexpr std::size_t kProposalBytes = 128;          // what a replica counts beside the entry
constexpr std::size_t kStreamBytesMax = 2u << 20;    // the rest stays in Redis
constexpr std::uint64_t kUncommittedBytesMax = 16u << 20;
/// Redis' `timeout` must not close the connection for ROLE.
constexpr auto kRoleInterval = 400ms;
constexpr auto kCheckInterval = 1s;
constexpr auto kWriteWait = 2ms;
constexpr auto kBusyInterval = 10ms;
constexpr auto kDisksInterval = 1ms;
constexpr auto kSpaceInterval = 20ms;

constexpr std::string_view kRole = "*1\r\n$4\r\nROLE\r\n";

}  // namespace

Primary::Primary(const Context& context, Promotion promotion)
    : context_(context),
      takeover_id_(promotion.takeover_id),
      shift_(promotion.channels.shift),
      server_(std::move(promotion.server)),
      holds_replies_(std::move(promotion.holds_replies)),
      control_(context.loop, [this](bool is_readable) { on_control(is_readable); }),
      stream_(context.loop, [this](bool is_readable) { on_stream(is_readable); }),
      gate_(takeover_id_, promotion.offset) {
  context_.figures.answered_at = Clock::now();
  context_.figures.is_busy = false;
  gate_.cutter.add(promotion.channels.stream.input().view());
  control_.open(promotion.channels.control.take_socket());
  stream_.open(promotion.channels.stream.take_socket());
  shared_->password = server_->password();
  shared_->offset = promotion.offset;
  shared_->reads = server_->reads();
  shared_->writes = server_->writes();
  shared_->guards_passwords = server_->may_have_password();
  shared_->refuses_copy = server_->refuses_copy();
}

void Primary::fail(std::string problem) {
  if (problem_.empty()) problem_ = std::move(problem);
}

std::uint64_t Primary::uncommitted_bytes() const {
  return std::max(gate_.cutter.received(), gate_.cutter.last_cut()) - gate_.rounds.committed();
}

bool Primary::admits_commands() {
  if (context_.loop.now() >= disks_seen_at_ + kDisksInterval) {
    disks_seen_at_ = context_.loop.now();
    shared_->is_full = refused_ || context_.replica.status().is_full;
    shared_->piece_bytes_max = piece_bytes_max();
  }
  // Redis takes no write now. It may hold back its stream until SCRIPT KILL gets through.
  if (is_busy_) return true;
  if (*holds_replies_) return false;
  // Then the stream waits in Redis, and only the next tick's ROLE would show how long it is.
  const bool is_backed_up = proposed_bytes_ >= kProposedBytesMax && !has_stream_room();
  return uncommitted_bytes() < kUncommittedBytesMax && !is_backed_up;
}

bool Primary::has_stream_room() const {
  return gate_.cutter.received() - gate_.cutter.taken() < kStreamBytesMax;
}

void Primary::hold(Connection& connection, std::string_view replies) {
  gate_.open.add(connection, replies);
}

void Primary::step() {
  if (!problem_.empty()) return;
  propose_pieces();
  // A piece that is still to come confirms the round too.
  if (gate_.rounds.needs_confirmation() && !awaits_offset_ &&
      gate_.cutter.taken() == gate_.cutter.last_cut()) {
    context_.figures.read_barriers.fetch_add(1, std::memory_order_relaxed);
    confirm_by_read();
  }
  // Clients that only wait, or that cache values, must not stay with a primary that is cut off.
  if (context_.loop.now() >= checked_at_ + kCheckInterval && context_.figures.connections > 0)
    confirm_by_read();
  release_rounds();
  ask_role();
  control_.want_input(true);
  stream_.want_input(has_stream_room());
  context_.figures.uncommitted_bytes.store(uncommitted_bytes(), std::memory_order_relaxed);
}

// --- Redis -------------------------------------------------------------------------------------

void Primary::on_stream(bool is_readable) {
  const std::string_view bytes = is_readable ? stream_.receive() : std::string_view();
  // WAIT asks its replicas by this word. Its reply is held like any other, so the answer can come
  // before the commit. If the word is only data, or is cut in two, an answer is needless or late.
  const bool is_asked =
      !bytes.empty() && ::memmem(bytes.data(), bytes.size(), "GETACK", 6) != nullptr;
  gate_.cutter.add(bytes);
  if (is_asked) acknowledge();
  if (stream_.has_ended()) fail("Redis has closed its stream");
}

void Primary::ask(const std::vector<std::string>& command,
                  std::function<void(const Value&)> on_reply) {
  askers_.push_back(std::move(on_reply));
  control_.send(encode_command(command));
  control_.want_input(true);
}

void Primary::unblock(std::uint64_t redis_id) {
  if (!unblocking_.insert(redis_id).second) return;
  ask({"CLIENT", "UNBLOCK", std::to_string(redis_id), "ERROR"},
      [this, redis_id](const Value&) { unblocking_.erase(redis_id); });
}

void Primary::acknowledge() {
  if (stream_.unsent_bytes() > 0) return;
  stream_.send(
      encode_command({"REPLCONF", "ACK", std::to_string(gate_.cutter.received() + shift_)}));
}

void Primary::ask_role() {
  const Clock::time_point now = context_.loop.now();
  if (awaits_offset_) {
    if (now >= asked_at_ + context_.silence_max) return fail("Redis does not answer");
    if (now < ask_again_at_) return;
    ask_again_at_ = Clock::time_point::max();
  } else {
    const bool has_replies = !gate_.open.empty();
    // Expiry writes without a reply. But mostly a reply follows, and its round takes the write.
    if (has_replies || gate_.cutter.received() <= gate_.cutter.last_cut()) {
      writes_due_at_ = Clock::time_point::max();
    } else {
      writes_due_at_ = std::min(writes_due_at_, now + kWriteWait);
    }
    const bool is_stream_stuck =
        !has_stream_room() && gate_.cutter.taken() == gate_.cutter.last_cut();
    const bool is_tick = now >= ticked_at_ + kRoleInterval;
    if (has_replies && pace_.is_due(gate_.open.clients(), gate_.open.size_bytes(), now)) {
      close_round();
    } else if (now < writes_due_at_ && !is_stream_stuck && !is_tick && !shared_->wants_role) {
      return;
    }
    if (is_tick) {
      ticked_at_ = now;
      acknowledge();
    }
  }
  awaits_offset_ = true;
  asked_at_ = now;
  writes_due_at_ = Clock::time_point::max();
  shared_->wants_role = false;
  ++shared_->roles_asked;
  askers_.emplace_back([this](const Value& role) { on_role(role); });
  control_.send(kRole);
}

void Primary::close_round() {
  pace_.on_close(gate_.open.clients());
  gate_.close_round();
  context_.figures.rounds.fetch_add(1, std::memory_order_relaxed);
}

Clock::time_point Primary::next_step_at() const {
  const Clock::time_point retry_at = refused_ ? retry_at_ : Clock::time_point::max();
  if (awaits_offset_) return std::min({asked_at_ + context_.silence_max, ask_again_at_, retry_at});
  if (shared_->wants_role) return context_.loop.now();
  const Clock::time_point tick_at = std::min(ticked_at_ + kRoleInterval, retry_at);
  // The replies that were due may have left as exempt ones.
  return std::min(writes_due_at_, gate_.open.empty() ? tick_at : pace_.due_at().value_or(tick_at));
}

void Primary::on_control(bool is_readable) {
  if (is_readable) answer_.append(control_.receive());
  if (control_.has_ended()) return fail("Redis has closed its connection");
  while (!answer_.empty() && problem_.empty()) {
    Value reply;
    std::string_view rest = answer_.view();
    const Parsed parsed = parse_value(rest, reply);
    if (parsed == Parsed::kPartial) return;
    if (parsed == Parsed::kMalformed || askers_.empty())
      return fail("a reply of Redis is malformed");
    answer_.consume(answer_.size() - rest.size());
    const auto on_reply = std::move(askers_.front());
    askers_.pop_front();
    on_reply(reply);
  }
}

void Primary::on_role(const Value& role) {
  ++shared_->roles_answered;
  is_busy_ = role.is_error() && role.text.starts_with("BUSY");
  context_.figures.is_busy.store(is_busy_, std::memory_order_relaxed);
  if (is_busy_) {
    ask_again_at_ = context_.loop.now() + kBusyInterval;
    if (problem_.empty() && !lost_replies_) gate_.on_busy();
    return;
  }
  if (role.at(0).text != "master")
    return fail("Redis is no longer a primary " + (role.is_error() ? role.text : ""));
  context_.figures.answered_at.store(context_.loop.now(), std::memory_order_relaxed);
  awaits_offset_ = false;
  shared_->offset = static_cast<std::uint64_t>(role.at(1).number) - shift_;
  gate_.on_offset(shared_->offset);
}

// --- the log -----------------------------------------------------------------------------------

std::size_t Primary::piece_bytes_max() const {
  return std::min(context_.host.payload_bytes_max() - Piece::kHeaderBytes, kPieceBytesMax);
}

// Redis has run a refused write just before the disks were full. Often a trim soon makes room.
void Primary::propose_pieces() {
  const Clock::time_point now = context_.loop.now();
  if (refused_) {
    if (now < retry_at_) return;
    retry_at_ = now + kSpaceInterval;
    if (!propose(*refused_)) {
      if (now >= refused_at_ + context_.timeout) fail("a write has found the disks full");
      return;
    }
    refused_.reset();
  }
  while (gate_.cutter.taken() < gate_.cutter.last_cut() && proposed_bytes_ < kProposedBytesMax) {
    auto piece = gate_.cutter.take(piece_bytes_max());
    if (!piece) return;
    if (propose(*piece)) continue;
    refused_ = std::move(piece);
    refused_at_ = retry_at_ = now;
    return;
  }
}

bool Primary::propose(const Cutter::Taken& piece) {
  const std::size_t size_bytes = piece.entry.size() + kProposalBytes;
  auto on_outcome = [size_bytes, ticket = gate_.rounds.begin_confirmation(),
                     end = piece.is_last ? piece.end : 0](Primary& self,
                                                          const Result<Reply>& reply) {
    self.proposed_bytes_ -= size_bytes;
    if (!reply)
      return self.fail("a write was not committed (" + std::string(code_name(reply.error())) + ")");
    if (reply->data != Machine::kAccepted) return self.fail("the log has refused a write");
    self.gate_.rounds.confirm(ticket);
    self.gate_.rounds.commit(end);
  };
  auto post = [&loop = context_.loop, weak = weak_from_this(), on_outcome](Result<Reply> reply) {
    loop.post([weak, on_outcome, outcome = std::move(reply)] {
      if (const auto self = weak.lock()) on_outcome(*self, outcome);
    });
  };
  Future<Result<Reply>> future = context_.replica.propose(piece.entry);
  if (future.ready()) {
    Result<Reply> reply = future.get();
    if (!reply && reply.error() == Errc::kNoSpace) return false;
    post(std::move(reply));
  } else {
    future.then(std::move(post));
  }
  proposed_bytes_ += size_bytes;
  checked_at_ = context_.loop.now();
  return true;
}

void Primary::confirm_by_read() {
  checked_at_ = context_.loop.now();
  auto on_outcome = [ticket = gate_.rounds.begin_confirmation()](Primary& self, bool holds) {
    if (holds) return self.gate_.rounds.confirm(ticket);
    // Redis has no write that is lost, so it can stay. The machine ends it if it was replaced.
    self.gate_.rounds.drop();
    self.pace_ = {};
    self.gate_.open = {};
    self.lost_replies_ = true;
  };
  context_.replica.visit(/*linearizable=*/true, [&loop = context_.loop, weak = weak_from_this(),
                                                 on_outcome](Result<const StateMachine*> machine) {
    const bool holds = machine && static_cast<const Machine*>(*machine)->is_primary();
    loop.post([weak, on_outcome, holds] {
      if (const auto self = weak.lock()) on_outcome(*self, holds);
    });
  });
}

void Primary::release_rounds() {
  // After lost replies, a later one would be taken for the answer to an earlier command.
  while (problem_.empty() && !lost_replies_ && !*holds_replies_) {
    const auto round = gate_.rounds.release();
    if (!round) return;
    pace_.on_release(round->clients, gate_.open.clients());
    round->replies.release();
  }
}

}  // namespace sluice::redis
