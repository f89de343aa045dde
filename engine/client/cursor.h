// Reads a group's log in order, as far as it is committed: each entry once, none left out.
//
// One Client::read() returns only a part of the log. A Cursor asks for the parts in order, and its
// state() says when the log ends. Give a tag to ask(), and the outcomes with this tag to take():
//
//   cursor.ask(client, tag);                    // then flush() and run_once(), as always
//
//   void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
//     for (const client::Entry& entry : cursor.take(outcome)) use(entry);
//     if (cursor.state() == client::Cursor::State::kMore) cursor.ask(client, tag);
//   }
//
// Without CursorOptions::node, the client asks another node if one fails. It skips nodes that are
// behind the entries that it has already returned.
//
// A position can lie beyond the end of the log: after a typing error, or after `sluice recover`,
// which loses entries that consumers have read. The entries that come until the log reaches such a
// position would never be returned, so the cursor stops there (kConflict).
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "engine/client/client.h"

#pragma GCC visibility push(default)
namespace sluice::client {

struct CursorOptions {
  GroupId group{};
  Index from{};  // Index(0): the first entry that is kept
  /// Last index to read. Not set: the end of the log, as the first answer has it. See `level`.
  std::optional<Index> end{};
  bool follow = false;              // there is no end: waits for new entries
  NodeId node{};                    // kNoNode: any
  std::uint32_t count_max = 0;      // entries of one answer; 0: all that the node sends
  std::uint32_t timeout_ms = 5000;  // of one read
  std::uint32_t wait_ms = 1000;     // how long a node holds a read for the next entry to commit
  /// kLinearizable: without `end`, the cursor reads all entries that were acknowledged before the
  /// first ask(). Only the first answer needs a majority. kCommitted: it ends where the first
  /// node's knowledge does. A restarted node knows no committed entries until it hears from a
  /// leader.
  ReadLevel level = ReadLevel::kLinearizable;
  /// True: if the entry at next() is deleted, state() is kFailed with the code kTrimmed, and ask()
  /// asks for it again. So a consumer that must have every entry skips none by calling ask() in a
  /// loop. False: state() is kTrimmed, and ask() continues behind the gap.
  bool fail_if_trimmed = false;
  /// Also begins beyond the end of the log, and waits there. The entries before `from` that are
  /// appended meanwhile are left out.
  bool beyond_end = false;
  bool with_counts = false;  // see ReadOptions
};

class Cursor {
 public:
  enum class State : std::uint8_t {
    kMore,     // ask() for the next part
    kEnd,      // take() has returned all entries up to the end; never with `follow`
    kTrimmed,  // the entry at next() is deleted: ask() continues at first_index()
    /// code() has the reason, such as a time-out. ask() tries again at next(). kConflict is final:
    /// the log ends at last_index(), before the entry in front of next().
    kFailed,
  };

  explicit Cursor(const CursorOptions& options);

  /// Begins to read the next part. Precondition: !asked(), and state() is not kEnd.
  void ask(Client& client, std::uint64_t tag);
  /// Takes the outcome of this read. Returns the new entries, which are valid as long as `outcome`.
  [[nodiscard]] std::span<const Entry> take(const ReadOutcome& outcome);

  [[nodiscard]] State state() const { return state_; }
  /// Returns true between ask() and take().
  [[nodiscard]] bool asked() const { return asked_; }
  /// Returns the first index that take() has not returned yet.
  [[nodiscard]] Index next() const { return next_; }
  [[nodiscard]] Index first_index() const { return first_index_; }
  /// Returns the last committed entry, as the last answer has it.
  [[nodiscard]] Index last_index() const { return last_index_; }
  /// Returns true if the last node that answered was behind next(). The state is kMore then, and
  /// the next ask() finds out if the log ends there.
  [[nodiscard]] bool is_unsure() const { return place_ == Place::kDoubted; }
  [[nodiscard]] Errc code() const { return code_; }

 private:
  /// What is known of the entry in front of next_.
  enum class Place : std::uint8_t {
    kNew,      // the caller named it
    kSound,    // the log has it
    kDoubted,  // a node does not have it, and a majority has to say if the log does
    kBeyond,   // the log did not have it
  };

  [[nodiscard]] bool holds(const ReadOutcome& outcome);
  void look_for_end();

  const CursorOptions options_;
  std::optional<Index> end_;
  Index next_;
  Index first_index_;  // of the log, as the last answer has it
  Index last_index_;   // likewise
  Place place_;
  bool at_first_ = false;  // next_ is whatever entry the log begins with
  bool answered_ = false;  // a node has said where the log ends
  bool asked_ = false;
  Errc code_ = Errc::kOk;
  State state_ = State::kMore;
};

}  // namespace sluice::client
#pragma GCC visibility pop
