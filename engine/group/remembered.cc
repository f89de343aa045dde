#include "engine/group/remembered.h"

#include <array>
#include <cstdint>
#include <cstring>
#include <utility>

#include "wire/check.h"

namespace sluice::group {
namespace {

/// Stands before the producers' snapshot (producer_snapshot.cc) if there is something to say of
/// members: then configuration and catalogue, each with zeros up to a multiple of 8.
struct MembersHeader {
  std::uint64_t zero;
  std::uint64_t version;
  std::uint32_t configuration_bytes;
  std::uint32_t catalogue_bytes;
  std::uint64_t deleted;
  // From version 4 on:
  std::uint64_t retain_bytes;
  std::uint64_t retain_age_ns;
  // From version 6 on:
  std::uint64_t machine_version;
  // From version 7 on:
  std::uint64_t without_data;
  std::uint64_t has_state;
  // In version 8:
  std::uint64_t compacted_from;
};
static_assert(sizeof(MembersHeader) == 80);
constexpr std::uint64_t kMembersVersion = 4;
/// The same bytes, for a group with a state machine.
constexpr std::uint64_t kWithStateVersion = 5;
/// For a state machine with an active version. It needs the feature kMachineVersions.
constexpr std::uint64_t kWithMachineVersion = 6;
/// For a counted log. It needs the feature kDataCounts.
constexpr std::uint64_t kWithCountVersion = 7;
/// For a compacted log. It needs the feature kCompaction.
constexpr std::uint64_t kCompactedVersion = 8;
constexpr std::size_t kVersion3Bytes = 32, kVersion4Bytes = 48, kVersion6Bytes = 56,
                      kVersion7Bytes = 72;

constexpr std::uint32_t kByOperator = 2, kByCluster = 4;  // of a demand

constexpr std::size_t members_header_bytes(std::uint64_t version) {
  if (version == kCompactedVersion) return sizeof(MembersHeader);
  if (version == kWithCountVersion) return kVersion7Bytes;
  if (version == kWithMachineVersion) return kVersion6Bytes;
  return version == 3 ? kVersion3Bytes : kVersion4Bytes;
}

constexpr std::size_t padded(std::size_t bytes) { return (bytes + 7) & ~std::size_t{7}; }

void put_bytes(std::vector<std::byte>& out, std::span<const std::byte> bytes) {
  out.insert(out.end(), bytes.begin(), bytes.end());
  out.resize(padded(out.size()));
}

std::vector<std::byte> encode_members(const Membership& members) {
  if (members.empty()) return {};
  std::vector<std::byte> configuration, catalogue;
  if (members.configuration) configuration = encode(*members.configuration);
  if (members.catalogue != nullptr) catalogue = catalogue::encode(*members.catalogue);
  const MembersHeader header{0,
                             members.compacted_from != Index{} ? kCompactedVersion
                             : members.without_data            ? kWithCountVersion
                             : members.machine_version != 0    ? kWithMachineVersion
                             : members.has_state               ? kWithStateVersion
                                                               : kMembersVersion,
                             static_cast<std::uint32_t>(configuration.size()),
                             static_cast<std::uint32_t>(catalogue.size()),
                             members.deleted,
                             members.retention.bytes,
                             members.retention.age_ns,
                             members.machine_version,
                             members.without_data.value_or(0),
                             members.has_state,
                             members.compacted_from.value()};
  std::vector<std::byte> out;
  put_bytes(out, std::as_bytes(std::span(&header, 1)).first(members_header_bytes(header.version)));
  put_bytes(out, configuration);
  put_bytes(out, catalogue);
  return out;
}

/// Takes them off the front of `bytes`. Nothing there: an older version, or nothing to say.
Result<Membership> take_members(std::span<const std::byte>& bytes) {
  Membership members;
  MembersHeader header{};
  if (bytes.size() < kVersion3Bytes) return members;
  std::memcpy(&header, bytes.data(), kVersion3Bytes);
  if (header.zero != 0 || header.version < 3 || header.version > kCompactedVersion) {
    return members;
  }
  const std::size_t header_bytes = members_header_bytes(header.version);
  if (bytes.size() < header_bytes) return fail(Errc::kBadSize);
  std::memcpy(&header, bytes.data(), header_bytes);
  members.deleted = header.deleted != 0;
  members.has_state = header.version >= kWithStateVersion;
  members.compacted_from = Index(header.compacted_from);
  if (header.version >= kWithCountVersion) {
    members.without_data = header.without_data;
    members.has_state = header.has_state != 0;
  }
  members.machine_version = static_cast<std::uint32_t>(header.machine_version);
  if (members.machine_version != header.machine_version) return fail(Errc::kBadContent);
  if (header.version >= kMembersVersion) {
    members.retention = {header.retain_bytes, header.retain_age_ns};
  }
  std::span<const std::byte> rest = bytes.subspan(header_bytes);
  const std::size_t configuration_bytes = padded(header.configuration_bytes);
  const std::size_t catalogue_bytes = padded(header.catalogue_bytes);
  if (configuration_bytes > rest.size() || catalogue_bytes > rest.size() - configuration_bytes) {
    return fail(Errc::kBadSize);
  }
  if (header.configuration_bytes > 0) {
    auto configuration = decode_configuration(rest.first(header.configuration_bytes));
    if (!configuration) return fail(configuration.error());
    members.configuration = std::move(*configuration);
  }
  rest = rest.subspan(configuration_bytes);
  if (header.catalogue_bytes > 0) {
    auto catalogue = catalogue::decode(rest.first(header.catalogue_bytes));
    if (!catalogue) return fail(catalogue.error());
    members.catalogue = std::make_shared<const catalogue::Catalogue>(std::move(*catalogue));
  }
  bytes = rest.subspan(catalogue_bytes);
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
                                         std::size_t bytes_max, bool with_times) {
  std::vector<std::byte> out = encode_members(members);
  SLUICE_CHECK(out.size() + kSnapshotBytesLeast <= bytes_max);
  // That data reaches to the beginning of the log is what a recovery takes for granted.
  const bool has_ever_forgotten = producers.may_have_forgotten(kNoProducer, /*now_ns=*/0);
  if (producers.producer_count() == 0 && !has_ever_forgotten && data_end.last_index == first.prev())
    return out;
  // Other logs keep the format that older programs read.
  with_times &= producers.has_idempotent() || members.without_data.has_value();
  const auto snapshot = producers.encode_below(first, data_end, bytes_max - out.size(), with_times);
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
