// The calls of a session about the names of groups, on the session's thread.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "engine/session/admin.h"
#include "engine/session/calls.h"

namespace sluice::session {

class NameCalls {
 public:
  /// Destroy it only while it is idle().
  NameCalls(Calls& calls, Admin& admin) : calls_(calls), admin_(admin) {}

  // As Session::find_group() and Session::open_group().
  void find(std::string name, Done<GroupId> done);
  void open(std::string name, std::uint32_t replicas, Done<GroupId> done);

  /// Call it in each loop, unless idle().
  void step();
  [[nodiscard]] bool idle() const { return searches_.empty(); }

 private:
  struct Search {
    std::string name;
    std::optional<std::uint32_t> replicas;  // nothing: it creates no group
    Done<GroupId> done;
    std::uint64_t deadline_ms = 0;
    std::optional<std::uint64_t> retry_at_ms{};
  };
  using Position = std::list<Search>::iterator;

  void begin(Search search);
  void ask(Position search);
  void confirm(Position search, GroupId group);
  void finish(Position search, Outcome<GroupId> outcome);

  Calls& calls_;
  Admin& admin_;
  std::list<Search> searches_;
};

}  // namespace sluice::session
