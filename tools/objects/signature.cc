#include "tools/objects/signature.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <ranges>
#include <span>
#include <string_view>

#include "tools/cli/errors.h"

namespace sluice::tools::objects {
namespace {

using Sha256 = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

const unsigned char* octets_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

Sha256 hmac_of(std::string_view text, std::span<const unsigned char> key) {
  Sha256 code{};
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), octets_of(text), text.size(),
           code.data(), nullptr) == nullptr)
    throw Failure("OpenSSL cannot sign a request");
  return code;
}

struct UrlParts {
  std::string_view host, path, query;
};

UrlParts parts_of_url(std::string_view url) {
  const std::string_view default_port = url.starts_with("https:") ? ":443" : ":80";
  url.remove_prefix(url.find("//") + 2);
  const std::size_t path = url.find('/'), query = std::min(url.find('?'), url.size());
  std::string_view host = url.substr(0, path);
  if (host.ends_with(default_port)) host.remove_suffix(default_port.size());
  return {host, url.substr(path, query - path), url.substr(std::min(query + 1, url.size()))};
}

}  // namespace

void sign(HttpRequest& request, const Signer& signer, std::chrono::sys_seconds now) {
  // TLS protects the body, and its own checksum finds accidents.
  constexpr std::string_view kPayload = "UNSIGNED-PAYLOAD";
  const UrlParts url = parts_of_url(request.url);
  const std::string moment =
      fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(std::chrono::system_clock::to_time_t(now)));
  request.headers.push_back(fmt::format("Host: {}", url.host));
  request.headers.push_back(fmt::format("x-amz-content-sha256: {}", kPayload));
  request.headers.push_back("x-amz-date: " + moment);

  std::map<std::string, std::string> headers;
  for (const std::string& header : request.headers) {
    std::string name = header.substr(0, header.find(": "));
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    const std::string value = header.substr(name.size() + 2);
    headers[name] = value.substr(0, value.find_last_not_of(' ') + 1);
  }
  const std::string names = fmt::format("{}", fmt::join(std::views::keys(headers), ";"));
  std::string canonical = fmt::format("{}\n{}\n{}\n", request.method, url.path, url.query);
  for (const auto& [name, value] : headers) canonical += fmt::format("{}:{}\n", name, value);
  canonical += fmt::format("\n{}\n{}", names, kPayload);
  Sha256 digest{};
  SHA256(octets_of(canonical), canonical.size(), digest.data());

  const std::string day = moment.substr(0, 8), secret = "AWS4" + signer.secret;
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", day, signer.region);
  const std::string text =
      fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{:02x}", moment, scope, fmt::join(digest, ""));
  Sha256 code = hmac_of(day, {octets_of(secret), secret.size()});
  for (const std::string& step : {signer.region, {"s3"}, {"aws4_request"}, text})
    code = hmac_of(step, code);
  request.headers.push_back(fmt::format(
      "Authorization: AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={:02x}",
      signer.key_id, scope, names, fmt::join(code, "")));
}

}  // namespace sluice::tools::objects
