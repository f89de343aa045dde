// Runs the keeper of the names (engine/names) on shard 0, while this node leads group 0.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "engine/group/groups.h"
#include "engine/io/io.h"
#include "engine/names/request.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class NameDesk {
 public:
  /// All outlive this.
  NameDesk(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
           Reporter& reporter);
  ~NameDesk();

  /// Calls `reply` at most once.
  void ask(names::Request request, std::function<void(names::Answer)> reply);
  /// Sends what the keeper has to say. Once in a round.
  void flush() {
    if (office_ != nullptr) [[unlikely]]
      flush_office();
  }
  /// Not inside a handler of the Io.
  void tick();
  /// Not inside a handler either. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const;

 private:
  class Office;

  [[nodiscard]] bool leads() const;
  [[nodiscard]] bool must_distrust() const;
  [[nodiscard]] bool uses_tls() const;
  void open(bool wants_spare);
  void close();
  void flush_office();

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  Reporter& reporter_;
  std::unique_ptr<Office> office_;
  names::Answer refusal_{Errc::kOverloaded};  // while there is no keeper
  std::uint64_t next_open_ns_ = 0;
  bool has_lost_data_;  // by an operator's decision, and the catalogue does not know it yet
  bool stopped_ = false;
};

}  // namespace sluice::shard
