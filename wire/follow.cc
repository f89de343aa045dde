#include "wire/follow.h"

#include <string_view>

#include "wire/check.h"

namespace sluice {

wire::FollowRow encode_row(const LogRow& row, std::string& texts) {
  SLUICE_CHECK(row.name.size() <= 0xFF && row.owner.size() <= 0xFF);
  texts.append(row.name).append(row.owner);
  return {row.commit.index.value(),
          row.commit.term.value(),
          row.data.index.value(),
          row.data.term.value(),
          row.data_sequence.value(),
          row.token,
          row.wanted.value(),
          row.group.value(),
          static_cast<std::uint8_t>(row.name.size()),
          static_cast<std::uint8_t>(row.owner.size()),
          row.voters,
          row.flags};
}

std::optional<std::vector<LogRow>> decode_rows(const wire::ClientFollowReply& reply) {
  std::vector<LogRow> rows;
  if (reply.rows() == nullptr) return rows;
  if (!is_aligned(reply.rows())) return std::nullopt;
  std::string_view texts = flatbuffers::GetStringView(reply.texts());
  rows.reserve(reply.rows()->size());
  for (const wire::FollowRow* row : *reply.rows()) {
    const std::size_t text_bytes = std::size_t{row->name_bytes()} + row->owner_bytes();
    if (text_bytes > texts.size()) return std::nullopt;
    rows.push_back({.group = GroupId(row->group()),
                    .flags = row->flags(),
                    .voters = row->voters(),
                    .commit = {Term(row->commit_term()), Index(row->commit_index())},
                    .data = {Term(row->data_term()), Index(row->data_index())},
                    .data_sequence = Sequence(row->data_sequence()),
                    .token = row->token(),
                    .wanted = Index(row->wanted()),
                    .name = std::string(texts.substr(0, row->name_bytes())),
                    .owner = std::string(texts.substr(row->name_bytes(), row->owner_bytes()))});
    texts.remove_prefix(text_bytes);
  }
  return rows;
}

std::optional<Standby> decode_standby(const flatbuffers::Vector<std::uint8_t>* bytes) {
  if (bytes == nullptr) return std::nullopt;
  const auto all = decode_standbys({bytes->data(), bytes->size()});
  return all && all->size() == 1 ? std::optional(all->front()) : std::nullopt;
}

}  // namespace sluice
