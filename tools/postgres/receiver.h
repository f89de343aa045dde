// Receives a server's write-ahead log into a group, as its synchronous standby.
//
// What the group has decides where a server may go on (admit()). A server of an older timeline, or
// one that lacks what the group has, is refused: its commits would be lost, or others' were.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/postgres/history.h"
#include "tools/postgres/log.h"
#include "tools/postgres/server.h"

namespace sluice::postgres {

class Receiver {
 public:
  /// Bytes that were received and are not committed yet. Above it the server waits.
  static constexpr std::uint64_t kInflightBytesMax = 32u << 20;

  struct Events {
    /// A line for people.
    std::function<void(const std::string&)> say;
    /// Behind a gap, asked until it says yes: is there a backup from `since` or later? Commits wait
    /// meanwhile, for nothing would bring them back. Not set: they do not wait.
    std::function<bool(const WalPosition& since)> is_restorable;
    /// After each turn of the loop: how far the log is, and how far the server.
    std::function<void(Lsn committed, Lsn server)> on_progress;
  };

  /// `server` and `log` outlive the receiver. `who` names it in the log.
  Receiver(Server& server, Log& log, std::string who, Events events);

  /// Connects and receives, until one of these is thrown:
  /// ServerAway, Interrupted  call it again, after a pause
  /// Fenced                   the log has another owner
  /// tools::Failure           this server's log does not belong into the group, and why
  void run();

 private:
  /// Where to go on. `last` is the last record of the log, read before the server was asked for
  /// `state`. Throws Failure, Fenced.
  [[nodiscard]] WalPosition admit(const ServerState& state, const std::optional<LogRecord>& last);
  /// Thrown to connect again at once: the server learns our role when we connect, or the log is
  /// ours now and has more than was known before.
  struct Again {};
  enum class Start : std::uint8_t {
    kCompared,   // the server sends the end of the log once more, and it must be the same
    kTrusted,    // it has removed that
    kBehindGap,  // and what follows
  };
  void begin(Start start, const std::string& why);
  void give_way(const ServerState& state, const std::optional<LogRecord>& last);
  void forget_other();
  void refuse_if_replaced(const ServerState& state);
  void receive(const ServerState& state, const WalPosition& from, Start start);
  [[nodiscard]] WalPosition whole_since(const WalPosition& from, bool gap);
  void expect_known(const WalPosition& end);
  [[nodiscard]] std::vector<std::byte> compare_known(const WalPosition& end);
  [[nodiscard]] bool is_unbridged();
  void mark();
  void take_message(const ServerMessage& message);
  void take_wal(std::span<const std::byte> data);
  void confirm();

  struct Sent {
    std::uint64_t record = 0;  // counted from own()
    Lsn end;
    std::uint64_t size_bytes = 0;
  };

  Server& server_;
  Log& log_;
  const std::string who_;
  const Events events_;
  std::set<std::string> said_;  // advice
  Index admitted_at_;           // the last record when admit() decided
  /// Another receiver was at work behind this record.
  std::optional<Index> other_since_;
  bool other_found_ = false;  // its mark is in the log
  /// What it had to do when this one looked last.
  Index other_last_;
  Lsn other_due_;
  // Of the present connection.
  std::optional<RecordWriter> records_;
  std::uint32_t segment_bytes_ = 0;
  std::string history_;  // text of the present timeline
  WalPosition since_;    // the log has no gap from here on
  WalPosition at_;       // end of what was appended
  /// The end of the log before this connection: the server must send the same bytes.
  std::vector<std::byte> known_;
  Lsn server_end_;  // as far as the server has told
  Lsn confirmed_;
  bool answer_due_ = false;
  Server::Role role_ = Server::Role::kStandby;
  Timeline server_timeline_;
  std::deque<Sent> sent_;
  std::uint64_t inflight_bytes_ = 0;
};

}  // namespace sluice::postgres
