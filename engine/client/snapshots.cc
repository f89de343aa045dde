// Requests: the pieces of a snapshot (wire/README.md, "State machines").
#include "engine/client/requests.h"
#include "wire/checksum.h"
#include "wire/pieces.h"
#include "wire/version_3.h"

namespace sluice::client {

void Requests::read_snapshot(std::uint64_t tag, const SnapshotOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kSnapshot, tag, options.timeout_ms);
  request.snapshot = options;
  request.group = &router_.group(options.group);
  dispatch(request);
}

void Requests::encode_snapshot(const Request& request, SendBuffer& out) {
  const SnapshotOptions& wanted = request.snapshot;
  auto& envelope = out.envelope();
  envelope.Finish(wire::CreateClientFetch(envelope, request.id, wire::Content::Snapshot,
                                          wanted.group.value(), wanted.index.value(),
                                          wanted.checksum, wanted.offset));
  out.add_frame(kClientFetch);
}

bool Requests::on_snapshot_reply(Connection& connection, const FrameView& frame) {
  if (frame.kind != kClientFetchReply) return false;
  const auto parsed = envelope_as<wire::ClientFetchReply>(frame);
  if (!parsed || (*parsed)->piece_bytes() > frame.batches.size()) return false;
  const wire::ClientFetchReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kSnapshot);
  if (request == nullptr) return true;
  const auto code = static_cast<Errc>(reply.code());
  if (code == Errc::kOverloaded) {
    constexpr std::uint64_t kBusyNs = 20'000'000;
    request->code = code;
    ask_again(*request, kBusyNs);
    return true;
  }
  const auto piece = frame.batches.first(reply.piece_bytes());
  const bool sound = piece.size() == piece_bytes_at(reply.size_bytes(), request->snapshot.offset) &&
                     (piece.empty() || checksum(piece) == reply.piece_checksum());
  if (code == Errc::kOk && !sound) return false;
  end(*request, code == kMissing ? Errc::kTrimmed : code);
  ended_.back().snapshot = {code,
                            Index(reply.index()),
                            Term(reply.term()),
                            reply.batch_checksum(),
                            reply.size_bytes(),
                            reply.checksum(),
                            {piece.begin(), piece.end()}};
  return true;
}

}  // namespace sluice::client
