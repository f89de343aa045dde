// The certificates of --cert-file and its companions. A thread checks the files every second.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "engine/notice.h"
#include "tools/listeners/common/certificate_watch.h"
#include "tools/listeners/etcd/auth/options.h"
#include "wire/listener_report.h"

struct ssl_ctx_st;

namespace sluice::etcd::auth {

class PortCertificates {
 public:
  PortCertificates(CertificateFiles files, std::function<void(const Notice&)> on_notice);

  /// Loads the files, if there are any. Returns what is wrong, or nothing.
  [[nodiscard]] std::string start();

  // Any thread may call these.
  /// Returns the context for a new connection. nullptr: there are no files.
  [[nodiscard]] std::shared_ptr<ssl_ctx_st> context() const;
  void add_conditions(ListenerReport& report) const;

 private:
  struct Loaded {
    std::shared_ptr<ssl_ctx_st> context{};
    std::int64_t warns_s = 0, expires_s = 0;  // since 1970
  };

  [[nodiscard]] std::expected<void, std::string> load();
  void reload();

  const CertificateFiles files_;
  const std::function<void(const Notice&)> on_notice_;
  listeners::CertificateWatch watch_;

  mutable std::mutex mutex_;
  Loaded loaded_;
  std::string problem_;

  std::jthread thread_;  // last: it uses the others
};

}  // namespace sluice::etcd::auth
