#include "engine/group/remembered.h"

#include <array>
#include <cstdint>
#include <cstring>
#include <utility>

#include "wire/check.h"
#include "wire/log_start.h"

namespace sluice::group {
namespace {

constexpr std::uint32_t kByOperator = 2, kByCluster = 4;  // of a demand

std::vector<std::byte> encode_members(const Membership& members) {
  if (members.empty()) return {};
  std::vector<std::byte> configuration, catalogue;
  if (members.configuration) configuration = encode(*members.configuration);
  if (members.catalogue != nullptr) catalogue = catalogue::encode(*members.catalogue);
  return encode_start_fields({configuration, catalogue, members.config, members.deleted,
                              members.has_state, members.machine_version, members.without_data,
                              members.compacted_from});
}

/// Takes them off the front of `bytes`.
Result<Membership> take_members(std::span<const std::byte>& bytes) {
  auto fields = take_start_fields(bytes);
  if (!fields) return fail(fields.error());
  Membership members{.config = std::move(fields->config),
                     .deleted = fields->deleted,
                     .has_state = fields->has_state,
                     .machine_version = fields->machine_version,
                     .without_data = fields->without_data,
                     .compacted_from = fields->compacted_from};
  if (!fields->configuration.empty()) {
    auto configuration = decode_configuration(fields->configuration);
    if (!configuration) return fail(configuration.error());
    members.configuration = std::move(*configuration);
  }
  if (!fields->catalogue.empty()) {
    auto catalogue = catalogue::decode(fields->catalogue);
    if (!catalogue) return fail(catalogue.error());
    members.catalogue = std::make_shared<const catalogue::Catalogue>(std::move(*catalogue));
  }
  return members;
}

}  // namespace

std::vector<std::byte> encode(const raft::Configuration& configuration) {
  const std::array lists{&configuration.voters, &configuration.outgoing, &configuration.learners};
  std::vector<std::uint32_t> numbers{static_cast<std::uint32_t>(configuration.revision),
                                     static_cast<std::uint32_t>(configuration.revision >> 32)};
  for (const auto* list : lists) numbers.push_back(static_cast<std::uint32_t>(list->size()));
  for (const auto* list : lists) {
    for (const NodeId node : *list) numbers.push_back(node.value());
  }
  if (const raft::Demand& demand = configuration.demand; demand.any())
    numbers.push_back((demand.by_operator ? kByOperator : 0) |
                      (demand.by_cluster ? kByCluster : 0));
  if (configuration.wish) {
    numbers.push_back(configuration.wish->pinned);
    numbers.push_back(static_cast<std::uint32_t>(configuration.wish->voters.size()));
    for (const NodeId node : configuration.wish->voters) numbers.push_back(node.value());
  }
  const auto bytes = std::as_bytes(std::span(numbers));
  return {bytes.begin(), bytes.end()};
}

Result<raft::Configuration> decode_configuration(std::span<const std::byte> entry) {
  constexpr std::size_t kCounts = 2, kLists = kCounts + 3, kNumbersMax = 96;  // where they begin
  std::array<std::uint32_t, kNumbersMax> numbers{};
  const std::size_t count = entry.size() / sizeof(std::uint32_t);
  if (entry.size() % sizeof(std::uint32_t) != 0 || count < kLists || count > kNumbersMax) {
    return fail(Errc::kBadContent);
  }
  std::memcpy(numbers.data(), entry.data(), entry.size());
  raft::Configuration configuration;
  configuration.revision = numbers[0] | std::uint64_t{numbers[1]} << 32;
  std::size_t at = kLists, list = kCounts;
  for (auto* nodes : {&configuration.voters, &configuration.outgoing, &configuration.learners}) {
    const std::size_t size = numbers[list++];
    if (size > count - at) return fail(Errc::kBadContent);
    for (const std::size_t end = at + size; at < end; ++at) nodes->emplace_back(numbers[at]);
  }
  if (at < count && numbers[at] != 0 && (numbers[at] & ~(kByOperator | kByCluster)) == 0) {
    configuration.demand = {(numbers[at] & kByOperator) != 0, (numbers[at] & kByCluster) != 0};
    ++at;
  }
  if (count - at >= 2 && numbers[at] <= 1 && numbers[at + 1] == count - at - 2) {
    configuration.wish = raft::Wish{.pinned = numbers[at] != 0};
    for (at += 2; at < count; ++at) configuration.wish->voters.emplace_back(numbers[at]);
  }
  if (at != count || !is_valid(configuration)) return fail(Errc::kBadContent);
  return configuration;
}

std::vector<std::byte> encode_remembered(const Membership& members, const ProducerTable& producers,
                                         Index first, const DataEnd& data_end,
                                         std::size_t bytes_max) {
  std::vector<std::byte> out = encode_members(members);
  SLUICE_CHECK(out.size() + kSnapshotBytesLeast <= bytes_max);
  // That data reaches to the beginning of the log is what a recovery takes for granted.
  const bool has_ever_forgotten = producers.may_have_forgotten(kNoProducer, /*now_ns=*/0);
  if (producers.producer_count() == 0 && !has_ever_forgotten && data_end.last_index == first.prev())
    return out;
  const auto snapshot = producers.encode_below(first, data_end, bytes_max - out.size(),
                                               needs_times(members, producers));
  out.insert(out.end(), snapshot.begin(), snapshot.end());
  return out;
}

Result<Remembered> decode_remembered(std::span<const std::byte> bytes, ProducerTable& producers) {
  auto members = take_members(bytes);
  if (!members) return fail(members.error());
  const auto data_end = producers.restore(bytes);
  if (!data_end) return fail(data_end.error());
  return Remembered{std::move(*members), *data_end};
}

}  // namespace sluice::group
