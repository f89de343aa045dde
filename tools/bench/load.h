// The load of a benchmark: entries that go out in a closed or an open loop, and what became of
// them.
//
// Closed loop: a fixed number of entries is without an answer at any time. Open loop: an entry is
// due every 1/rate seconds whatever the cluster does, and its latency counts from the moment it was
// due: a cluster that stalls cannot hide it by being asked less.
//
// Linger: entries that could go out wait until they fill a batch, or until the oldest has waited
// that long. The wait counts as latency.
//
// Nothing is allocated per entry: a tag is a slot of a fixed table.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "engine/client/client.h"
#include "tools/bench/acked_index.h"
#include "tools/bench/groups.h"
#include "tools/bench/payload.h"
#include "tools/bench/timeline.h"
#include "tools/cli/histogram.h"

namespace sluice::tools {

class BenchLoad {
 public:
  struct Options {
    std::uint32_t groups = 1;
    std::uint32_t outstanding = 256;  // entries without an answer, at most
    double rate = 0;                  // entries per second; 0: closed loop
    std::uint32_t timeout_ms = 5000;
    bool producers = false;     // number the entries, so that a retry lands once
    std::uint64_t run_id = 0;   // random; also the seed of everything else here
    std::uint32_t clients = 1;  // they take turns, and each has producers of its own
    BenchGroups ids{};
    std::uint64_t linger_ns = 0;
    std::uint64_t batch_entries = 1;  // with a linger: they fill a batch of one client and group
    double skew = 0;                  // group n gets 1 / n^skew of what the first one gets
  };

  BenchLoad(const Options& options, BenchPayload& payload);

  [[nodiscard]] const Options& options() const { return options_; }
  /// From now on entries are due. `now_ns` is monotonic_ns().
  void start(std::uint64_t now_ns);
  /// Hands the client what is due and has a slot. Call once per loop. `client` is a client::Client,
  /// or whatever else has its append().
  template <class Client>
  void submit(Client& client, std::uint64_t now_ns);
  /// The client that has to send the entry with this tag.
  [[nodiscard]] std::size_t client_of(std::uint64_t tag) const {
    return lane_of(slots_[tag].number) / options_.groups;
  }
  /// The position of its group.
  [[nodiscard]] std::size_t group_of(std::uint64_t tag) const { return slots_[tag].group; }
  /// Nothing falls due from `end_ns` on. Open loop: what was due before and had no slot still goes
  /// out through submit(), so that a stall at the end shows. Closed loop: as stop().
  void finish(std::uint64_t end_ns);
  /// No more entries from now on; those under way get their answers.
  void stop();
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome, std::uint64_t now_ns);

  /// Open loop: when the next entry is due; 0 if none can go anyway.
  [[nodiscard]] std::uint64_t next_due_ns() const;
  /// Open loop: when to call submit() again at the latest; 0 likewise. Entries that are due within
  /// kSliceNs go out together, or the generator would be awake all the time and take the processor
  /// from what it measures. What that adds to their latencies is in the figures.
  [[nodiscard]] std::uint64_t next_turn_ns() const;
  static constexpr std::uint64_t kSliceNs = 50'000;
  /// After finish(): entries were due that did not go out yet.
  [[nodiscard]] bool behind() const { return unsent_now() > 0; }
  [[nodiscard]] bool idle() const { return free_.size() == slots_.size(); }

  /// Latencies since the last take, in ns. An entry without an answer counts with the time that it
  /// waited for one: a cluster that stands still cannot look fast.
  [[nodiscard]] const Histogram& recent() const { return recent_; }
  void take_recent(Histogram& into) {
    into.merge(recent_);
    recent_.clear();
  }

  [[nodiscard]] std::uint64_t acknowledged() const { return acknowledged_; }
  [[nodiscard]] std::uint64_t acknowledged_bytes() const { return acknowledged_bytes_; }
  [[nodiscard]] BenchTimeline& timeline() { return timeline_; }
  /// The acknowledged entries that are not trimmed.
  [[nodiscard]] std::uint64_t remembered() const;
  [[nodiscard]] std::uint64_t refused() const { return refused_; }
  [[nodiscard]] std::uint64_t unknown() const { return unknown_; }
  /// Why entries were refused: the last reason. kOk: none was.
  [[nodiscard]] Errc refusal() const { return refusal_; }
  /// Open loop: were due before finish() and had not gone out at stop().
  [[nodiscard]] std::uint64_t unsent() const { return unsent_; }
  /// The cluster gave one index to two entries: it is broken.
  [[nodiscard]] bool contradicted() const { return contradicted_; }
  /// By group.
  [[nodiscard]] const std::vector<AckedIndex>& acked() const { return acked_; }
  [[nodiscard]] std::vector<AckedIndex>& acked() { return acked_; }

