// The commands of one client of Sentinel's port, in RESP2 or RESP3. It does no IO.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/proxy/buffer.h"

namespace sluice::redis::sentinel {

/// An address for clients. An IPv6 host has no brackets.
struct Place {
  std::string host{};
  std::uint16_t port = 0;
};

/// Says if a client of this node reaches the primary.
enum class Verdict : std::uint8_t { kUnknown, kServes, kDown };

class Session {
 public:
  /// `name` is the master's, and `master` is where this client reaches this node's Redis port.
  /// `others` returns the Sentinel ports of the other nodes that are up.
  Session(std::string name, Place master, std::function<std::vector<Place>()> others)
      : name_(std::move(name)), master_(std::move(master)), others_(std::move(others)) {}

  void add(std::string_view bytes) { input_.append(bytes); }
  /// Appends the replies to all whole commands. Returns false if it has stopped at a command that
  /// needs a verdict.
  [[nodiscard]] bool answer(Verdict verdict, std::string& out);

  // These append a message for each subscription that matches.
  void tell_switch(std::string& out) const;
  void tell_down(std::string& out) const;
  void tell_sentinel(const Place& other, std::string& out) const;

  [[nodiscard]] bool has_spoken() const { return has_spoken_; }
  [[nodiscard]] bool is_subscriber() const { return !channels_.empty() || !patterns_.empty(); }
  /// True after QUIT and after malformed bytes.
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  using Words = std::vector<std::string>;
  using Names = std::set<std::string>;

  [[nodiscard]] std::string run(const Words& words, bool serves);
  [[nodiscard]] std::string discover(const Words& words, bool serves) const;
  [[nodiscard]] std::string hello(const Words& words);
  [[nodiscard]] std::string subscribe(const Words& words, Names& names);
  [[nodiscard]] std::string unsubscribe(const Words& words, Names& names);
  [[nodiscard]] std::string describe_master() const;
  [[nodiscard]] std::string describe_others() const;
  [[nodiscard]] std::string master_text() const;
  void publish(const std::string& channel, const std::string& message, std::string& out) const;

  // The types that differ between the two protocols. The items are encoded already.
  [[nodiscard]] std::string map(const Words& items) const;
  [[nodiscard]] std::string push(const Words& items) const;
  [[nodiscard]] std::string null(char type) const;

  const std::string name_;
  const Place master_;
  const std::function<std::vector<Place>()> others_;
  Buffer input_;
  Names channels_, patterns_;
  bool has_resp3_ = false, has_spoken_ = false, has_ended_ = false;
};

}  // namespace sluice::redis::sentinel
