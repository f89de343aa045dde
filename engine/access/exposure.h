// Whether other machines reach a node, and the modes in which it may therefore serve.
#pragma once

#include <expected>
#include <string>

#include "engine/config.h"
#include "engine/io/io.h"
#include "wire/access.h"

namespace sluice::access {

struct Exposure {
  /// Some port of the node or of its listeners is beyond loopback.
  bool is_remote = false;
  /// The first such port that has no login of its own. Empty: there is none.
  std::string address{};
  bool has_certificates = false;
  bool open = false;  // Config::open

  /// The node serves in this mode and in the stricter ones.
  [[nodiscard]] AccessMode loosest_mode() const;
  [[nodiscard]] bool permits(AccessMode mode) const { return mode >= loosest_mode(); }
  /// Why the node does not serve in this mode, for people; empty if it does.
  [[nodiscard]] std::string problem_with(AccessMode mode) const;
  /// The same for a node without data, which does not know its cluster yet. Without certificates
  /// that can only be an open one.
  [[nodiscard]] std::string problem_of_new_node() const;
};

/// Resolves the node's own addresses. Blocks. Errors  one line for people.
[[nodiscard]] std::expected<Exposure, std::string> exposure_of(io::Io& io, const Config& config);

/// True if other machines may reach this address, or another one of the same name.
[[nodiscard]] bool is_beyond_loopback(const io::Endpoint& endpoint);

}  // namespace sluice::access
