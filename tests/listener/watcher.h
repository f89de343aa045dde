// What the tests of listeners share: a local client that watches groups, and a client as the node.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "engine/io/make_io.h"
#include "engine/listener/listener_host.h"
#include "tests/engine/nodes.h"

namespace sluice {

class Watcher : public Heard {
 public:
  explicit Watcher(Engine& engine, LocalOptions options = {}) {
    options.watch_groups = true;
    client = std::move(engine.local_client(options, *this).value());
  }

  void on_read(std::uint64_t, LocalReadOutcome&& outcome) override {
    reads.push_back(std::move(outcome));
  }
  void on_group(const GroupView& view) override { views[view.group] = view; }

  /// Runs the events until `holds` is true. False: that did not happen within a minute.
  template <class F>
  [[nodiscard]] bool until(F&& holds) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    for (client->poll(); !holds(); client->poll()) {
      if (std::chrono::steady_clock::now() > end) return false;
      client->wait(10);
    }
    return true;
  }
  [[nodiscard]] bool until_led_by(NodeId node, GroupId group = {}) {
    return until([&] { return views[group].leader == node; });
  }

  LocalReadOutcome read(const LocalRead& what) {
    EXPECT_EQ(client->read(0, what), Errc::kOk);
    settle(*client);
    return std::move(reads.back());
  }
  /// Appends an atomic batch without a producer. If the node has lost the leadership, it tries
  /// again.
  client::AppendOutcome append(std::string_view payload, std::uint32_t records = 1,
                               GroupId group = {}) {
    EXPECT_TRUE(until([&] {
      EXPECT_EQ(client->append_atomic(++tag, {.group = group}, bytes_of(payload), records),
                Errc::kOk);
      settle(*client);
      return status(tag) == client::Status::kOk || code(tag) == Errc::kTooLarge;
    }));
    return outcomes.at(tag);
  }

  std::uint64_t tag = 0;
  std::vector<LocalReadOutcome> reads;
  std::map<GroupId, GroupView> views;
  std::unique_ptr<LocalClient> client;
};

/// A client with ListenerHost::client_options().
class NodeClient : private client::Events {
 public:
  explicit NodeClient(Engine& engine) {
    int error = 0;
    std::string what;
    io_ = std::move(io::make_io({}, error).value());
    auto options = engine.listener_host()->client_options();
    options.batch_bytes_max = 16u << 20;
    client_ = std::move(client::Client::make(options, *io_, *this, what).value());
  }

  /// Lets `ask` make one request, and returns its code.
  template <class F>
  Errc run(F&& ask) {
    code_.reset();
    ask(*client_);
    while (!code_) {
      client_->flush();
      io_->run_once();
    }
    return *code_;
  }

 private:
  void on_append(std::uint64_t, const client::AppendOutcome& end) override { code_ = end.code; }
  void on_trim(std::uint64_t, const client::TrimOutcome& end) override { code_ = end.code; }
  void on_transfer(std::uint64_t, const client::TransferOutcome& end) override { code_ = end.code; }

  std::optional<Errc> code_;
  std::unique_ptr<io::Io> io_;
  std::unique_ptr<client::Client> client_;
};

inline constexpr std::uint32_t kPatienceMs = 60'000;

}  // namespace sluice
