// Who consumes under which name, who owns which log, and the offsets: the state that the records of
// an offsets group describe. Every session computes the same one, so the rules of apply() are a
// stored format. No IO and no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "engine/session/entry_id.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::session {

/// A random number for each Consumer. 0: nobody.
using MemberId = std::uint64_t;
inline constexpr std::size_t kNameBytesMax = 255;
inline constexpr std::size_t kProcessBytesMax = 80;

/// See offsets.fbs.
struct Record {
  enum class Kind : std::uint8_t {
    kJoin = 1,
    kBeat,
    kLeave,
    kExpire,
    kClaim,
    kRelease,
    kCommit,
    kForget,
    kPart,
    kStopOlder,
  };
  Kind kind = Kind::kBeat;
  std::uint64_t id = 0;
  std::string name{};
  MemberId member = 0;
  std::vector<GroupId> logs{};  // ascending
  bool alone = false;
  std::uint32_t lease_ms = 0;
  MemberId other = 0;
  std::uint64_t token = 0;
  Index index{};
  std::uint32_t part = 0;
  std::uint32_t parts = 0;
  std::string bytes{};
  EntryId entry{};
  std::string process{};
  std::uint64_t forget_after_ms = 0;

  /// A heartbeat of nobody names deleted logs. Sessions of version 0.5.0 pass over it.
  [[nodiscard]] bool drops_logs() const {
    return kind == Kind::kBeat && member == 0 && !logs.empty();
  }
  [[nodiscard]] std::string encode() const;
  /// Errors: kBadMagic or kBadContent, it is no record; kBadVersion, its kind is unknown.
  [[nodiscard]] static Result<Record> decode(std::span<const std::byte> bytes);
  bool operator==(const Record&) const = default;
};

/// The consumers and offsets of one name.
///
/// 1. An owner is a member that wants the log.   2. A place has a token if it has an owner.
/// 3. Each log that a member wants has a place.
struct Team {
  struct Member {
    std::vector<GroupId> logs;  // those that it wants, ascending
    bool alone = false;
    std::uint32_t lease_ms = 0;
    Index seen{};               // of its last record
    std::uint64_t seen_ns = 0;  // the time of that entry
    std::string process{};      // "host:pid", for people
    [[nodiscard]] bool wants(GroupId log) const;
    bool operator==(const Member&) const = default;
  };
  struct Place {
    MemberId owner = 0;
    std::uint64_t token = 0;  // the index of the record that made the owner
    Index next{};             // 0: no offset
    /// The log must have this entry, or the offset is wrong. No verdict depends on it: sessions of
    /// version 0.2.0 leave it out of their commits and checkpoints.
    EntryId entry{};
    bool operator==(const Place&) const = default;
  };
  std::map<MemberId, Member> members;
  std::map<GroupId, Place> places;
  // No verdict depends on these two either.
  std::uint64_t active_ns = 0;        // the time of the last record of a member
  std::uint64_t forget_after_ms = 0;  // as the last member has asked; 0: never
  bool operator==(const Team&) const = default;
};

class Ledger {
 public:
  /// Bounds the places and the logs of all members together.
  static constexpr std::size_t kItemsMax = 65'536;

  /// Returns kOk, or why the record changes no owner and no offset: kFenced, kTooLarge.
  Errc apply(const Record& record, Index index, std::uint64_t time_ns = 0);
  /// Returns an empty team for an unknown name.
  [[nodiscard]] const Team& team(const std::string& name) const;
  [[nodiscard]] const std::map<std::string, Team>& teams() const { return teams_; }
  /// Returns the logs, ascending, that have a place which nobody uses at this time.
  [[nodiscard]] std::vector<GroupId> unused_logs(std::uint64_t time_ns) const;
  /// True if a session of version 0.5.0 may soon refuse a join that this ledger takes, because it
  /// still has the dropped offsets. Its checkpoints would then lack the offsets of that consumer.
  [[nodiscard]] bool must_stop_older() const {
    return dropped_items_ != 0 && items_ + dropped_items_ > kItemsMax / 2 - kItemsMax / 32;
  }
  /// A checkpoint of version 0.2.0 does not say when a name was active. Its own time is the latest
  /// possible one.
  void assume_active(std::uint64_t checkpoint_ns);

  [[nodiscard]] std::string encode() const;
  /// Errors: kBadContent.
  [[nodiscard]] static Result<Ledger> decode(std::span<const std::byte> bytes);
  bool operator==(const Ledger&) const = default;

 private:
  [[nodiscard]] Errc carry_out(const Record& record, Index index, std::uint64_t time_ns);
  [[nodiscard]] Errc join(const Record& record, Index index, std::uint64_t time_ns);
  void drop_logs(const std::vector<GroupId>& logs, std::uint64_t time_ns);
  [[nodiscard]] static std::size_t items_of(const Team& team);

  std::map<std::string, Team> teams_;
  std::size_t items_ = 0;            // of all teams
  std::uint32_t dropped_items_ = 0;  // since the last kStopOlder; no verdict depends on it
};

}  // namespace sluice::session
