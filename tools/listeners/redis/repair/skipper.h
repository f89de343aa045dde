// Gives a Redis that ignores errors one write at a time, to name each write that fails.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/child/server.h"
#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis {

struct SkippedWrite {
  std::uint64_t offset = 0;
  std::string text;  // the beginnings of its words, and Redis' error
};

class Skipper {
 public:
  /// Takes the next bytes of the stream. Throws Error.
  [[nodiscard]] std::vector<SkippedWrite> feed(std::string_view bytes, Server& redis);

 private:
  Framer framer_{Framer::Source::kStream};
  bool is_in_transaction_ = false;
  std::string write_;  // a command or a transaction, as far as it has come
};

}  // namespace sluice::redis
