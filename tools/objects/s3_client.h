// Signed requests for the objects below one prefix of a bucket, with retries.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/objects/credentials.h"
#include "tools/objects/http.h"

namespace sluice::tools::objects {

struct BucketOptions {
  std::string bucket{};
  std::string prefix{};    // empty, or it ends with a slash
  std::string endpoint{};  // without a slash at its end; empty: Amazon
  std::string ca_file{};
  Credentials::Options credentials{};
  std::uint64_t timeout_ns = 0;        // a request is not repeated after this time
  std::function<bool()> is_stopped{};  // nor once this is true. Any thread calls it
};

/// How a store verifies an upload.
enum class UploadCheck : std::uint8_t { kMd5, kCrc32c };
[[nodiscard]] std::string checksum_header(UploadCheck check, std::string_view body);

/// Several threads may use it at once.
class S3Client {
 public:
  explicit S3Client(BucketOptions options);

  [[nodiscard]] const BucketOptions& options() const { return options_; }
  /// Returns "s3://bucket/prefix".
  [[nodiscard]] std::string location() const;
  [[nodiscard]] std::string url_of(const std::string& name) const;
  /// `query` is encoded and sorted, because libcurl 7 signs it as it is.
  [[nodiscard]] std::string url_of_query(const std::string& query) const;

  /// Repeats the request while its failure may pass. Returns the first other answer. With
  /// `expects_bad_digest` that can be the refusal of a checksum. Throws StoreFailure.
  [[nodiscard]] HttpAnswer send(const HttpRequest& request, bool expects_bad_digest = false);
  /// Throws StoreFailure. `what`: "read s3://logs/shop/manifest".
  [[noreturn]] void fail(const std::string& what, const HttpAnswer& answer) const;

 private:
  [[nodiscard]] HttpAnswer send_once(HttpRequest request);

  const BucketOptions options_;
  const std::string bucket_url_;  // with a slash at its end
  Http http_;
  Credentials credentials_;
};

}  // namespace sluice::tools::objects
