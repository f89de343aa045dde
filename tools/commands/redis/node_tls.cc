#include "tools/commands/redis/node_tls.h"

#include <array>

#include "engine/tls/session.h"
#include "tools/cli/errors.h"

namespace sluice::tools {
namespace {

class NodeCipher final : public redis::Cipher {
 public:
  NodeCipher(const tls::Context& context, tls::Side side) : session_(context, side) {}

  bool decrypt(std::string_view received, std::string& plain, std::string& to_send) override {
    if (session_.ended()) return false;
    session_.feed(std::as_bytes(std::span(received)));
    if (!session_.established()) session_.shake_hands();
    if (!has_node() && on_handshake) report_problem();
    if (session_.established() && !has_node()) return false;
    std::array<char, 16u << 10> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    while (session_.established() && session_.has_input()) {
      plain.append(record.data(), session_.read(std::as_writable_bytes(std::span(record))));
    }
    if (has_node() && !early_.empty()) write(std::exchange(early_, {}));
    take_output(to_send);
    return !session_.ended();
  }

  void encrypt(std::string_view plain, std::string& to_send) override {
    if (has_node()) {
      write(plain);
    } else {
      if (early_.empty()) session_.shake_hands();
      early_ += plain;
    }
    take_output(to_send);
  }

 private:
  [[nodiscard]] bool has_node() const {
    return session_.established() && session_.peer() && session_.peer()->is_node;
  }

  void report_problem() {
    const std::string problem =
        session_.established() ? "only a node may use the forwarding port" : session_.problem();
    if (!problem.empty()) std::exchange(on_handshake, nullptr)(problem);
  }

  void write(std::string_view plain) {
    const iovec slice{const_cast<char*>(plain.data()), plain.size()};
    (void)session_.write({&slice, 1}, plain.size());
  }

  void take_output(std::string& to_send) {
    std::vector<std::byte> output;
    session_.take_output(output);
    to_send.append(reinterpret_cast<const char*>(output.data()), output.size());
  }

  tls::Session session_;
  std::string early_;
};

}  // namespace

void use_node_tls(redis::ProxyOptions& proxy, const std::string& tls_dir,
                  const std::shared_ptr<ListenerHost>& host) {
  const auto opened = tls::Context::open(tls_dir);
  if (!opened) throw Failure(opened.error());
  const auto maker = [&](tls::Side side) -> redis::MakeCipher {
    return [context = *opened, host, side,
            refresh_at = redis::Clock::time_point()]() mutable -> std::unique_ptr<redis::Cipher> {
      if (host->client_options().credentials.tls_dir.empty()) return nullptr;
      if (const auto now = redis::Clock::now(); now >= refresh_at) {
        const bool is_usable = context->refresh().has_value();  // the node reports a problem
        // The port must not be behind the node. But dials come in crowds, and bad files are parsed.
        if (side == tls::Side::kClient || !is_usable) refresh_at = now + std::chrono::seconds(1);
      }
      return std::make_unique<NodeCipher>(*context, side);
    };
  };
  proxy.dial_cipher = maker(tls::Side::kClient);
  proxy.accept_cipher = maker(tls::Side::kServer);
}

}  // namespace sluice::tools
