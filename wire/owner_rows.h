// The owners of the groups in a status. Each text is sent once, and a group without an owner costs
// nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "wire/group_config.h"
#include "wire/messages_generated.h"

namespace sluice {

class OwnerRows {
 public:
  /// `count` groups have an owner, and the envelope has `bytes_max` of room. If that is too little,
  /// the last texts are left out, and then the last rows.
  OwnerRows(std::size_t count, std::size_t bytes_max);

  /// `row` is the group's position in ClientStatusReply::groups.
  void add(std::size_t row, const GroupOwner& owner);

  [[nodiscard]] const std::vector<wire::OwnerRow>& rows() const { return rows_; }
  [[nodiscard]] const std::vector<std::string>& texts() const { return texts_; }

 private:
  [[nodiscard]] std::uint16_t number_of(const std::string& text);

  std::size_t rows_max_;
  std::size_t text_bytes_left_;
  std::vector<wire::OwnerRow> rows_;
  std::vector<std::string> texts_;
  std::map<std::string, std::uint16_t> numbers_;
};

/// Returns one owner for each of reply.groups().
[[nodiscard]] std::vector<GroupOwner> owners_in(const wire::ClientStatusReply& reply);

}  // namespace sluice
