#include "tools/listeners/redis/proxy/primary.h"

#include <algorithm>
#include <cstring>
#include <unordered_set>

namespace sluice::redis {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kPieceBytesMax = 256u << 10;
constexpr std::size_t kProposedBytesMax = 8u << 20;     // far below ReplicaOptions::inflight_max
constexpr std::size_t kProposalBytes = 128;             // what a replica counts beside the entry
constexpr std::size_t kStreamBytesMax = 2u << 20;       // the rest stays in Redis
constexpr std::size_t kBusyStreamBytesMax = 64u << 20;  // on_busy() needs all of the stream
constexpr std::uint64_t kUncommittedBytesMax = 16u << 20;
/// Redis' `timeout` must not close the connection for ROLE.
constexpr auto kRoleInterval = 400ms;
constexpr auto kCheckInterval = 1s;
constexpr auto kWriteWait = 2ms;
constexpr auto kBusyInterval = 10ms;
constexpr int kQuietAnswersMin = 3;

/// True if each line is OK or an error, as are the answers to AUTH and SCRIPT KILL.
bool has_only_status_lines(std::string_view bytes) {
  while (bytes.starts_with("+OK\r\n") || (bytes.starts_with('-') && bytes.contains('\n'))) {
    bytes.remove_prefix(bytes.find('\n') + 1);
  }
  return bytes.empty();
}

}  // namespace

Primary::Primary(const Context& context, Promotion promotion)
    : context_(context),
      claim_id_(promotion.claim_id),
      server_(std::move(promotion.server)),
      control_(context.loop, [this](bool is_readable) { on_control(is_readable); }),
      stream_(context.loop, [this](bool is_readable) { on_stream(is_readable); }),
      cutter_(claim_id_, promotion.offset),
      rounds_(promotion.offset) {
  cutter_.add(promotion.channels.stream.input().view());
  control_.open(promotion.channels.control.take_socket());
  stream_.open(promotion.channels.stream.take_socket());
}

void Primary::fail(std::string problem) {
  if (problem_.empty()) problem_ = std::move(problem);
}

std::uint64_t Primary::uncommitted_bytes() const {
  return std::max(cutter_.received(), cutter_.last_cut()) - rounds_.committed();
}

bool Primary::admits_commands() const {
  // Then the stream waits in Redis, and only the next tick's ROLE would show how long it is.
  const bool is_backed_up = proposed_bytes_ >= kProposedBytesMax && !has_stream_room();
  return uncommitted_bytes() < kUncommittedBytesMax && !is_backed_up;
}

bool Primary::has_stream_room() const {
  return cutter_.received() - cutter_.taken() < (busy_ ? kBusyStreamBytesMax : kStreamBytesMax);
}

void Primary::Replies::add(Connection& connection, std::string_view replies) {
  bytes += replies;
  if (!parts.empty() && parts.back().connection.get() == &connection) {
    parts.back().size_bytes += replies.size();
  } else {
    parts.push_back({connection.shared_from_this(), replies.size()});
  }
}

void Primary::hold(Connection& connection, std::string_view replies) {
  open_.add(connection, replies);
}

