#include "tools/certificates/store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <utility>

#include "tools/certificates/authority.h"
#include "tools/certificates/hosts.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/system/atomic_file.h"
#include "wire/access.h"
#include "wire/certificate_name.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;
constexpr mode_t kSecret = 0600, kPublic = 0644;

/// A file keeps its owner and its mode: a node may run as another user.
void put_file(const fs::path& path, const std::string& text, mode_t mode) {
  fs::create_directories(path.parent_path());
  try {
    system::AtomicFile file(path);
    file.inherit_access(mode);
    file.write(text);
    file.publish();
  } catch (const std::runtime_error& error) {
    throw Failure(error.what());
  }
}

/// The revocation lists that an operator has added stay. A new holder gets those of `public`.
void put_trusted(const fs::path& place, const Authority& authority) {
  const fs::path path = place / "ca.crt";
  const fs::path old = fs::exists(path) ? path : place.parent_path() / "public" / "ca.crt";
  const auto text = fs::exists(old) ? read_text_file(old) : "";
  if (!text) throw Failure(fmt::format("cannot read {}, which may have revocations", old.string()));
  put_file(path, authority.trusted() + revocations_of(*text, old), kPublic);
}

}  // namespace

CertificateStore::CertificateStore(fs::path directory, bool creates)
    : directory_(std::move(directory)) {
  if (creates) fs::create_directories(directory_);
  lock_ = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock_ < 0) {
    throw Failure(fmt::format("cannot open {}: {}; --dir names the directory of 'sluice tls init'",
                              directory_.string(), std::strerror(errno)));
  }
  (void)::flock(lock_, LOCK_EX);
}

CertificateStore::~CertificateStore() { ::close(lock_); }

void CertificateStore::init(std::uint32_t nodes, const std::vector<std::string>& hosts,
                            std::uint32_t days) {
  if (fs::exists(directory_ / "authority.pem") || !holders().empty()) {
    throw Failure(fmt::format("{} has certificates already: 'sluice tls renew' replaces them",
                              directory_.string()));
  }
  const Authority authority = Authority::create();
  save(authority);
  issue(authority, {false, std::string(kFirstAdmin)}, days);
  for (std::uint32_t node = 1; node <= nodes; ++node)
    issue(authority, {true, std::to_string(node), hosts}, days);
}

void CertificateStore::issue(const Holder& holder, std::uint32_t days) {
  issue(load(), holder, days);
}

void CertificateStore::renew(std::uint32_t days) {
  const Authority authority = load().successor();
  save(authority);
  for (const Holder& holder : holders()) issue(authority, holder, days);
}

void CertificateStore::reissue(std::uint32_t days) {
  const Authority authority = load();
  if (!authority.lasts(days)) {
    throw Failure(
        fmt::format("the authority expires within {} days, before the new certificates would: give "
                    "fewer --days, or replace it with 'sluice tls renew' without --keep-authority",
                    days));
  }
  for (const Holder& holder : holders()) issue(authority, holder, days);
}

std::optional<std::uint64_t> CertificateStore::retire() {
  Authority authority = load();
  for (const Holder& holder : holders()) {
    const fs::path chain = directory_of(holder) / "tls.crt";
    if (!authority.has_signed(read_text_file(chain).value_or(""))) {
      throw Failure(fmt::format("{} is not renewed: run 'sluice tls renew' again", chain.string()));
    }
  }
  const bool was_renewed = authority.has_predecessor();
  authority.forget_predecessor();
  for (const Holder& holder : holders()) put_trusted(directory_of(holder), authority);
  // authority.pem comes last, so that the next try after a crash still has something to retire.
  put_trusted(directory_ / "public", authority);
  put_file(directory_ / "authority.pem", authority.pem(), kSecret);
  return was_renewed ? std::optional(authority.made_s()) : std::nullopt;
}

std::vector<CertificateStore::Holder> CertificateStore::holders() const {
  std::vector<Holder> all;
  for (const fs::directory_entry& entry : fs::directory_iterator(directory_)) {
    const std::string name = entry.path().filename();
    const bool is_node = name.starts_with("node-");
    if ((is_node || name.starts_with("user-")) && is_plain_name(name.substr(5)) &&
        entry.is_directory() && fs::exists(entry.path() / "ca.crt")) {
      all.push_back({is_node, name.substr(5)});
    }
  }
  std::ranges::sort(all, {}, [](const Holder& one) { return std::pair(!one.is_node, one.name); });
  return all;
}

fs::path CertificateStore::directory_of(const Holder& holder) const {
  return directory_ / ((holder.is_node ? "node-" : "user-") + holder.name);
}

std::vector<std::string> CertificateStore::hosts_of(const Holder& holder) const {
  return hosts_in(read_text_file(directory_of(holder) / "tls.crt").value_or(""));
}

Authority CertificateStore::load() const {
  const auto pem = read_text_file(directory_ / "authority.pem");
  if (pem) return Authority::parse(*pem);
  throw Failure(fmt::format("cannot read {}/authority.pem, which 'sluice tls init' makes",
                            directory_.string()));
}

void CertificateStore::save(const Authority& authority) {
  put_file(directory_ / "authority.pem", authority.pem(), kSecret);
  put_trusted(directory_ / "public", authority);
}

void CertificateStore::issue(const Authority& authority, const Holder& holder,
                             std::uint32_t days) const {
  const fs::path place = directory_of(holder);
  const std::string hosts =
      alternative_names(holder.hosts.empty() ? hosts_of(holder) : holder.hosts);
  const Authority::Issued issued = authority.issue(holder.is_node, holder.name, days, hosts);
  put_trusted(place, authority);
  // For a moment there are both keys, so that one of them fits the certificate.
  const auto old_key = read_text_file(place / "tls.key");
  put_file(place / "tls.key", issued.key + old_key.value_or(""), kSecret);
  put_file(place / "tls.crt", issued.chain, kPublic);
  if (old_key) put_file(place / "tls.key", issued.key, kSecret);
}

}  // namespace sluice::tools
