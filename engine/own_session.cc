// Engine::session(): a session with the cluster of the node in this process.
#include "engine/engine.h"
#include "engine/listener/listener_host.h"
#include "engine/session/session.h"

namespace sluice {

std::expected<client::Session, client::Error> Engine::session(client::SessionOptions options) {
  const std::shared_ptr<ListenerHost> host = listener_host();
  if (host == nullptr)
    return std::unexpected(client::Error{Errc::kShuttingDown, "the node is not in this process"});
  client::Options own = host->client_options();
  client::Options& wanted = options.client;
  wanted.nodes = std::move(own.nodes);
  wanted.cluster_name = std::move(own.cluster_name);
  wanted.cluster_identity = own.cluster_identity;
  if (wanted.credentials.tls_dir.empty())
    wanted.credentials.tls_dir = std::move(own.credentials.tls_dir);
  return client::Session::open(std::move(options));
}

}  // namespace sluice
