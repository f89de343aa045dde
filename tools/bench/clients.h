// The clients of a load or of consumers. Each has its own connections, and all share one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "tools/client/link.h"

namespace sluice::tools {

class BenchClients : private client::Events {
 public:
  /// Makes `target.clients` of them. `events` gets their appends and reads until the destructor
  /// begins. Throws as Link does.
  BenchClients(const ClusterOptions& target, client::Events& events);
  ~BenchClients() override;

  /// It has client 0.
  [[nodiscard]] Link& link() { return link_; }
  [[nodiscard]] client::Client& operator[](std::size_t number) {
    return number == 0 ? link_.client() : *others_[number - 1];
  }
  /// As Link::turn(), for all clients.
  void turn();

 private:
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    if (!closing_) events_.on_append(tag, outcome);
  }
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override {
    if (!closing_) events_.on_read(tag, outcome);
  }

  client::Events& events_;
  bool closing_ = false;
  Link link_;
  std::vector<std::unique_ptr<client::Client>> others_;
};

}  // namespace sluice::tools
