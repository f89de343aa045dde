// Appends the entries of one session to one group: in order, each at most once.
//
// It keeps each entry until its outcome. If an entry fails, the log refuses those behind it, and
// the writer sends them again in the next epoch of its Producer.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "engine/client/producer.h"
#include "engine/session/calls.h"

namespace sluice::session {

class Writer {
 public:
  /// Destroy it only while it is idle(), or after the client is closed.
  Writer(Calls& calls, GroupId group);

  /// `done` runs later, never inside this call.
  void append(std::string data, Done<Index> done);
  /// Sends, begins epochs and checks deadlines. Call it in each loop, unless idle().
  void step();
  [[nodiscard]] bool idle() const;

 private:
  struct Pending {
    std::string data;
    Done<Index> done;
    std::uint64_t deadline_ms = 0;
  };
  using List = std::list<Pending>;

  void begin();
  void take(List::iterator entry, const client::AppendOutcome& outcome);
  static void finish(List& list, List::iterator entry, Outcome<Index> outcome);

  Calls& calls_;
  const GroupId group_;
  client::Producer producer_;
  List sent_;     // without an outcome, or to be sent again; older than all of waiting_
  List waiting_;  // for an open epoch
  std::uint64_t retry_at_ms_ = 0;
};

}  // namespace sluice::session
