#include "tests/fuzz/access_decoders.h"

#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "engine/access/changes.h"
#include "engine/access/needs.h"
#include "engine/tls/scram.h"
#include "engine/tls/session.h"
#include "tools/certificates/authority.h"
#include "wire/check.h"

namespace sluice::fuzz {
namespace {

access::State some_users() {
  access::State state =
      access::first_state({.revision = 1, .origin = 7, .mode = AccessMode::kBoth});
  state.users.back().verifier.iterations = access::kIterationsLeast;
  return state;
}

const tls::Context& certificates() {
  static const auto context = [] {
    std::string directory = std::filesystem::temp_directory_path() / "sluice-fuzz-XXXXXX";
    SLUICE_CHECK(mkdtemp(directory.data()) != nullptr);
    const auto authority = tools::Authority::create();
    const auto issued = authority.issue(/*is_node=*/true, "1", /*days=*/30);
    std::ofstream(directory + "/ca.crt") << authority.trusted();
    std::ofstream(directory + "/tls.crt") << issued.chain;
    std::ofstream(directory + "/tls.key") << issued.key;
    auto opened = tls::Context::open(directory);
    std::filesystem::remove_all(directory);
    return opened.value();
  }();
  return *context;
}

test::Bytes seed_of(const auto& content) {
  const auto bytes = std::as_bytes(std::span(content));
  return test::Bytes(bytes.begin(), bytes.end());
}

}  // namespace

/// A handshake of TLS, or the two messages of a password with a newline between them. Neither can
/// succeed without a secret.
void login(std::span<const std::byte> bytes) {
  if (!bytes.empty() && bytes.front() == tls::kFirstByte) {
    tls::Session session(certificates(), tls::Side::kServer);
    if (bytes.size() % 2 == 0) session.allow_tls_1_2();
    session.feed(bytes);
    session.shake_hands();
    SLUICE_CHECK(!session.established());
    return;
  }
  const std::string_view text(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const std::size_t end = text.find('\n');
  SLUICE_CHECK(!tls::read_token(text, some_users()));
  tls::ScramServer server;
  if (text.size() - end > 120) server.use_sha_512();  // its proof is longer
  if (server.first(text.substr(0, end), some_users(), "node"))
    SLUICE_CHECK(!server.last(text.substr(end + 1), some_users()));
}

std::vector<test::Bytes> login_seeds() {
  tls::Session client(certificates(), tls::Side::kClient);
  client.shake_hands();
  std::vector<std::byte> hello;
  client.take_output(hello);
  return {seed_of(hello), seed_of("operator.1800000000." + std::string(43, 'A') + "="),
          seed_of("n,,n=operator,r=0123456789abcdef\nc=biws,r=0123456789abcdefnode,p=" +
                  std::string(43, 'A') + "="),
          seed_of("n,,n=operator,r=0123456789abcdef\nc=biws,r=0123456789abcdefnode,p=" +
                  std::string(86, 'A') + "==")};
}

void users(std::span<const std::byte> bytes) {
  (void)access::decode_state(bytes);
  if (const auto copy = access::decode_copy(bytes))
    (void)access::rights_of(copy->current, {.name = "operator"});
  if (const auto change = access::decode_change(bytes)) {
    (void)access::describe(*change);
    // A state that a node cannot read again would keep it from starting.
    const auto next = access::apply(some_users(), *change, {.name = "operator"});
    if (next) SLUICE_CHECK(access::decode_copy(access::encode(access::Copy{*next})).has_value());
  }
  FrameView frame;
  frame.envelope = bytes;
  for (std::uint8_t kind = 0; kind < 64; ++kind) {
    frame.kind = FrameKind{kind};
    (void)access::request_in(frame);
  }
}

std::vector<test::Bytes> users_seeds() {
  const access::Change add{
      .kind = AccessChangeKind::kAdd, .token = 1, .user = {"anna", {{Grant::kRead, 3, 5}}}};
  access::Change named = add;
  named.user.name_grants = {{Grant::kAdmin, NameKind::kTopic, "a-", true},
                            {Grant::kRead, NameKind::kConsumerGroup, "a"}};
  named.user.verifier = {.iterations = access::kIterationsLeast, .sha_512 = access::Sha512Keys{}};
  const access::State with_names = access::apply(some_users(), named, {.name = "operator"}).value();
  access::Edit edit{{"anna", {{Acl::kRead, AclResource::kTopic, "a-", true}}, {{1000, -1, 0.5, 0}}},
                    {{Acl::kAll, AclResource::kConsumerGroup, "*"}},
                    {{Grant::kAdmin, NameKind::kTopic, "a-", true}}};
  edit.verifier = {.iterations = 8192, .salt = {1, 2, 3}, .sha_512 = access::Sha512Keys{}};
  const access::Change edits{.kind = kChangePrincipals, .token = 2, .edits = {edit}};
  const access::State with_acls = access::apply(with_names, edits, {.name = "operator"}).value();
  return {seed_of(access::encode(add)),
          seed_of(access::encode(named)),
          seed_of(access::encode(edits)),
          seed_of(access::encode(access::Copy{with_acls})),
          seed_of(access::encode_for_client(with_acls)),
          seed_of(access::encode(access::Copy{with_names})),
          seed_of(access::encode(access::Copy{some_users()})),
          seed_of(access::encode_for_client(some_users()))};
}

}  // namespace sluice::fuzz
