// Blocking HTTP requests through libcurl. They follow no redirects.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::tools::objects {

struct HttpRequest {
  std::string method = "GET";
  std::string url{};
  std::vector<std::string> headers{};  // "name: value"
  std::string_view body{};             // of a PUT or a POST
  /// It takes the body of an answer with the status 206, unless it is empty.
  std::span<std::byte> range{};
  std::uint64_t answer_bytes_max = 16u << 20;
};

struct HttpAnswer {
  long status = 0;  // 0: no whole answer has come
  std::string problem{};
  bool is_hopeless = false;  // the problem does not pass, such as a wrong certificate
  std::map<std::string, std::string> headers{};  // by their names in lower case
  std::string body{};
  std::size_t range_bytes = 0;  // that HttpRequest::range has got

  [[nodiscard]] bool is_ok() const { return status / 100 == 2; }
  /// True if the same request may succeed later.
  [[nodiscard]] bool may_pass() const {
    return status == 0 ? !is_hopeless
                       : status == 408 || status == 429 || (status >= 500 && status != 501);
  }
  /// Returns an empty string for a missing one.
  [[nodiscard]] std::string header(const std::string& name) const {
    const auto found = headers.find(name);
    return found != headers.end() ? found->second : std::string();
  }
};

/// It keeps its connections open. Several threads may use it at once.
class Http {
 public:
  struct Options {
    std::string ca_file{};         // empty: the system's authorities
    std::uint64_t silence_s = 30;  // a request fails after this time without progress
  };

  /// Throws Failure if libcurl is not installed.
  explicit Http(Options options);

  [[nodiscard]] HttpAnswer send(const HttpRequest& request);

 private:
  using Handle = std::unique_ptr<void, void (*)(void*)>;

  [[nodiscard]] Handle take_handle();

  const Options options_;
  std::mutex mutex_;
  std::vector<Handle> idle_;
};

struct Url {
  std::string scheme, host;

  [[nodiscard]] bool is_loopback() const;
  /// True if nobody on the network can read or change what is sent there.
  [[nodiscard]] bool is_private() const {
    return scheme == "https" || (scheme == "http" && is_loopback());
  }
};
/// Returns nothing unless it is a whole URL without a user.
[[nodiscard]] std::optional<Url> parse_url(const std::string& text);
/// Encodes all but the unreserved characters of RFC 3986.
[[nodiscard]] std::string url_encoded(std::string_view text);

}  // namespace sluice::tools::objects
