// What the entries of a benchmark hold: told by their number alone, so that they can be checked
// after reading them back without keeping them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "tools/bench/json_events.h"
#include "tools/bench/shapes.h"

namespace sluice::tools {

/// Entry `number` of a run: the moment when it was due, its number, a check of both that depends on
/// the run's id, then bytes that look random. The tail is a window into one random block, which
/// begins at a place that the number chooses: no two windows of neighbours are equal, and making
/// one costs a copy. With `json`, the block has events in JSON. Then the windows follow each other
/// in a large block, because a codec would find the overlaps of random ones.
///
/// With `shapes`, the number also chooses the size, of at most `entry_bytes`. The user's payloads
/// are the tails, in their order.
class BenchPayload {
 public:
  struct Header {
    std::uint64_t due_ns;  // of monotonic_ns()
    std::uint32_t number;
    std::uint32_t check;
  };
  static constexpr std::size_t kHeaderBytes = sizeof(Header);

  BenchPayload(std::uint64_t run_id, std::size_t entry_bytes, bool json = false,
               std::shared_ptr<const EntryShapes> shapes = {})
      : run_id_(run_id),
        json_(json),
        shapes_(std::move(shapes)),
        block_(std::make_shared<const Block>(json ? json_events(run_id, kJsonStarts + entry_bytes)
                                                  : random_block(run_id, kStarts + entry_bytes))),
        entry_(entry_bytes) {}

  /// The bytes of entry `number`, which is below 2^32; valid until the next call.
  [[nodiscard]] std::span<const std::byte> entry(std::uint64_t number, std::uint64_t due_ns = 0) {
    const auto short_number = static_cast<std::uint32_t>(number);
    const Header header{due_ns, short_number, check_of(due_ns, short_number)};
    std::memcpy(entry_.data(), &header, kHeaderBytes);
    const std::size_t size_bytes = size_of(number);
    std::memcpy(entry_.data() + kHeaderBytes, tail_of(number), size_bytes - kHeaderBytes);
    return {entry_.data(), size_bytes};
  }

  [[nodiscard]] std::size_t size_of(std::uint64_t number) const {
    return shapes_ ? shape_of(number).size_bytes : entry_.size();
  }

  /// Returns nothing if `bytes` do not begin like an entry of this run.
  [[nodiscard]] std::optional<Header> header_of(std::span<const std::byte> bytes) const {
    if (bytes.size() < kHeaderBytes) return {};
    Header header{};
    std::memcpy(&header, bytes.data(), kHeaderBytes);
    if (header.check != check_of(header.due_ns, header.number)) return {};
    return header;
  }

  [[nodiscard]] bool matches(std::uint64_t number, std::span<const std::byte> bytes) const {
    const std::optional<Header> header = header_of(bytes);
    return header && header->number == number && bytes.size() == size_of(number) &&
           std::memcmp(bytes.data() + kHeaderBytes, tail_of(number), bytes.size() - kHeaderBytes) ==
               0;
  }

 private:
  using Block = std::vector<std::byte>;
  static constexpr std::size_t kStarts = 16'384;
  static constexpr std::size_t kJsonStarts = 2'097'143;  // a prime: no size repeats a window early

  [[nodiscard]] static Block random_block(std::uint64_t state, std::size_t size_bytes) {
    Block block(size_bytes);
    for (std::byte& byte : block) {
      state = mix(state + 0x9E3779B97F4A7C15);
      byte = static_cast<std::byte>(state >> 56);
    }
    return block;
  }

  [[nodiscard]] std::uint32_t check_of(std::uint64_t due_ns, std::uint32_t number) const {
    return static_cast<std::uint32_t>(mix(mix(run_id_ ^ due_ns) + number));
  }
  /// Sizes come in a random order, or a group would get the same ones all the time.
  [[nodiscard]] const EntryShapes::Shape& shape_of(std::uint64_t number) const {
    const std::uint64_t turn = shapes_->payloads.empty() ? mix(~number) : number;
    return shapes_->shapes[turn % shapes_->shapes.size()];
  }
  [[nodiscard]] const void* tail_of(std::uint64_t number) const {
    if (shapes_ && !shapes_->payloads.empty())
      return shapes_->payloads.data() + shape_of(number).offset;
    return block_->data() +
           (json_ ? number * (entry_.size() - kHeaderBytes) % kJsonStarts : mix(number) % kStarts);
  }

  /// The finaliser of SplitMix64 (Steele, Lea, Flood 2014).
  static constexpr std::uint64_t mix(std::uint64_t x) {
    x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
    x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
    return x ^ (x >> 31);
  }

  std::uint64_t run_id_;
  bool json_;
  std::shared_ptr<const EntryShapes> shapes_;
  std::shared_ptr<const Block> block_;  // consumers have copies of this object
  std::vector<std::byte> entry_;
};

}  // namespace sluice::tools
