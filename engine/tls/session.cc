#include "engine/tls/session.h"

#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "engine/tls/openssl.h"

namespace sluice::tls {
namespace {
/// AES-GCM is safe for 2^24.5 records with one key (RFC 8446, section 5.5).
constexpr std::uint64_t kRecordsPerKey = 1u << 23;
}  // namespace

/// OpenSSL reads from input_ and writes to output_. Its own memory BIOs would cost another copy.
struct Session::Callbacks {
  static int read(BIO* bio, char* to, std::size_t size, std::size_t* done) {
    Session& self = *static_cast<Session*>(BIO_get_data(bio));
    auto& input = self.input_;
    BIO_clear_retry_flags(bio);
    *done = std::min(size, input.size());
    if (*done == 0) {
      BIO_set_retry_read(bio);
      return 0;
    }
    std::memcpy(to, input.data(), *done);
    input = input.subspan(*done);
    self.fed_bytes_ += *done;
    return 1;
  }

  static int write(BIO* bio, const char* from, std::size_t size, std::size_t* done) {
    auto& output = static_cast<Session*>(BIO_get_data(bio))->output_;
    const auto* const bytes = reinterpret_cast<const std::byte*>(from);
    output.insert(output.end(), bytes, bytes + size);
    *done = size;
    return 1;
  }

  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static BIO* make_bio() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "sluice");
      if (made == nullptr) return made;
      BIO_meth_set_read_ex(made, read);
      BIO_meth_set_write_ex(made, write);
      BIO_meth_set_ctrl(made, control);
      return made;
    }();
    return method != nullptr ? BIO_new(method) : nullptr;
  }

  /// Called for each certificate of the other side's chain, last for its own.
  static int verify(int is_valid, X509_STORE_CTX* check) {
    const auto* const ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    Session& self = *static_cast<Session*>(SSL_get_app_data(ssl));
    const auto refuse = [&](const char* why) {
      self.problem_ = std::string("its certificate is refused: ") + why;
      if (is_valid == 1) X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
      return 0;
    };
    if (is_valid != 1) {
      return refuse(X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
    }
    if (X509_STORE_CTX_get_error_depth(check) > 0) return 1;
    self.peer_ = name_in(*X509_STORE_CTX_get0_cert(check));
    const std::optional<Name>& own = self.loaded_->name;
    if (!self.peer_) return refuse("it names no node or user");
    if (own && own->origin != self.peer_->origin) return refuse("it is of another cluster");
    if (self.side_ == Side::kClient && !self.peer_->is_node) return refuse("it is not a node's");
    return 1;
  }
};

Session::Session(const Context& context, Side side)
    : loaded_(context.loaded()), side_(side), ssl_(SSL_new(loaded_->ssl.get())) {
  prepare();
  if (!ended_) SSL_set_verify(ssl_, SSL_VERIFY_PEER, Callbacks::verify);
}

Session::Session(std::shared_ptr<ssl_ctx_st> foreign)
    : loaded_(std::make_shared<Context::Loaded>(Context::Loaded{.ssl = std::move(foreign)})),
      side_(Side::kServer),
      ssl_(SSL_new(loaded_->ssl.get())) {
  prepare();
}

void Session::prepare() {
  BIO* const bio = ssl_ != nullptr ? Callbacks::make_bio() : nullptr;
  if (bio == nullptr) {
    ended_ = true;
    problem_ = take_error();
    return;
  }
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_app_data(ssl_, this);
  (side_ == Side::kClient ? SSL_set_connect_state : SSL_set_accept_state)(ssl_);
}

Session::~Session() { SSL_free(ssl_); }

void Session::offer_protocols(std::span<const std::string> names) {
  protocols_.assign(names.begin(), names.end());
}

