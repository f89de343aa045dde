#include "wire/version_1.h"

#include <cstring>

#include "wire/check.h"
#include "wire/control.h"

namespace sluice {
namespace {

/// True for the entries of the cluster itself that version 1 does not know. Each has a batch of its
/// own, so a no-op can take its index.
bool becomes_noop(BatchView batch) {
  if (batch.kind() == BatchKind::kData || batch.kind() == BatchKind::kNoop) return false;
  return !control_as<Trim>(batch) && !control_as<DeleteGroup>(batch);
}

bool has_batch_of_version_2(std::span<const std::byte> batches) {
  while (batches.size() >= kBatchHeaderBytes) {
    wire::BatchHeader header;
    std::memcpy(&header, batches.data(), sizeof header);
    if (header.version() >= 2) return true;
    if (header.size_bytes() < kBatchHeaderBytes || header.size_bytes() > batches.size()) break;
    batches = batches.subspan(header.size_bytes());
  }
  return false;
}

}  // namespace

BatchOfVersion1::BatchOfVersion1(BatchView batch) {
  SLUICE_CHECK(!batch.is_atomic());
  if (becomes_noop(batch)) {
    BatchBuilder noop(
        head_, {.cluster = batch.cluster(), .group = batch.group(), .kind = BatchKind::kNoop});
    SLUICE_CHECK(noop.append({}));
    head_bytes_ = noop.finish().size_bytes();
  } else if (batch.version() == 1) {
    rest_ = batch.bytes();
    return;
  } else {
    // The field of the producer stays, so each epoch looks like a producer of its own. With the id
    // alone, a reader would take the sequences of a new epoch for duplicates.
    wire::BatchHeader header = batch.header();
    header.mutate_version(1);
    std::memcpy(head_.data(), &header, sizeof header);
    head_bytes_ = sizeof header;
    rest_ = batch.bytes().subspan(sizeof header);
  }
  seal_batch(head_, {.term = batch.term(),
                     .first_index = batch.first_index(),
                     .previous_checksum = batch.previous_checksum(),
                     .timestamp_ns = batch.header().timestamp_ns()});
}

std::size_t BatchOfVersion1::size_for(BatchView batch) {
  return becomes_noop(batch) ? kNoopBytes : batch.size_bytes();
}

bool needs_version_2(const FrameView& frame) {
  switch (frame.kind) {
    case FrameKind::kClientAppend: {
      const auto append = envelope_as<wire::ClientAppend>(frame);
      const auto* const conditions = append ? (*append)->conditions() : nullptr;
      return (conditions != nullptr && conditions->size() > 0) ||
             has_batch_of_version_2(frame.batches);
    }
    case FrameKind::kClientRead: {
      const auto read = envelope_as<wire::ClientRead>(frame);
      return read && (*read)->level() != wire::ReadLevel::Committed;
    }
    case FrameKind::kClientTrim: {
      const auto trim = envelope_as<wire::ClientTrim>(frame);
      return trim && (*trim)->retention() != nullptr;
    }
    default:
      return frame.kind > FrameKind::kClientTrimReply;
  }
}

}  // namespace sluice
