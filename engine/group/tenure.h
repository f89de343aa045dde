// Who owns a log (wire/README.md, "Tenures"). Only the log decides that, and no clock.
#pragma once

#include "engine/group/group.h"
#include "wire/tenure.h"

namespace sluice::group {

/// Returns the first sequence of the writer at index `last`. kNoWriter: none is open there.
[[nodiscard]] Sequence opening_of(const Group& group, Index last = kWholeLog);
/// Returns the last record up to that index, whether it is in force or not.
[[nodiscard]] const TenureRecord& tenure_record(const Group& group, Index last = kWholeLog);

/// Return the tenure in force, or nullptr. A leader judges requests by the newest one, because
/// what it appends commits after that.
[[nodiscard]] const TenureRecord* newest_tenure(const Group& group);
[[nodiscard]] const TenureRecord* committed_tenure(const Group& group);

/// For a leader: true if it must refuse a trim, a deletion or a change of the options.
/// writer   the opening of the writer that asks; kNoWriter: somebody else does
/// insists  that one overrules the owner
[[nodiscard]] bool is_fenced_out(const Group& group, Sequence writer, bool insists);

}  // namespace sluice::group
