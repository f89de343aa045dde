// Finds the members when addresses have changed (../ADMISSION.md, "Nodes that have moved"). Shard 0
// calls the seeds and the listed addresses of the voters. Whichever member answers learns this
// node's address, and names those that it knows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "engine/bootstrap/call.h"
#include "engine/io/io.h"
#include "engine/shard/cluster/admission.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/shard_options.h"
#include "wire/frame.h"

namespace sluice::shard {

class Scout {
 public:
  /// All outlive this.
  Scout(io::Io& io, const ShardOptions& options, const Members& members, const Admission& admission)
      : io_(io), options_(options), members_(members), admission_(admission) {}

  void tick();

  /// Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const;

 private:
  [[nodiscard]] bool is_needed() const;
  void call_all();
  [[nodiscard]] std::vector<std::byte> hello() const;
  [[nodiscard]] const tls::Context* certificates() const;
  void on_answer(const FrameView& frame);

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  const Admission& admission_;
  std::map<std::string, bootstrap::Call> calls_;  // by address
  std::uint32_t rounds_ = 0;                      // since it is needed
  std::uint64_t next_ns_ = 0;                     // 0: it is not needed
  bool stopping_ = false;
};

}  // namespace sluice::shard
