// Snapshots of Kafka's state in memory.
#pragma once

#include <string>
#include <string_view>

#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka::test {

inline std::string snapshot_of(const State& state) {
  struct Writer final : SnapshotWriter {
    void write(std::span<const std::byte> part) override {
      bytes.append(reinterpret_cast<const char*>(part.data()), part.size());
    }
    std::string bytes;
  } writer;
  state.write(writer);
  return writer.bytes;
}

inline void restore(State& state, std::string_view snapshot) {
  struct Reader final : SnapshotReader {
    std::size_t read(std::span<std::byte> buffer) override {
      const std::size_t size = rest.copy(reinterpret_cast<char*>(buffer.data()), buffer.size());
      rest.remove_prefix(size);
      return size;
    }
    std::uint64_t remaining_bytes() const override { return rest.size(); }
    LogPosition position() const override { return {}; }
    std::string_view rest;
  } reader;
  reader.rest = snapshot;
  state.read(reader);
}

}  // namespace sluice::kafka::test
