#include "engine/state/upload.h"

#include <algorithm>

#include "engine/group/compaction_rules.h"
#include "engine/net/frames.h"
#include "engine/serving/client_session.h"
#include "wire/checksum.h"
#include "wire/version_3.h"

namespace sluice::state {
namespace {
/// Clients leave half of the places to nodes.
constexpr std::size_t kRequestsMax = 32;
/// A file stays so long after a request for a piece that is not its last.
constexpr std::uint64_t kKeepNs = 10'000 * kNsPerMs;
}  // namespace

bool Upload::on_request(const Asker& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientFetch>(frame);
  if (!envelope || !frame.batches.empty()) return false;
  const wire::ClientFetch& fetch = **envelope;
  Request request{.from = from,
                  .group = GroupId(fetch.group()),
                  .id = fetch.request_id(),
                  .offset = fetch.offset()};
  const auto found = fetch.content() == wire::Content::Snapshot
                         ? find(request.group, Index(fetch.index()), fetch.checksum())
                         : fail(Errc::kInvalidRequest);
  if (!found) {
    reply(request, found.error());
  } else if (request.offset != 0 && piece_bytes_at(found->size_bytes, request.offset) == 0) {
    reply(request, Errc::kInvalidRequest);
  } else if (requests_.size() >= (from.node != kNoNode ? kRequestsMax : kRequestsMax / 2)) {
    reply(request, Errc::kOverloaded);
  } else {
    keep(*found, from,
         found->size_bytes - request.offset > kPieceBytes ? kKeepNs : context_.election_ns());
    request.snapshot = *found;
    requests_.push_back(request);
    if (task_.done()) task_ = answer_all();
  }
  return true;
}

void Upload::keep(const segments::Snapshot& snapshot, const Asker& asker, std::uint64_t ns) {
  auto& file = all_.at(snapshot.group).stored.at(index_of(snapshot));
  file.wanted_until_ns[{asker.node, asker.client.generation}] = context_.io.now_ns() + ns;
}

Result<segments::Snapshot> Upload::find(GroupId id, Index index, std::uint64_t checksum) {
  if (context_.stopping) return fail(Errc::kShuttingDown);
  const group::Group* const group = context_.groups.find_log(id);
  if (group == nullptr) return fail(context_.groups.why_missing(id));
  if (const auto known = all_.find(id); known != all_.end()) {
    const GroupSnapshots& snapshots = known->second;
    const segments::Snapshot* const newest = snapshots.held();
    if (checksum == 0 && newest != nullptr && index_of(*newest) >= index) return *newest;
    const auto file = snapshots.stored.find(index);
    if (file != snapshots.stored.end() && file->second.snapshot.content_checksum == checksum &&
        file->second.state == GroupSnapshots::Stored::State::kConfirmed) {
      return file->second.snapshot;
    }
  }
  return fail(group::has_state(*group) ? kMissing : Errc::kInvalidRequest);
}

/// A client takes kMissing to mean that the log is all there is. That is wrong if the log continues
/// a base which is damaged, or which this node has yet to fetch, or to accept after its start.
Errc Upload::code_for_missing(const Request& request) const {
  const group::Group* const group = context_.groups.find_log(request.group);
  if (request.from.node != kNoNode || group == nullptr) return kMissing;
  const bool is_damaged_base =
      request.snapshot != segments::Snapshot{} && group::is_compacted(*group);
  return is_damaged_base || group::lacks_base(*group) ? Errc::kDamaged : kMissing;
}

Task Upload::answer_all() {
  for (; !requests_.empty() && !context_.stopping; requests_.pop_front()) {
    const Request request = requests_.front();
    const GroupId group = request.group;
    if (!input_ || input_->snapshot() != request.snapshot) {
      input_.emplace(context_.io, SnapshotPaths{context_.config.data_dir, group}, request.snapshot);
    }
    const int error = co_await input_->read(request.offset);
    if (is_damage(error) && all_.contains(group)) {
      all_.at(group).on_damage(index_of(request.snapshot));
    }
    reply(request, error == 0 ? Errc::kOk : is_damage(error) ? kMissing : Errc::kOverloaded);
  }
  co_return 0;
}

void Upload::reply(const Request& request, Errc code) {
  if (code == kMissing) code = code_for_missing(request);
  const auto piece = code == Errc::kOk ? input_->piece() : std::span<const std::byte>();
  const segments::Snapshot& of = request.snapshot;
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateClientFetchReply(
      envelope, request.id, static_cast<std::uint16_t>(code), index_of(of).value(),
      of.position.prev_term.value(), of.position.prev_checksum, of.size_bytes, of.content_checksum,
      static_cast<std::uint32_t>(piece.size()), checksum(piece)));
  if (request.from.node != kNoNode) {
    context_.send(request.from.node, request.group, kClientFetchReply, envelope, piece);
  } else if (serving::ClientSession* const to = context_.events.find(request.from.client)) {
    const std::size_t padded = (piece.size() + 7) / 8 * 8;
    net::stage_frame(to->connection.out(), kClientFetchReply, envelope, padded);
    if (padded == 0) return;
    const auto room = to->connection.out().stage(padded);
    std::fill(std::copy(piece.begin(), piece.end(), room.begin()), room.end(), std::byte{0});
  }
}

}  // namespace sluice::state