void Primary::step() {
  if (!problem_.empty()) return;
  propose_pieces();
  // A piece that is still to come confirms the round too.
  if (rounds_.needs_confirmation() && !awaits_offset_ && cutter_.taken() == cutter_.last_cut()) {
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
  const bool is_asked = ::memmem(bytes.data(), bytes.size(), "GETACK", 6) != nullptr;
  cutter_.add(bytes);
  if (is_asked) acknowledge();
  if (stream_.has_ended()) fail("Redis has closed its stream");
}

void Primary::acknowledge() {
  if (stream_.unsent_bytes() > 0) return;
  stream_.send(encode_command({"REPLCONF", "ACK", std::to_string(cutter_.received())}));
}

void Primary::ask_role() {
  const Clock::time_point now = context_.loop.now();
  if (awaits_offset_) {
    if (now >= asked_at_ + context_.silence_max) return fail("Redis does not answer");
    if (!busy_ || now < busy_->ask_at) return;
    busy_->ask_at = Clock::time_point::max();
  } else {
    const bool has_replies =
        !open_.parts.empty() || (!deferred_.parts.empty() && rounds_.size() == 0);
    // Expiry writes without a reply. But mostly a reply follows, and its round takes the write.
    if (has_replies || cutter_.received() <= cutter_.last_cut()) {
      writes_due_at_ = Clock::time_point::max();
    } else {
      writes_due_at_ = std::min(writes_due_at_, now + kWriteWait);
    }
    const bool is_stream_stuck = !has_stream_room() && cutter_.taken() == cutter_.last_cut();
    const bool is_tick = now >= ticked_at_ + kRoleInterval;
    if (has_replies && pace_.is_due(open_.parts.size(), open_.bytes.size(), now)) {
      close_round();
    } else if (now < writes_due_at_ && !is_stream_stuck && !is_tick) {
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
  control_.send("*1\r\n$4\r\nROLE\r\n");
}

void Primary::close_round() {
  pace_.on_close(open_.parts.size());
  closed_ = std::make_shared<Replies>(std::exchange(open_, {}));
  rounds_.close(closed_);
  context_.figures.rounds.fetch_add(1, std::memory_order_relaxed);
}

Clock::time_point Primary::next_step_at() const {
  if (awaits_offset_)
    return std::min(asked_at_ + context_.silence_max,
                    busy_ ? busy_->ask_at : Clock::time_point::max());
  return std::min(writes_due_at_, pace_.due_at().value_or(ticked_at_ + kRoleInterval));
}

void Primary::on_control(bool is_readable) {
  if (is_readable) answer_.append(control_.receive());
  if (control_.has_ended()) return fail("Redis has closed its connection");
  Value role;
  std::string_view rest = answer_.view();
  const Parsed parsed = parse_value(rest, role);
  if (parsed == Parsed::kPartial) return;
  if (parsed == Parsed::kMalformed || !rest.empty()) return fail("a reply of Redis is malformed");
  answer_.consume(answer_.size());
  on_role(role);
}

void Primary::on_role(const Value& role) {
  if (role.is_error() && role.text.starts_with("BUSY")) return on_busy();
  if (role.at(0).text != "master") return fail("Redis is no longer a primary " + role.text);
  take_offset(static_cast<std::uint64_t>(role.at(1).number));
}

/// Without replies, nobody could log in and kill the script. A script adds to the stream only when
/// it ends, and Redis keeps sending earlier bytes meanwhile. So if several answers come and no byte
/// of the stream, then all of it is here.
void Primary::on_busy() {
  while (has_stream_room() && problem_.empty()) {
    const std::uint64_t before = cutter_.received();
    on_stream(/*is_readable=*/true);
    if (cutter_.received() == before) break;
  }
  const bool is_quiet = busy_ && busy_->received == cutter_.received() && has_stream_room();
  busy_ = {context_.loop.now() + kBusyInterval, cutter_.received(),
           is_quiet ? busy_->quiet_answers + 1 : 0};
  if (busy_->quiet_answers < kQuietAnswersMin) return;
  if (closed_) closed_->saw_script = true;
  take_offset(cutter_.received());
}

void Primary::take_offset(std::uint64_t offset) {
  awaits_offset_ = false;
  busy_.reset();
  closed_.reset();
  cutter_.cut(offset);
  rounds_.set_offset(offset);
}

// --- the log -----------------------------------------------------------------------------------

void Primary::propose_pieces() {
  while (cutter_.taken() < cutter_.last_cut() && proposed_bytes_ < kProposedBytesMax) {
    const std::size_t room = context_.host.payload_bytes_max() - Piece::kHeaderBytes;
    const auto piece = cutter_.take(std::min(room, kPieceBytesMax));
    if (!piece) return;
    const std::size_t size_bytes = piece->entry.size() + kProposalBytes;
    proposed_bytes_ += size_bytes;
    checked_at_ = context_.loop.now();
    auto on_outcome = [size_bytes, ticket = rounds_.begin_confirmation(),
                       end = piece->is_last ? piece->end : 0](Primary& self,
                                                              const Result<Reply>& reply) {
      self.proposed_bytes_ -= size_bytes;
      if (!reply)
        return self.fail("a write was not committed (" + std::string(code_name(reply.error())) +
                         ")");
      if (reply->data != Machine::kAccepted) return self.fail("the log has refused a write");
      self.rounds_.confirm(ticket);
      self.rounds_.commit(end);
    };
    context_.replica.propose(piece->entry)
        .then([&loop = context_.loop, weak = weak_from_this(), on_outcome](Result<Reply> reply) {
          loop.post([weak, on_outcome, outcome = std::move(reply)] {
            if (const auto self = weak.lock()) on_outcome(*self, outcome);
          });
        });
  }
}

void Primary::confirm_by_read() {
  checked_at_ = context_.loop.now();
  auto on_outcome = [ticket = rounds_.begin_confirmation()](Primary& self, bool holds) {
    if (holds) return self.rounds_.confirm(ticket);
    // Redis has no write that is lost, so it can stay. The machine ends it if it was replaced.
    self.rounds_.drop();
    self.pace_ = {};
    self.open_ = self.deferred_ = {};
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
  while (problem_.empty() && !lost_replies_) {
    const auto replies = rounds_.release();
    if (!replies) return;
    pace_.on_release((*replies)->parts.size(), open_.parts.size());
    if (!(*replies)->saw_script && !deferred_.parts.empty()) release(std::exchange(deferred_, {}));
    release(**replies);
  }
}

void Primary::release(const Replies& replies) {
  std::unordered_set<const Connection*> waiting;
  for (const Replies::Part& part : deferred_.parts) waiting.insert(part.connection.get());
  std::string_view rest = replies.bytes;
  for (const auto& [connection, size_bytes] : replies.parts) {
    const std::string_view bytes = rest.substr(0, size_bytes);
    rest.remove_prefix(size_bytes);
    // A running script can publish a message about its writes.
    if (replies.saw_script &&
        (waiting.contains(connection.get()) || !has_only_status_lines(bytes))) {
      waiting.insert(connection.get());
      deferred_.add(*connection, bytes);
    } else {
      connection->release(bytes);
    }
  }
}

}  // namespace sluice::redis
