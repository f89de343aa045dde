// One side of a TLS connection, without IO: bytes in, bytes out. The version is 1.3, unless a
// server allows 1.2.
//
// When it is established, the other side's certificate has a chain to ca.crt and names the same
// cluster as the own one. A server has shown a node's certificate. A client may have shown none.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/tls/context.h"

struct ssl_st;

namespace sluice::tls {

enum class Side : std::uint8_t { kClient, kServer };

/// The first byte of a TLS connection. No frame begins with it.
inline constexpr std::byte kFirstByte{0x16};

/// The most plain bytes in a record.
inline constexpr std::size_t kRecordBytes = 16u << 10;
/// What OpenSSL adds to them: the header, the type and the tag.
inline constexpr std::size_t kRecordOverheadBytes = 5 + 1 + 16;

class Session {
 public:
  Session(const Context& context, Side side);
  /// A server with certificates that are not the cluster's. Only `foreign` judges the client, and
  /// peer() stays empty.
  explicit Session(std::shared_ptr<ssl_ctx_st> foreign);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// For a server, before the handshake: the protocols that it speaks (ALPN), the preferred one
  /// first. A client that names none of them gets no answer to that question.
  void offer_protocols(std::span<const std::string> names);
  /// For a server, before the handshake: accepts TLS 1.2 too, with ECDHE and an AEAD cipher, and
  /// without renegotiation or resumption.
  void allow_tls_1_2();
  /// Precondition: established().
  [[nodiscard]] bool is_tls_1_2() const;
  /// For OpenSSL: returns the first offered protocol that is in the client's list, or nullptr.
  [[nodiscard]] const std::string* choose_protocol(std::span<const unsigned char> list) const;

  /// Received bytes. They stay where they are while has_input(). Precondition: !has_input().
  void feed(std::span<const std::byte> bytes) { input_ = bytes; }
  /// True if the session can go on without more bytes.
  [[nodiscard]] bool has_input() const;

  /// Returns a bound for the bytes of a record that has come only in part. read() may decrypt into
  /// the buffer of feed(), if the input begins at least so many bytes after the buffer's start.
  /// Precondition: established(), !has_input().
  [[nodiscard]] std::size_t held_bytes() const;

  /// Goes on with the handshake as far as the input allows.
  void shake_hands();
  /// Decrypts as much as there is, and returns its size. Precondition: established().
  [[nodiscard]] std::size_t read(std::span<std::byte> buffer);
  /// Encrypts the front of the slices, and returns its size. Precondition: established().
  [[nodiscard]] std::size_t write(std::span<const iovec> slices, std::size_t bytes_max);
  /// The same, but it appends all bytes to send to `to_send`, whose memory is the caller's.
  [[nodiscard]] std::size_t write(std::span<const iovec> slices, std::size_t bytes_max,
                                  std::vector<std::byte>& to_send);
  /// Moves the bytes to send into `bytes`, and keeps the memory that was there.
  void take_output(std::vector<std::byte>& bytes);

  [[nodiscard]] bool established() const { return established_; }
  /// Nothing more can be read. After a problem(), nothing can be written either.
  [[nodiscard]] bool ended() const { return ended_; }
  /// Why it ended, for people. Empty: the other side closed it.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  /// Precondition: established().
  [[nodiscard]] const std::optional<Name>& peer() const { return peer_; }
  /// Returns the common name of the other side, if it has shown a valid certificate. The name is
  /// empty unless the subject has exactly one.
  [[nodiscard]] std::optional<std::string> common_name() const;
  /// When the certificate of the other side was issued, in seconds since 1970, if it has shown one.
  [[nodiscard]] std::optional<std::uint64_t> peer_issued_s() const;

 private:
  struct Callbacks;

  void prepare();
  void write_record(std::span<const std::byte> bytes);
  void note_failure(int result);

  std::shared_ptr<const Context::Loaded> loaded_;
  Side side_;
  ssl_st* ssl_;
  std::span<const std::byte> input_;
  std::size_t fed_bytes_ = 0;  // that OpenSSL took since it gave plain bytes
  std::vector<std::byte> output_;
  std::optional<Name> peer_;
  std::string problem_;
  std::vector<std::string> protocols_;
  std::uint64_t records_ = 0;  // that were written
  bool established_ = false;
  bool ended_ = false;
};

}  // namespace sluice::tls
