#include "tools/bench/clients.h"

#include <string>
#include <utility>

namespace sluice::tools {

BenchClients::BenchClients(const ClusterOptions& target, client::Events& events)
    : events_(events), link_(target, this) {
  const client::Options options = client_options(target);
  while (others_.size() + 1 < target.clients) {
    std::string what;
    auto made = client::Client::make(options, link_.io(), *this, what);
    if (!made) throw UsageError("--cluster: " + what);
    others_.push_back(std::move(*made));
  }
}

/// The clients close together, and each destructor waits for its own.
BenchClients::~BenchClients() {
  closing_ = true;
  for (const auto& client : others_) client->close();
}

void BenchClients::turn() {
  for (const auto& client : others_) client->flush();
  link_.turn();
}

}  // namespace sluice::tools
