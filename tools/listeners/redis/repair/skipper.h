// Feeds a Redis that ignores errors, and names each write that fails.
//
// Redis only counts its errors, so a name takes one round trip for each write. That is too slow for
// a long log. So the later writes go in blocks. If one of those fails, the caller must build
// another Redis, which gets that block one write at a time.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis {

struct SkippedWrite {
  std::uint64_t offset = 0;
  std::string text;  // the beginnings of its words, and Redis' error
};

class Skipper {
 public:
  /// A write belongs to the block of its offset, so the numbers are the same for each Redis.
  using Blocks = std::set<std::uint64_t>;

  explicit Skipper(Blocks failing) : failing_(std::move(failing)) {}

  /// Takes the next bytes of the stream. Adds the blocks to `unnamed` in which writes fail that it
  /// does not return. Throws Error.
  [[nodiscard]] std::vector<SkippedWrite> feed(std::string_view bytes, RedisProcess& redis,
                                               Blocks& unnamed);

 private:
  Blocks failing_;
  std::uint64_t writes_ = 0;
  Framer framer_{Framer::Source::kStream};
  bool is_in_transaction_ = false;
  std::string write_;  // a command or a transaction, as far as it has come
};

}  // namespace sluice::redis
