#include "engine/serving/read_plan.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace sluice::serving {
namespace {

auto place_of(const Lack& lack) { return std::pair(lack.location().epoch, lack.location().offset); }

/// Moves on to the log's next batch. False: it is not wanted, or does not follow in this segment.
bool advance(Lack& lack) {
  const segments::Location& last = lack.location();
  if (last.size_bytes >= lack.bytes_left || ++lack.position == lack.index->batch_count())
    return false;
  lack.bytes_left -= last.size_bytes;
  const auto& next = lack.index->batch(lack.position);
  return next.folded == 0 && next.location.epoch == last.epoch &&
         next.location.offset > last.offset;
}

}  // namespace

void plan_read(storage::ReadWindow& window, std::span<Lack> lacks, ChunkSeq written) {
  std::ranges::make_heap(lacks, std::greater{}, place_of);
  window.plan(lacks.front().location(), written);
  do {
    std::ranges::pop_heap(lacks, std::greater{}, place_of);
    if (advance(lacks.back())) {
      std::ranges::push_heap(lacks, std::greater{}, place_of);
    } else {
      lacks = lacks.first(lacks.size() - 1);
    }
  } while (!lacks.empty() && window.add(lacks.front().location()));
}

}  // namespace sluice::serving
