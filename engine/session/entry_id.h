// An index alone does not name an entry: a log can lose its end and grow again (a restore, a
// recovery, a weak fsync policy). The term and the leader's clock tell the two entries apart.
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice::session {

struct EntryId {
  Index index{};  // 0: no entry
  Term term{};
  std::uint64_t time_ns = 0;  // 0: not known, because the entry was deleted

  [[nodiscard]] bool is_known() const { return index != Index(0); }
  bool operator==(const EntryId&) const = default;
};

}  // namespace sluice::session
