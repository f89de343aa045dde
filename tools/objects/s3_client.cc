#include "tools/objects/s3_client.h"

#include <fmt/format.h>
#include <isa-l/crc.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <random>
#include <ranges>
#include <thread>
#include <utility>

#include "tools/cli/text.h"
#include "tools/objects/answers.h"
#include "tools/objects/signature.h"

namespace sluice::tools::objects {
namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

std::string bucket_url_for(const BucketOptions& options) {
  if (!options.endpoint.empty()) return options.endpoint + "/" + options.bucket + "/";
  const std::string domain = "s3." + amazon_domain(options.credentials.region);
  // Amazon's certificate covers one more label.
  if (options.bucket.contains('.')) return "https://" + domain + "/" + options.bucket + "/";
  return "https://" + options.bucket + "." + domain + "/";
}

Http::Options http_options_for(const BucketOptions& options) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000, kSilenceSecondsMax = 30;
  return {options.ca_file,
          std::clamp<std::uint64_t>(options.timeout_ns / kSecondNs / 4, 1, kSilenceSecondsMax)};
}

}  // namespace

std::string checksum_header(UploadCheck check, std::string_view body) {
  if (check == UploadCheck::kMd5) {
    std::array<unsigned char, 16> digest{};
    if (EVP_Digest(body.data(), body.size(), digest.data(), nullptr, EVP_md5(), nullptr) != 1)
      throw StoreFailure("OpenSSL offers no MD5, and the store verifies no other checksum");
    return "Content-MD5: " + base64_encode(as_text(std::as_bytes(std::span(digest))));
  }
  constexpr std::size_t kStepBytes = 1u << 30;
  std::uint32_t crc = ~0u;
  for (std::size_t at = 0; at < body.size(); at += kStepBytes) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): ISA-L only reads them
    auto* const bytes = reinterpret_cast<unsigned char*>(const_cast<char*>(&body[at]));
    crc = crc32_iscsi(bytes, static_cast<int>(std::min(kStepBytes, body.size() - at)), crc);
  }
  const std::uint32_t big_endian = std::byteswap(~crc);
  return "x-amz-checksum-crc32c: " +
         base64_encode(as_text(std::as_bytes(std::span(&big_endian, 1))));
}

S3Client::S3Client(BucketOptions options)
    : options_(std::move(options)),
      bucket_url_(bucket_url_for(options_)),
      http_(http_options_for(options_)),
      credentials_(options_.credentials, http_) {}

std::string S3Client::location() const {
  std::string text = "s3://" + options_.bucket + "/" + options_.prefix;
  text.pop_back();
  return text;
}

std::string S3Client::url_of(const std::string& name) const {
  std::string url = bucket_url_;
  for (const auto step : std::views::split(options_.prefix + name, '/'))
    url += url_encoded(std::string_view(step)) + "/";
  url.pop_back();
  return url;
}

std::string S3Client::url_of_query(const std::string& query) const {
  return bucket_url_ + "?" + query;
}

HttpAnswer S3Client::send_once(HttpRequest request) try {
  const AccessKeys keys = credentials_.get();
  if (request.method == "PUT")
    request.headers.emplace_back("Content-Type: application/octet-stream");
  if (!keys.token.empty()) request.headers.push_back("x-amz-security-token: " + keys.token);
  sign(request, {options_.credentials.region, keys.id, keys.secret},
       std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()));
  return http_.send(request);
} catch (const KeysDelayed& why) {
  return {.problem = why.what()};
}

HttpAnswer S3Client::send(const HttpRequest& request, bool expects_bad_digest) {
  const auto end = Clock::now() + std::chrono::nanoseconds(options_.timeout_ns);
  const auto is_stopped = [this] { return options_.is_stopped && options_.is_stopped(); };
  bool has_renewed = false;
  for (std::chrono::milliseconds pause_max = 50ms;; pause_max = std::min(2 * pause_max, 5000ms)) {
    HttpAnswer answer = send_once(request);
    const std::string code = error_code_of(answer);
    if (code == "ExpiredToken" && !std::exchange(has_renewed, true)) {
      credentials_.forget();
      continue;
    }
    // 409: another request for this name is under way.
    if (!answer.may_pass() && answer.status != 409 && code != "RequestTimeout" &&
        (code != "BadDigest" || expects_bad_digest))
      return answer;
    std::random_device random;
    const auto pause = pause_max * std::uniform_real_distribution(0.5, 1.0)(random);
    const auto again = Clock::now() + std::chrono::duration_cast<Clock::duration>(pause);
    while (again < end && Clock::now() < again && !is_stopped()) std::this_thread::sleep_for(10ms);
    if (again >= end || is_stopped())
      throw StoreFailure(fmt::format("{} is not available: {}", location(), problem_of(answer)));
  }
}

void S3Client::fail(const std::string& what, const HttpAnswer& answer) const {
  std::string region = answer.header("x-amz-bucket-region");
  if (region == options_.credentials.region) region.clear();
  std::string advice;
  if (!region.empty()) {
    advice = ". Give --s3-region " + harmless(region);
  } else if (answer.status == 403) {
    advice = fmt::format(
        ". The credentials are from {}. A reader needs the rights ListBucket and GetObject, and "
        "a writer also PutObject and DeleteObject",
        credentials_.source());
  } else if (answer.status == 0) {
    advice = ". If the store has its own certificate authority, give --s3-ca-file";
  } else if (answer.status / 100 == 3) {
    advice = ". Check --s3-endpoint and --s3-region, because no redirect is followed";
  }
  throw StoreFailure(fmt::format("cannot {}: {}{}", what, problem_of(answer), advice));
}

}  // namespace sluice::tools::objects
