#include "segments/number_file.h"

#include <algorithm>
#include <cstring>

#include "wire/checksum.h"

namespace sluice::segments {
namespace {

using Numbers = std::vector<std::uint64_t>;

constexpr std::uint32_t kCleanStopMagic = 0x45554C53;  // "SLUE"
constexpr std::uint32_t kPeersMagic = 0x4E554C53;      // "SLUN"
constexpr std::size_t kHeadNumbers = 4;

std::vector<std::byte> write_numbers(std::uint32_t magic, const Options& options,
                                     const Numbers& numbers) {
  Numbers all{magic | std::uint64_t{options.shard.value()} << 32, 0, options.directory.high,
              options.directory.low};
  all.insert(all.end(), numbers.begin(), numbers.end());
  const auto bytes = std::as_bytes(std::span(all));
  all[1] = checksum(bytes);
  return {bytes.begin(), bytes.end()};
}

Numbers read_numbers(std::uint32_t magic, const Options& options, std::span<const std::byte> file) {
  constexpr std::size_t kSize = sizeof(std::uint64_t);
  if (file.size() / kSize <= kHeadNumbers) return {};
  Numbers numbers(file.size() / kSize - kHeadNumbers);
  std::memcpy(numbers.data(), file.data() + kHeadNumbers * kSize, numbers.size() * kSize);
  return std::ranges::equal(file, write_numbers(magic, options, numbers)) ? numbers : Numbers{};
}

}  // namespace

std::vector<std::byte> write_clean_stop(const Options& options, const CleanStop& stop) {
  return write_numbers(kCleanStopMagic, options,
                       {stop.first_epoch.value(), stop.last_epoch.value(), stop.last_seq.value()});
}

std::optional<CleanStop> read_clean_stop(std::span<const std::byte> file, const Options& options) {
  const Numbers numbers = read_numbers(kCleanStopMagic, options, file);
  if (numbers.size() != 3) return std::nullopt;
  return CleanStop{Epoch(numbers[0]), Epoch(numbers[1]), ChunkSeq(numbers[2])};
}

std::vector<std::byte> write_peers(const Options& options, std::span<const PeerDirectory> peers) {
  Numbers numbers;
  for (const PeerDirectory& peer : peers) {
    numbers.insert(numbers.end(), {peer.directory.high, peer.directory.low,
                                   peer.node.value() | std::uint64_t{peer.version} << 32});
  }
  return write_numbers(kPeersMagic, options, numbers);
}

std::vector<PeerDirectory> read_peers(std::span<const std::byte> file, const Options& options) {
  const Numbers numbers = read_numbers(kPeersMagic, options, file);
  std::vector<PeerDirectory> peers;
  for (std::size_t i = 0; i + 3 <= numbers.size(); i += 3) {
    peers.push_back({NodeId(static_cast<std::uint32_t>(numbers[i + 2])),
                     {numbers[i], numbers[i + 1]},
                     static_cast<std::uint8_t>(numbers[i + 2] >> 32)});
  }
  return peers;
}

}  // namespace sluice::segments
