#include "engine/session/checkpoints.h"

#include <algorithm>
#include <span>
#include <utility>

namespace sluice::session {
namespace {

constexpr std::size_t kPartBytes = 3584;
constexpr std::size_t kOpenMax = 4;
constexpr std::size_t kCheckpointBytesMax = 32u << 20;  // above that of a full Ledger

}  // namespace

std::vector<Record> split_checkpoint(const Ledger& ledger, Index index, std::uint64_t id) {
  const std::string bytes = ledger.encode();
  const auto count = static_cast<std::uint32_t>((bytes.size() + kPartBytes - 1) / kPartBytes);
  std::vector<Record> parts;
  for (std::uint32_t i = 0; i < count; ++i) {
    parts.push_back({.kind = Record::Kind::kPart,
                     .id = id,
                     .index = index,
                     .part = i,
                     .parts = count,
                     .bytes = bytes.substr(i * kPartBytes, kPartBytes)});
  }
  return parts;
}

std::optional<Checkpoint> CheckpointReader::take(const Record& part) {
  if (part.part == 0) {
    if (open_.size() == kOpenMax) open_.pop_front();
    open_.push_back({.id = part.id, .index = part.index, .parts = part.parts});
  }
  const auto open = std::ranges::find(open_, part.id, &Record::id);
  if (open == open_.end() || open->part != part.part) return std::nullopt;
  if (open->bytes.size() + part.bytes.size() > kCheckpointBytesMax) return std::nullopt;
  open->bytes += part.bytes;
  if (++open->part < open->parts) return std::nullopt;
  auto ledger = Ledger::decode(std::as_bytes(std::span(open->bytes)));
  const Index index = open->index;
  // The entry stays, so that a reader who began later forgets no checkpoint that others complete.
  open->bytes = std::string();
  if (!ledger) return std::nullopt;
  return Checkpoint{std::move(*ledger), index};
}

}  // namespace sluice::session
