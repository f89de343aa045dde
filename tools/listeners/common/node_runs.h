// Tells a replica that has failed from one that has stopped with its node.
#pragma once

#include <stop_token>

#include "engine/engine.h"

namespace sluice::listeners {

/// Call it after the replica has stopped. It blocks until the node answers or has ended. A time-out
/// says nothing, because a node that ends answers no more before it stops its replicas.
[[nodiscard]] inline bool node_runs(Engine& engine, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const Result<Figures> figures = engine.figures(/*timeout_ms=*/100);
    if (figures || figures.error() != Errc::kTimeout) return figures.has_value();
  }
  return false;
}

}  // namespace sluice::listeners