void Session::allow_tls_1_2() {
  if (ended_) return;
  SSL_set_options(ssl_, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
  if (SSL_set_min_proto_version(ssl_, TLS1_2_VERSION) == 1 &&
      SSL_set_cipher_list(ssl_, "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20") == 1) {
    return;
  }
  ended_ = true;
  problem_ = take_error();
}

std::optional<std::string> Session::common_name() const {
  const X509* const certificate = established_ ? SSL_get0_peer_certificate(ssl_) : nullptr;
  if (certificate == nullptr || SSL_get_verify_result(ssl_) != X509_V_OK) return std::nullopt;
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  std::string name;
  if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return name;
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size > 0) name.assign(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name;
}

std::optional<std::uint64_t> Session::peer_issued_s() const {
  const X509* const certificate = established_ ? SSL_get0_peer_certificate(ssl_) : nullptr;
  return certificate != nullptr ? std::optional(issue_time_of(*certificate)) : std::nullopt;
}

bool Session::is_tls_1_2() const { return SSL_version(ssl_) == TLS1_2_VERSION; }

/// Each name of the list follows its size, in one byte.
const std::string* Session::choose_protocol(std::span<const unsigned char> list) const {
  for (const std::string& name : protocols_) {
    for (auto rest = list; !rest.empty() && rest[0] < rest.size();) {
      if (name == std::string_view(reinterpret_cast<const char*>(rest.data()) + 1, rest[0])) {
        return &name;
      }
      rest = rest.subspan(std::size_t{1} + rest[0]);
    }
  }
  return nullptr;
}

bool Session::has_input() const { return !ended_ && (!input_.empty() || SSL_pending(ssl_) > 0); }

// OpenSSL does not read ahead. It copies one record into its own buffer before it gives any plain
// byte of it, and those are fewer. So the plain bytes never overtake the input.
std::size_t Session::held_bytes() const { return std::min(fed_bytes_, kRecordBytes); }

void Session::shake_hands() {
  if (ended_) return;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_);
  established_ = result == 1;
  if (!established_) note_failure(result);
}

std::size_t Session::read(std::span<std::byte> buffer) {
  ERR_clear_error();
  const std::size_t output_bytes = output_.size();
  std::size_t filled = 0;
  while (filled < buffer.size() && has_input()) {
    std::size_t got = 0;
    if (SSL_read_ex(ssl_, buffer.data() + filled, buffer.size() - filled, &got) != 1) {
      note_failure(0);
      break;
    }
    filled += got;
    fed_bytes_ = 0;
  }
  // OpenSSL declines each renegotiation with an alert, and these could pile up here.
  if (output_.size() > output_bytes && !ended_ && is_tls_1_2()) {
    ended_ = true;
    problem_ = "it asks for a renegotiation";
  }
  return filled;
}

std::size_t Session::write(std::span<const iovec> slices, std::size_t bytes_max) {
  // Small slices share a record. Whole records are encrypted from where they lie.
  std::array<std::byte, kRecordBytes> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  std::size_t gathered = 0, taken = 0;
  for (const iovec& slice : slices) {
    std::span rest(static_cast<const std::byte*>(slice.iov_base),
                   std::min(slice.iov_len, bytes_max - taken));
    taken += rest.size();
    while (!rest.empty()) {
      const auto part = rest.first(std::min(rest.size(), kRecordBytes - gathered));
      rest = rest.subspan(part.size());
      if (part.size() == kRecordBytes) {
        write_record(part);
        continue;
      }
      std::memcpy(record.data() + gathered, part.data(), part.size());
      gathered = (gathered + part.size()) % kRecordBytes;
      if (gathered == 0) write_record(record);
    }
    if (taken == bytes_max) break;
  }
  if (gathered > 0) write_record(std::span(record).first(gathered));
  return taken;
}

std::size_t Session::write(std::span<const iovec> slices, std::size_t bytes_max,
                           std::vector<std::byte>& to_send) {
  to_send.insert(to_send.end(), output_.begin(), output_.end());
  output_.clear();
  output_.swap(to_send);
  const std::size_t taken = write(slices, bytes_max);
  output_.swap(to_send);
  return taken;
}

void Session::write_record(std::span<const std::byte> bytes) {
  if (!problem_.empty()) return;
  if (++records_ % kRecordsPerKey == 0 && !is_tls_1_2())
    SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED);
  if (records_ > 2 * kRecordsPerKey && is_tls_1_2()) {
    ended_ = true;
    problem_ = "its key is used up, and TLS 1.2 cannot change it";
    return;
  }
  std::size_t written = 0;
  if (SSL_write_ex(ssl_, bytes.data(), bytes.size(), &written) == 1) return;
  ended_ = true;
  problem_ = take_error();
}

void Session::take_output(std::vector<std::byte>& bytes) {
  bytes.clear();
  bytes.swap(output_);
}

void Session::note_failure(int result) {
  const int error = SSL_get_error(ssl_, result);
  if (error == SSL_ERROR_WANT_READ) return;
  ended_ = true;
  if (const long why = SSL_get_verify_result(ssl_); why != X509_V_OK && problem_.empty())
    problem_ = std::string("its certificate is refused: ") + X509_verify_cert_error_string(why);
  if (error != SSL_ERROR_ZERO_RETURN && problem_.empty()) problem_ = take_error();
  ERR_clear_error();
}

}  // namespace sluice::tls
