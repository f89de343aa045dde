// A writer as a database has it: it takes a producer's id over from whoever had it, finds the end
// of the log, and appends from there until somebody takes the id from it. Several share an id, so
// they fence each other all the time.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/shadow_log.h"
#include "engine/simulator/world.h"

namespace sluice::sim {

class Writer {
 public:
  /// Tags of its requests have this bit.
  static constexpr std::uint64_t kTagBit = std::uint64_t{1} << 62;

  /// `number` is that of the client's machine; uids of this writer are its own.
  Writer(World& world, ShadowLog& shadow, std::string name, std::uint64_t number, GroupId group,
         ProducerId id);

  /// Goes on with whatever is next. Unless `draining`, it begins new sessions and appends.
  void step(client::Client& client, bool draining);
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome);
  void on_log_end(const client::LogEndOutcome& outcome);
  [[nodiscard]] bool idle() const { return state_ == State::kResting && in_flight_.empty(); }

 private:
  enum class State : std::uint8_t {
    kResting,  // waits for what is in flight, and a while
    kAsking,   // where the log ends
    kTold,     // and has to begin an epoch
    kBeginning,
    kWriting,
  };
  void append(client::Client& client);
  [[nodiscard]] std::span<const std::byte> payload(Uid uid);

  World& world_;
  ShadowLog& shadow_;
  std::string name_;
  std::uint64_t number_;
  GroupId group_;
  ProducerId id_;
  Random random_;
  State state_ = State::kResting;
  std::uint64_t next_uid_ = 1;
  std::unordered_map<std::uint64_t, Uid> in_flight_;  // by tag
  std::vector<std::byte> buffer_;

  // Of the present session.
  Index acknowledged_before_;  // when it asked for the end
  client::LogEndOutcome end_;
  ProducerEpoch epoch_{};
  Sequence next_{};
  bool conditional_ = false;  // it lets nobody else write between its entries
  bool first_ = false;        // nothing was appended yet
};

}  // namespace sluice::sim
