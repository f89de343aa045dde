// The directory of `sluice tls`:
//
//   authority.pem          the authority, with its secret key
//   node-NAME, user-NAME   a --tls-dir for each holder of a certificate
//   public                 a --tls-dir with ca.crt alone, for logins by password
//
// Each --tls-dir can be used at every moment of a change, and after a crash in it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace sluice::tools {

class Authority;

/// All functions throw Failure or std::filesystem::filesystem_error.
class CertificateStore {
 public:
  struct Holder {
    bool is_node = false;
    std::string name;
    /// For a node's next certificate. Empty: those of its last one.
    std::vector<std::string> hosts{};
  };

  /// Locks the directory against other commands. `creates`: it may be missing.
  CertificateStore(std::filesystem::path directory, bool creates);
  ~CertificateStore();
  CertificateStore(const CertificateStore&) = delete;
  CertificateStore& operator=(const CertificateStore&) = delete;

  /// A new authority, and certificates for the first admin and for the nodes 1 to `nodes`.
  void init(std::uint32_t nodes, const std::vector<std::string>& hosts, std::uint32_t days);
  /// A new key and certificate.
  void issue(const Holder& holder, std::uint32_t days);
  /// A new authority, and new certificates for all.
  void renew(std::uint32_t days);
  /// New certificates for all, from the same authority.
  void reissue(std::uint32_t days);
  /// Nobody trusts the certificates from before the newest authority any more. Returns when that
  /// was made, in seconds since 1970. Nothing: no renewal was pending.
  std::optional<std::uint64_t> retire();

  [[nodiscard]] std::vector<Holder> holders() const;
  [[nodiscard]] std::filesystem::path directory_of(const Holder& holder) const;
  /// Returns those of its certificate.
  [[nodiscard]] std::vector<std::string> hosts_of(const Holder& holder) const;

 private:
  [[nodiscard]] Authority load() const;
  void save(const Authority& authority);
  void issue(const Authority& authority, const Holder& holder, std::uint32_t days) const;

  std::filesystem::path directory_;
  int lock_ = -1;
};

}  // namespace sluice::tools
