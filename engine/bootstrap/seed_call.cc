#include "engine/bootstrap/seed_call.h"

#include <optional>
#include <utility>

#include "engine/bootstrap/call.h"
#include "engine/net/frames.h"
#include "wire/bootstrap_generated.h"

namespace sluice::bootstrap {
namespace {

std::optional<Seed> seed_in(const FrameView& frame) {
  if (frame.kind != FrameKind::kBootstrapReply) return std::nullopt;
  const auto reply = envelope_as<wire::BootstrapReply>(frame);
  if (!reply) return std::nullopt;
  const wire::BootstrapReply& said = **reply;
  Seed seed{.cluster_name = flatbuffers::GetString(said.cluster_name()),
            .address = flatbuffers::GetString(said.address()),
            .seeds = {},
            .groups = said.groups(),
            .token = said.token(),
            .problem = flatbuffers::GetString(said.problem()),
            .bootstraps = said.bootstraps()};
  for (std::uint32_t i = 0; i < flatbuffers::VectorLength(said.seeds()); ++i)
    seed.seeds.push_back(said.seeds()->Get(i)->str());
  return seed;
}

}  // namespace

std::expected<Seed, std::string> call_seed(io::Io& io, const std::string& address,
                                           const tls::Context* certificates, std::uint64_t token) {
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateBootstrap(envelope, token));
  std::optional<Seed> seed;
  BlockingCall call(io, address, certificates, net::make_frame(FrameKind::kBootstrap, envelope),
                    [&seed](const FrameView& frame) { seed = seed_in(frame); });
  while (!call.done()) io.run_once();
  if (!seed) return std::unexpected(call.problem());
  return std::move(*seed);
}

}  // namespace sluice::bootstrap
