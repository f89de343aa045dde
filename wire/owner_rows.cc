#include "wire/owner_rows.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "wire/printable.h"

namespace sluice {

OwnerRows::OwnerRows(std::size_t count, std::size_t bytes_max)
    : rows_max_(std::min(count, bytes_max / sizeof(wire::OwnerRow))),
      text_bytes_left_(bytes_max - rows_max_ * sizeof(wire::OwnerRow)) {}

void OwnerRows::add(std::size_t row, const GroupOwner& owner) {
  if (owner.kind == GroupOwner::Kind::kNone || rows_.size() == rows_max_ ||
      row > std::numeric_limits<std::uint16_t>::max()) {
    return;
  }
  const std::uint16_t name = number_of(owner.name);
  const std::uint16_t topic = number_of(owner.topic);
  rows_.emplace_back(owner.partition, static_cast<std::uint16_t>(row), name, topic,
                     std::to_underlying(owner.kind), owner.copies_min);
}

std::uint16_t OwnerRows::number_of(const std::string& text) {
  constexpr std::size_t kBesideTextBytes = 12;  // its offset, length and padding
  if (text.empty()) return 0;
  if (const auto known = numbers_.find(text); known != numbers_.end()) return known->second;
  const std::size_t size_bytes = text.size() + kBesideTextBytes;
  if (size_bytes > text_bytes_left_ || texts_.size() == std::numeric_limits<std::uint16_t>::max())
    return 0;
  text_bytes_left_ -= size_bytes;
  texts_.push_back(text);
  return numbers_[text] = static_cast<std::uint16_t>(texts_.size());
}

std::vector<GroupOwner> owners_in(const wire::ClientStatusReply& reply) {
  std::vector<GroupOwner> owners(flatbuffers::VectorLength(reply.groups()));
  if (reply.owners() == nullptr) return owners;
  const auto text = [texts = reply.owner_texts()](std::uint32_t number) {
    if (number == 0 || number > flatbuffers::VectorLength(texts)) return std::string();
    return printable(texts->Get(number - 1)->string_view(), GroupOwner::kTextBytesMax);
  };
  for (const wire::OwnerRow* const row : *reply.owners()) {
    if (row->row() >= owners.size()) continue;
    owners[row->row()] = {static_cast<GroupOwner::Kind>(row->kind()), text(row->name()),
                          text(row->topic()), row->partition(), row->copies_min()};
  }
  return owners;
}

}  // namespace sluice
