// A client that appends to every group, one entry after the other, and notes each append that took
// long: what a client sees of a leader change.
//
//   slow_appends HOST:PORT,... CLUSTER GROUPS PAUSE_MS SLOW_US producer|plain
//
// PAUSE_MS passes between an answer and the next append to the same group. Runs until SIGTERM. Then
// prints a line for each append that took SLOW_US or longer: when it began (CLOCK_MONOTONIC, in
// us), its group, how long it took (us) and how it ended: "ok", or the error's name. Last comes
// "appends N".
#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <span>
#include <sstream>
#include <string>
#include <vector>

#include "tools/cli/usage.h"
#include "tools/client/link.h"

namespace sluice::tools {
namespace {

class SlowAppends : private client::Events {
 public:
  explicit SlowAppends(const std::vector<std::string>& arguments) {
    std::istringstream addresses(arguments.at(1));
    for (std::string one; std::getline(addresses, one, ',');) cluster_.cluster.push_back(one);
    cluster_.cluster_id = arguments.at(2);
    groups_.resize(std::stoul(arguments.at(3)));
    pause_ns_ = std::stoull(arguments.at(4)) * 1'000'000;
    slow_us_ = std::stoull(arguments.at(5));
    has_producer_ = arguments.at(6) == "producer";
  }

  void run() {
    Link loop(cluster_, this);
    loop.set_tick_ms(1);
    while (!loop.stopped()) {
      const std::uint64_t now = monotonic_ns();
      for (std::size_t g = 0; g < groups_.size(); ++g) {
        if (groups_[g].due_ns <= now) append(loop.client(), g, now);
      }
      loop.turn();
    }
    for (const std::string& line : slow_) fmt::print("{}\n", line);
    fmt::print("appends {}\n", appends_);
  }

 private:
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};
  struct Group {
    std::uint64_t due_ns = 0;  // kNever: an append is under way
    std::uint64_t began_ns = 0;
    std::uint64_t sequence = 0;
  };

  void append(client::Client& client, std::size_t number, std::uint64_t now) {
    Group& group = groups_[number];
    group.began_ns = now;
    group.due_ns = kNever;
    client::AppendOptions options{.group = GroupId(static_cast<std::uint32_t>(number)),
                                  .timeout_ms = 20'000};
    if (has_producer_) {
      options.producer = ProducerId(number + 1);
      options.sequence = Sequence(++group.sequence);
    }
    client.append(number, options, std::as_bytes(std::span(kEntry)));
  }

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    Group& group = groups_[tag];
    const std::uint64_t now = monotonic_ns();
    const std::uint64_t took_us = (now - group.began_ns) / 1'000;
    const bool ok = outcome.status == client::Status::kOk;
    if (took_us >= slow_us_ || !ok) {
      slow_.push_back(fmt::format("{} {} {} {}", group.began_ns / 1'000, tag, took_us,
                                  ok ? "ok"

                                     : code_name(outcome.code)));
    }
    group.due_ns = now + pause_ns_;
    ++appends_;
  }

  static constexpr std::array<char, 100> kEntry{};
  ClusterOptions cluster_;
  std::vector<Group> groups_;
  std::vector<std::string> slow_;
  std::uint64_t pause_ns_ = 0, slow_us_ = 0, appends_ = 0;
  bool has_producer_ = false;
};

}  // namespace
}  // namespace sluice::tools

int main(int argc, char** argv) {
  try {
    sluice::tools::SlowAppends({argv, argv + argc}).run();
  } catch (const std::exception& error) {
    fmt::print(stderr, "slow_appends: {}\n", error.what());
    return EXIT_FAILURE;
  }
  return EXIT_SUCCESS;
}
