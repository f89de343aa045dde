#include "wire/system_logs.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "wire/address.h"
#include "wire/certificate_name.h"
#include "wire/check.h"

namespace sluice {
namespace {

constexpr std::size_t kBytesMax = 1u << 30;
constexpr std::uint8_t kFirstVersion = 3;  // that has these logs
constexpr std::size_t kVotersMax = 7;
constexpr std::size_t kTextBytesMax = 255, kAddressesBytesMax = 1024;

template <class T>
using Tables = flatbuffers::Vector<flatbuffers::Offset<T>>;
using Numbers = flatbuffers::Vector<std::uint32_t>;

/// Each offset to a table takes 4 bytes, so many offsets to one table cost no more than others.
template <class T>
Result<const T*> root_of(std::span<const std::byte> bytes) {
  SLUICE_CHECK(reinterpret_cast<std::uintptr_t>(bytes.data()) % 8 == 0);
  if (bytes.size() > kBytesMax) return fail(Errc::kTooLarge);
  const auto* const begin = reinterpret_cast<const std::uint8_t*>(bytes.data());
  const auto tables_max = static_cast<flatbuffers::uoffset_t>(bytes.size() / 4);
  flatbuffers::Verifier verifier(begin, bytes.size(), /*max_depth=*/4, tables_max);
  if (!verifier.VerifyBuffer<T>(nullptr)) return fail(Errc::kBadContent);
  return flatbuffers::GetRoot<T>(begin);
}

std::string_view text(const flatbuffers::String* string) {
  return string != nullptr ? string->string_view() : std::string_view{};
}
std::size_t size(const auto* vector) { return vector != nullptr ? vector->size() : 0; }

/// True if the elements are sound, and what key(element) returns rises from one to the next.
template <class T>
bool all_rise(const Tables<T>* tables, auto&& key, auto&& is_sound) {
  for (flatbuffers::uoffset_t i = 0; i < size(tables); ++i) {
    const T& table = *tables->Get(i);
    if (i > 0 && key(*tables->Get(i - 1)) >= key(table)) return false;
    if (!is_sound(table)) return false;
  }
  return true;
}

// --- the cluster log -----------------------------------------------------------------------------

bool are_addresses(std::string_view list) {
  if (list.size() > kAddressesBytesMax) return false;
  for (;;) {
    const std::size_t comma = list.find(',');
    if (!is_address(list.substr(0, comma))) return false;
    if (comma == std::string_view::npos) return true;
    list.remove_prefix(comma + 1);
  }
}

bool are_voters(const Numbers* voters) {
  const std::size_t count = size(voters);
  if (count == 0 || count > kVotersMax || voters->Get(0) == 0) return false;
  for (flatbuffers::uoffset_t i = 1; i < count; ++i) {
    if (voters->Get(i - 1) >= voters->Get(i)) return false;
  }
  return true;
}

bool is_node(const wire::Node& node) {
  const bool named = node.certificate() == nullptr || is_plain_name(text(node.certificate()));
  return node.number() != 0 && node.state() >= wire::NodeState::Serves &&
         node.state() <= wire::NodeState::Lost && are_addresses(text(node.addresses())) &&
         text(node.zone()).size() <= kTextBytesMax && named;
}

bool is_group(const wire::Group& group) {
  return group.number() < kClusterLog.value() && text(group.name()).size() <= kTextBytesMax &&
         are_voters(group.first_voters()) && are_voters(group.voters()) && group.copies() > 0 &&
         group.copies() <= kVotersMax;
}

/// What a state and a change have in common.
bool are_sound(const auto& table) {
  const auto number = [](const auto& each) { return each.number(); };
  return table.version() >= kFirstVersion && all_rise(table.nodes(), number, is_node) &&
         all_rise(table.groups(), number, is_group);
}

}  // namespace

Result<const wire::ClusterState*> read_cluster_state(std::span<const std::byte> bytes) {
  const auto state = root_of<wire::ClusterState>(bytes);
  if (!state) return state;
  const auto* const nodes = (*state)->nodes();
  const auto* const groups = (*state)->groups();
  const bool sound =
      are_sound(**state) &&
      (size(nodes) == 0 || nodes->Get(nodes->size() - 1)->number() < (*state)->next_node()) &&
      (size(groups) == 0 || groups->Get(groups->size() - 1)->number() < (*state)->next_group());
  if (!sound) return fail(Errc::kBadContent);
  return state;
}

Result<const wire::ClusterChange*> read_cluster_change(std::span<const std::byte> bytes) {
  const auto change = root_of<wire::ClusterChange>(bytes);
  if (!change) return change;
  if ((*change)->revision() == 0 || !are_sound(**change)) return fail(Errc::kBadContent);
  return change;
}

}  // namespace sluice
