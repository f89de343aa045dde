// The certificates of a node or a client, from a directory:
//
//   ca.crt   the authorities that it trusts
//   tls.crt  its certificate, then those between it and an authority
//   tls.key  its key. Of several keys the fitting one counts, so the files can change one by one.
//
// A client that logs in with a password needs only ca.crt. All functions are thread-safe.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

struct ssl_ctx_st;

namespace sluice::tls {

/// Whose a certificate is.
struct Name {
  std::uint64_t origin = 0;
  bool is_node = false;
  std::string text{};
};

class Context {
 public:
  /// What the files held at one moment. A connection keeps the one that it began with.
  struct Loaded {
    std::shared_ptr<ssl_ctx_st> ssl{};
    std::optional<Name> name{};   // nothing: there is no tls.crt
    std::uint64_t expires_s = 0;  // the earliest end in its chain, since 1970
    std::uint64_t warns_s = 0;    // from then on, that end is near (expiry.h)
  };

  /// Reads the files, and checks that the certificate is valid now. Blocks.
  /// Errors  one line for people.
  [[nodiscard]] static std::expected<std::shared_ptr<Context>, std::string> open(
      const std::string& directory);

  /// Reads the files again. Returns true if they changed. Blocks.
  /// Errors  one line for people; the old certificates stay in use.
  [[nodiscard]] std::expected<bool, std::string> refresh();

  [[nodiscard]] std::shared_ptr<const Loaded> loaded() const;

 private:
  struct Files {
    std::string authorities, chain, keys;
    bool operator==(const Files&) const = default;
  };

  explicit Context(std::string directory) : directory_(std::move(directory)) {}
  [[nodiscard]] std::expected<Files, std::string> read() const;
  [[nodiscard]] static std::expected<Loaded, std::string> load(const Files& files);

  const std::string directory_;
  std::mutex refreshing_;  // guards files_
  Files files_;
  mutable std::mutex mutex_;  // guards loaded_, and is never held across IO
  std::shared_ptr<const Loaded> loaded_;
};

}  // namespace sluice::tls
