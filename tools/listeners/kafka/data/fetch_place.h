// Finds the shard that can answer a Fetch without the help of another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/data/view_board.h"
#include "tools/listeners/kafka/protocol/data_generated.h"

namespace sluice::kafka {

class Logs;
struct View;

struct FetchPlace {
  struct End {
    ViewBoard::Slot* slot = nullptr;
    Index data_index{};
  };
  std::optional<std::size_t> shard{};  // nothing: the connection's home
  /// If not empty: no partition has records yet, and the first that gets some decides the shard.
  std::vector<End> ends{};
  std::uint64_t wait_ns = 0;  // the request's longest wait
};

/// A request with a session or an error belongs to the connection's home. `view` may be null.
[[nodiscard]] FetchPlace place_of(const FetchRequest& request, const Caller& caller,
                                  const View* view, const Logs& logs);

}  // namespace sluice::kafka
