// What the proxy knows and changes of one client's commands and replies at the primary's Redis. It
// does no IO.
//
// 1. It first learns Redis' id of the connection: it logs in as the node, and then sends RESET.
// 2. It passes pipelined scripts in batches, because each can write any amount.
// 3. It refuses a command by sending another one that Redis refuses. So the error keeps its place,
//    and aborts a transaction. It replaces that error's text as long as it can count the replies.
// 4. It ends with QUIT, whose reply it removes. Redis would drop unsent replies at an end of input.
// 5. It limits wrong passwords. A login whose result it cannot wait for counts as wrong.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/access/guesses.h"
#include "tools/listeners/redis/log/reply_matcher.h"
#include "tools/listeners/redis/proxy/client_list.h"
#include "tools/listeners/redis/proxy/command_queue.h"

namespace sluice::redis {

class Session {
 public:
  /// The part of a Primary that its sessions use.
  struct Shared {
    std::string password;                              // of the node's user
    std::set<std::string, std::less<>> writes, reads;  // Redis' categories: "set", "xgroup|create"
    ClientTable clients;
    access::Guesses guesses;
    bool guards_passwords = false;
    bool refuses_copy = false;
    bool is_full = false;  // the log takes only deletions
    std::size_t piece_bytes_max = 0;
    std::uint64_t offset = 0;  // the last that ROLE has named
    std::uint64_t roles_asked = 0, roles_answered = 0;
    bool wants_role = false;
  };

  Session(std::shared_ptr<Shared> shared, Endpoints endpoints);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// Returns the first bytes for Redis.
  [[nodiscard]] std::string opening() const;

  /// `has_replies`: the proxy still holds some for this client.
  void add_commands(std::string_view bytes, bool has_replies);
  /// Appends the bytes that Redis may get now. `awaits_replies`: the client reads its replies, so
  /// a batch of scripts may wait for those of the one before, and any command for a login.
  void take_commands(std::string& out, bool awaits_replies);
  /// True if take_commands() has kept a command back.
  [[nodiscard]] bool has_waiting_command() const { return commands_.has_part(); }

  /// Returns the bytes for the client. They are in `bytes` or in `room`.
  [[nodiscard]] std::string_view take_replies(std::string_view bytes, std::string& room);
  /// Redis has closed the connection. Returns the last bytes for the client.
  [[nodiscard]] std::string take_last_replies();

  /// Returns a CLIENT KILL once, if Redis allows it to this client. Answer it with answer_kill().
  [[nodiscard]] std::optional<std::vector<std::string>> take_kill();
  [[nodiscard]] std::string answer_kill(std::string reply);

  /// Drops the commands that Redis has not got. Returns the last bytes for Redis.
  [[nodiscard]] std::string_view leave();
  /// After leave(): Redis may see the end of its input.
  [[nodiscard]] bool may_hang_up() const;

  /// 0: not known yet.
  [[nodiscard]] std::uint64_t id() const { return id_; }
  [[nodiscard]] bool has_subscribed() const { return has_subscribed_ && matcher_.has_success(); }
  /// True if the client has sent much, and no reply has shown that it has logged in.
  [[nodiscard]] bool may_flood() const {
    return !matcher_.has_success() && received_bytes_ > 2 * CommandQueue::kWholeBytesMax;
  }
  [[nodiscard]] std::size_t command_bytes() const { return commands_.size_bytes(); }
  [[nodiscard]] std::size_t reply_bytes() const { return replies_.size(); }
  [[nodiscard]] ReplyMatcher& matcher() { return matcher_; }
  [[nodiscard]] const ReplyMatcher& matcher() const { return matcher_; }

 private:
  struct Login {
    std::string user, command;
  };
  /// The change of one reply.
  struct Edit {
    enum class Kind : std::uint8_t { kAddresses, kKill, kRefusal, kAbort, kLogin };
    std::uint64_t number;  // of the command, from 1
    Kind kind;
    std::string_view why{};  // of a refusal
  };
  enum class Killing : std::uint8_t { kNo, kAsksRedis, kAllowed, kRuns };

  [[nodiscard]] bool admits_script(bool awaits_replies);
  void begin_command(std::string& out);
  void begin_kill(std::string& out);
  [[nodiscard]] std::optional<std::string> user_of_login() const;
  void begin_login(std::string& out, std::string user);
  void end_login(bool is_wrong);
  [[nodiscard]] bool is_write() const;
  [[nodiscard]] std::string_view refusal_of_write() const;
  void refuse(std::string& out, std::string_view why);
  void pass(std::string& out, std::string_view bytes);
  void pass(std::string& out, std::string_view bytes, Edit::Kind kind, std::string_view why = {});

  void read_opening(std::string& out);
  void edit_replies(std::string& out);
  [[nodiscard]] std::string edited(const Edit& edit, std::string_view reply);
  void emit(std::string& out, std::string_view bytes);

  const std::shared_ptr<Shared> shared_;
  const Endpoints endpoints_;
  std::uint64_t id_ = 0, received_bytes_ = 0;
  CommandQueue commands_;
  ReplyMatcher matcher_;  // it sees what Redis gets, and what the client gets
  bool drops_rest_ = false, has_subscribed_ = false, has_quit_ = false;
  bool is_in_transaction_ = false, transaction_grows_ = false;
  bool sends_quit_ = false;

  static constexpr std::uint64_t kFirstBatch = 8;
  std::uint64_t batch_max_ = kFirstBatch, batch_scripts_ = 0, batch_offset_ = 0;
  std::uint64_t awaited_role_ = 0;

  Buffer replies_;  // not passed on yet
  std::vector<Edit> edits_;
  std::size_t next_edit_ = 0, scanned_ = 0;
  Framer reply_{Framer::Source::kReplies};  // of the next edit
  Killing killing_ = Killing::kNo;
  std::vector<std::string> kill_;
  std::optional<Login> login_;  // of the Edit::Kind::kLogin that waits
};

}  // namespace sluice::redis
