// Questions about a list of nodes, and its text in notices.
#pragma once

#include <algorithm>
#include <span>
#include <string>

#include "wire/ids.h"

namespace sluice::shard {

[[nodiscard]] inline bool contains(std::span<const NodeId> nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

/// Returns "2, 3", or "none".
[[nodiscard]] inline std::string list(std::span<const NodeId> nodes) {
  std::string text;
  for (const NodeId node : nodes) {
    text += (text.empty() ? "" : ", ") + std::to_string(node.value());
  }
  return text.empty() ? "none" : text;
}

}  // namespace sluice::shard
