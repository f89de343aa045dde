// What the tests of replicas and subscriptions do to a node from outside.
#pragma once

#include <chrono>
#include <optional>
#include <source_location>
#include <stdexcept>
#include <string>
#include <thread>

#include "engine/io/make_io.h"
#include "tests/engine/nodes.h"

namespace sluice {

inline constexpr std::uint32_t kPatienceMs = 60'000;

/// A failure ends the test by an exception, because its next step could block for ever.
inline void wait_until(const std::function<bool()>& condition,
                       const std::source_location caller = std::source_location::current()) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kPatienceMs);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) {
      ADD_FAILURE_AT(caller.file_name(), static_cast<int>(caller.line()))
          << "the condition did not hold within " << kPatienceMs << " ms";
      throw std::runtime_error("wait_until() gave up");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
}

inline std::string payload_of(std::uint64_t sequence, std::size_t size_bytes) {
  return std::string(size_bytes, static_cast<char>('a' + sequence % 26));
}

/// A network client of a node that is alone.
struct Outsider : client::Events {
  explicit Outsider(const Engine& engine, Codec compression = Codec::kNone) {
    client::Options options{.compression = compression};
    options.nodes = {"127.0.0.1:" + std::to_string(engine.port())};
    int error = 0;
    std::string why;
    io = io::make_io({}, error).value();
    client = client::Client::make(options, *io, *this, why).value();
  }
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    EXPECT_EQ(outcome.code, Errc::kOk);
    last = outcome.index;
  }
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override { code = outcome.code; }
  void settle() const {
    for (client->flush(); client->pending() > 0; client->flush()) io->run_once();
  }

  std::unique_ptr<io::Io> io;
  std::unique_ptr<client::Client> client;
  Index last;
  Errc code = Errc::kTimeout;
};

/// Appends entries with the sequences from `first` on, and returns the last index.
inline Index append(const Engine& engine, GroupId group, std::uint64_t count,
                    std::size_t size_bytes, std::uint64_t first = 1,
                    Codec compression = Codec::kNone) {
  Outsider outsider(engine, compression);
  for (std::uint64_t sequence = first; sequence < first + count; ++sequence) {
    outsider.client->append(0, {group, ProducerId(7), Sequence(sequence), kPatienceMs},
                            bytes_of(payload_of(sequence, size_bytes)));
  }
  outsider.settle();
  return outsider.last;
}

/// Without `first` it deletes the group.
inline Errc trim(const Engine& engine, GroupId group, std::optional<Index> first) {
  Outsider outsider(engine);
  first ? outsider.client->trim(0, group, *first, kPatienceMs)
        : outsider.client->delete_group(0, group, kPatienceMs);
  outsider.settle();
  return outsider.code;
}

}  // namespace sluice
