// What the tests of sessions and consumers share.
#pragma once

#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/session.h"
#include "tests/engine/nodes.h"

namespace sluice::client {

using Texts = std::vector<std::string>;

/// Returns the value. An error fails the test, with its message.
template <class T>
T value_of(Future<Outcome<T>> future) {
  Outcome<T> outcome = future.get();
  if (!outcome) throw std::runtime_error(outcome.error().message);
  return *std::move(outcome);
}

template <class T>
Error error_of(Future<Outcome<T>> future) {
  const Outcome<T> outcome = future.get();
  return outcome ? Error{} : outcome.error();
}

inline Texts texts_of(const Batch& batch) {
  Texts texts;
  for (const Entry& entry : batch.entries) texts.emplace_back(entry.text());
  return texts;
}

class SessionFixture : public testing::Test {
 protected:
  static constexpr GroupId kLog{0}, kOffsets{4};

  /// Starts one node, unless the test has started others.
  Session open(SessionOptions options = {.offsets_group = kOffsets, .timeout_ms = 60'000}) {
    if (!nodes_) nodes_.emplace(Nodes::Options{.groups = 5});
    for (std::size_t i = 0; i < nodes_->size(); ++i) {
      options.client.nodes.push_back("127.0.0.1:" + std::to_string(nodes_->node(i)->port()));
    }
    return Session::open(std::move(options)).value();
  }

  std::optional<Nodes> nodes_;
};

}  // namespace sluice::client
