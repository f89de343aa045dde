// Commands and snapshots of a Store, without a replica.
#pragma once

#include <string>
#include <string_view>

#include "tools/listeners/etcd/store/store.h"

namespace sluice::etcd::test {

inline std::string command_of(CommandKind kind, const google::protobuf::MessageLite& message) {
  return Command{.kind = kind, .message = message.SerializeAsString()}.encode();
}

inline LogEntry entry_of(std::string_view bytes, std::uint64_t index, std::uint64_t term = 1,
                         std::uint64_t time_ns = 0) {
  return {.index = Index(index),
          .term = Term(term),
          .data = std::as_bytes(std::span(bytes)),
          .time_ns = time_ns};
}

inline std::string bytes_of(Snapshot& snapshot) {
  struct Writer final : SnapshotWriter {
    void write(std::span<const std::byte> part) override {
      bytes.append(reinterpret_cast<const char*>(part.data()), part.size());
    }
    std::string bytes;
  } writer;
  snapshot.write(writer);
  return writer.bytes;
}

/// `target` is a Store or a Machine.
inline std::string snapshot_of(auto& target) { return bytes_of(*target.freeze()); }

struct BytesReader final : SnapshotReader {
  explicit BytesReader(std::string_view bytes) : rest(bytes) {}
  std::size_t read(std::span<std::byte> buffer) override {
    const std::size_t size = rest.copy(reinterpret_cast<char*>(buffer.data()), buffer.size());
    rest.remove_prefix(size);
    return size;
  }
  std::uint64_t remaining_bytes() const override { return rest.size(); }
  LogPosition position() const override { return {}; }
  std::string_view rest;
};

inline void restore(auto& target, std::string_view snapshot) {
  BytesReader reader(snapshot);
  target.restore(reader);
}

}  // namespace sluice::etcd::test
