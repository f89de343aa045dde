#include "engine/storage/identity_version_3.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "engine/storage/identity_generated.h"
#include "segments/signed_header.h"
#include "wire/check.h"

namespace sluice::storage {
namespace {

constexpr std::byte kOldVersion{2}, kNewVersion{3};
constexpr std::uint32_t kIdentityMagic = 0x49554C53;  // "SLUI"
constexpr std::size_t kHeaderBytes = sizeof(Identity) + sizeof(IdentityTail);
static_assert(sizeof(Identity) == 112 && kHeaderBytes == 160);

bool is_version_3(std::span<const std::byte> bytes) {
  return bytes.size() >= kHeaderBytes &&
         std::memcmp(bytes.data(), &kIdentityMagic, sizeof kIdentityMagic) == 0 &&
         bytes[segments::kHeaderVersionOffset] == kNewVersion;
}

}  // namespace

void encode_node_record(const NodeRecord& record, std::span<std::byte> out) {
  SLUICE_CHECK(record.counter > 0);
  encode_identity(record.identity, out);
  const IdentityTail tail(record.counter, record.origin, record.term_ceiling.value(),
                          record.identity.first_stream, /*unused=*/0, record.features.raised,
                          record.features.active);
  std::memcpy(out.data() + sizeof(Identity), &tail, sizeof tail);
  out[segments::kHeaderVersionOffset] = kNewVersion;
  segments::sign_header(out, kHeaderBytes);
}

Result<NodeRecord> decode_node_record(std::span<const std::byte> bytes) {
  if (!is_version_3(bytes)) {
    auto old = decode_identity(bytes);
    if (!old) return fail(old.error());
    return NodeRecord{.identity = std::move(*old)};
  }
  if (!segments::is_signed(bytes, kHeaderBytes)) return fail(Errc::kBadChecksum);
  alignas(8) std::array<std::byte, sizeof(Identity)> copy;
  std::ranges::copy(bytes.first(copy.size()), copy.begin());
  copy[segments::kHeaderVersionOffset] = kOldVersion;
  segments::sign_header(copy, copy.size());
  auto identity = decode_identity(copy);
  if (!identity) return fail(identity.error());
  IdentityTail tail;
  std::memcpy(&tail, bytes.data() + sizeof(Identity), sizeof tail);
  if (tail.counter() == 0 || !has_all(tail.raised(), tail.active())) {
    return fail(Errc::kBadContent);
  }
  identity->first_stream = tail.first_stream();
  return NodeRecord{.identity = std::move(*identity),
                    .counter = tail.counter(),
                    .origin = tail.origin(),
                    .term_ceiling = Term(tail.term_ceiling()),
                    .features = {tail.raised(), tail.active()}};
}

Result<NodeRecord> newer_node_record(const Result<NodeRecord>& a, const Result<NodeRecord>& b) {
  if (!a && !b) return fail(a.error());
  if (!a) return b;
  if (!b) return a;
  const bool same_node = a->identity.directory == b->identity.directory &&
                         a->identity.node == b->identity.node &&
                         a->identity.cluster_name == b->identity.cluster_name;
  if (!same_node || (a->counter == b->counter && !(*a == *b))) return fail(Errc::kDamaged);
  return a->counter >= b->counter ? a : b;
}

}  // namespace sluice::storage