 private:
  struct Slot {
    std::uint64_t number = 0;
    std::uint64_t from_ns = 0;  // its latency counts from here; of a free slot: when it became free
    std::uint32_t group = 0;
  };
  struct Producer {
    ProducerId id;
    Sequence next;
  };
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};
  /// A lane is one client's part of one group.
  [[nodiscard]] std::size_t lane_of(std::uint64_t number) const {
    return number / options_.groups % options_.clients * options_.groups + group_for(number);
  }
  [[nodiscard]] std::uint32_t group_for(std::uint64_t number) const {
    if (shares_.empty()) return static_cast<std::uint32_t>(number % options_.groups);
    // Steps of the golden ratio spread evenly over any stretch of numbers.
    const std::uint64_t place = number * 0x9E37'79B9'7F4A'7C15;
    return static_cast<std::uint32_t>(std::ranges::upper_bound(shares_, place) - shares_.begin());
  }
  [[nodiscard]] std::uint64_t due_ns(std::uint64_t number) const;
  [[nodiscard]] std::uint64_t unsent_now() const;
  /// After finish() nothing can fill a batch any more.
  [[nodiscard]] bool lingers() const { return options_.linger_ns > 0 && end_ns_ == kNever; }
  [[nodiscard]] std::uint64_t full_batches_entries() const {
    return options_.batch_entries * options_.groups * options_.clients;
  }
  /// Returns when the entries that linger go out; 0 if there are none.
  [[nodiscard]] std::uint64_t release_ns() const;
  template <class Client>
  void release(Client& client, std::uint64_t now_ns);
  template <class Client>
  void send(Client& client, std::uint64_t from_ns);
  void renew(Producer& producer);

  const Options options_;
  BenchPayload& payload_;
  bool running_ = false;
  std::uint64_t start_ns_ = 0;
  std::uint64_t end_ns_ = kNever;  // of finish()
  std::uint64_t next_number_ = 0;
  std::vector<std::uint64_t> shares_;  // with a skew: where each further group begins, of 2^64
  std::vector<Slot> slots_;            // by tag
  std::vector<std::uint32_t> free_;    // tags
  std::vector<Producer> producers_;    // by lane
  std::uint64_t producers_made_ = 0;
  std::vector<AckedIndex> acked_;  // by group
  Histogram recent_;
  BenchTimeline timeline_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t acknowledged_bytes_ = 0;
  std::uint64_t refused_ = 0;
  std::uint64_t unknown_ = 0;
  Errc refusal_ = Errc::kOk;
  std::uint64_t unsent_ = 0;
  bool contradicted_ = false;
};

template <class Client>
void BenchLoad::submit(Client& client, std::uint64_t now_ns) {
  if (lingers()) return release(client, now_ns);
  if (options_.rate <= 0) {
    while (running_ && !free_.empty()) send(client, now_ns);
    return;
  }
  for (std::uint64_t due = next_due_ns(); due != 0 && due <= now_ns; due = next_due_ns())
    send(client, due);
}

template <class Client>
void BenchLoad::release(Client& client, std::uint64_t now_ns) {
  for (std::uint64_t at_ns = release_ns(); at_ns != 0 && at_ns <= now_ns; at_ns = release_ns()) {
    while (options_.rate <= 0 && running_ && !free_.empty())
      send(client, slots_[free_.back()].from_ns);
    // Entries beyond the full batches begin the next wait.
    for (std::uint64_t left = full_batches_entries(); left > 0; --left) {
      const std::uint64_t due = next_due_ns();
      if (due == 0 || due > now_ns) return;
      send(client, due);
    }
  }
}

template <class Client>
void BenchLoad::send(Client& client, std::uint64_t from_ns) {
  if (next_number_ > AckedIndex::kNumberMax) return stop();
  const std::uint32_t tag = free_.back();
  free_.pop_back();
  const std::uint64_t number = next_number_++;
  const std::uint32_t group = group_for(number);
  slots_[tag] = {number, from_ns, group};
  client::AppendOptions append;
  append.group = options_.ids.at(group);
  append.timeout_ms = options_.timeout_ms;
  if (options_.producers) {
    Producer& producer = producers_[lane_of(number)];
    append.producer = producer.id;
    append.sequence = producer.next;
    producer.next = append.sequence.next();
  }
  client.append(tag, append, payload_.entry(number, from_ns));
}

}  // namespace sluice::tools
