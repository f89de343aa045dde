#include "tools/objects/http.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstring>
#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools::objects {
namespace {

/// libcurl brings some thirty libraries, which would slow the start of each command and node.
class Curl {
  struct Symbol {
    void* address;
    template <class Function>
    operator Function*() const {
      return reinterpret_cast<Function*>(address);
    }
  };

  [[nodiscard]] Symbol find(const char* name) const {
    void* const symbol = library_ != nullptr ? ::dlsym(library_, name) : nullptr;
    if (symbol == nullptr)
      throw Failure(fmt::format("cannot load {} from libcurl.so.4: install libcurl4", name));
    return {symbol};
  }

  void* const library_ = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

 public:
  decltype(&curl_global_init) global_init = find("curl_global_init");
  decltype(&curl_easy_init) easy_init = find("curl_easy_init");
  decltype(&curl_easy_cleanup) easy_cleanup = find("curl_easy_cleanup");
  decltype(&curl_easy_reset) easy_reset = find("curl_easy_reset");
  decltype(&curl_easy_setopt) easy_setopt = find("curl_easy_setopt");
  decltype(&curl_easy_getinfo) easy_getinfo = find("curl_easy_getinfo");
  decltype(&curl_easy_perform) easy_perform = find("curl_easy_perform");
  decltype(&curl_easy_strerror) easy_strerror = find("curl_easy_strerror");
  decltype(&curl_easy_nextheader) easy_nextheader = find("curl_easy_nextheader");
  decltype(&curl_easy_escape) easy_escape = find("curl_easy_escape");
  decltype(&curl_slist_append) slist_append = find("curl_slist_append");
  decltype(&curl_slist_free_all) slist_free_all = find("curl_slist_free_all");
  decltype(&curl_url) url = find("curl_url");
  decltype(&curl_url_set) url_set = find("curl_url_set");
  decltype(&curl_url_get) url_get = find("curl_url_get");
  decltype(&curl_url_cleanup) url_cleanup = find("curl_url_cleanup");
  decltype(&curl_free) free = find("curl_free");

  Curl() {
    if (global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) throw Failure("libcurl cannot start");
  }
};

const Curl& curl() {
  static const Curl loaded;
  return loaded;
}

/// Takes over a string of libcurl.
std::string taken(char* text) {
  const std::unique_ptr<char, decltype(&curl_free)> owner(text, curl().free);
  return text != nullptr ? text : "";
}

struct Transfer {
  CURL* handle;
  const HttpRequest& request;
  HttpAnswer& answer;
};

/// Another result than the size ends the transfer.
std::size_t take_body(char* bytes, std::size_t /*one*/, std::size_t size, void* context) {
  const auto& [handle, request, answer] = *static_cast<Transfer*>(context);
  long status = 0;
  curl().easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
  if (status == 206 && !request.range.empty()) {
    if (size > request.range.size() - answer.range_bytes) return 0;
    std::memcpy(request.range.data() + answer.range_bytes, bytes, size);
    answer.range_bytes += size;
  } else {
    if (size > request.answer_bytes_max - answer.body.size()) return 0;
    answer.body.append(bytes, size);
  }
  return size;
}

}  // namespace

Http::Http(Options options) : options_(std::move(options)) { (void)curl(); }

Http::Handle Http::take_handle() {
  const std::scoped_lock lock(mutex_);
  if (idle_.empty()) idle_.emplace_back(curl().easy_init(), curl().easy_cleanup);
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  if (handle == nullptr) throw Failure("libcurl has no memory");
  return handle;
}

HttpAnswer Http::send(const HttpRequest& request) {
  constexpr long kBufferBytes = 512L << 10;
  const Curl& library = curl();
  Handle handle = take_handle();
  const auto set = [&](CURLoption option, auto value) {
    if (const CURLcode code = library.easy_setopt(handle.get(), option, value); code != CURLE_OK)
      throw Failure(fmt::format("libcurl refuses an option: {}", library.easy_strerror(code)));
  };
  HttpAnswer answer;
  Transfer transfer{handle.get(), request, answer};
  std::array<char, CURL_ERROR_SIZE> problem{};
  std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(nullptr,
                                                                      library.slist_free_all);
  for (const std::string& header : request.headers)
    headers.reset(library.slist_append(headers.release(), header.c_str()));

  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  // HTTP/2 takes seven times the processor time.
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_USERAGENT, "sluice");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_BUFFERSIZE, kBufferBytes);
  set(CURLOPT_UPLOAD_BUFFERSIZE, kBufferBytes);
  set(CURLOPT_CONNECTTIMEOUT, static_cast<long>(options_.silence_s));
  set(CURLOPT_LOW_SPEED_TIME, static_cast<long>(options_.silence_s));
  set(CURLOPT_LOW_SPEED_LIMIT, 1024L);
  set(CURLOPT_ERRORBUFFER, problem.data());
  set(CURLOPT_WRITEFUNCTION, &take_body);
  set(CURLOPT_WRITEDATA, &transfer);
  if (!options_.ca_file.empty()) set(CURLOPT_CAINFO, options_.ca_file.c_str());
  // What has no TLS must not leave the machine.
  if (const auto url = parse_url(request.url); !url || url->scheme != "https")
    set(CURLOPT_NOPROXY, "*");
  if (request.method == "PUT" || request.method == "POST") {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the line above gives the size
    set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }

  if (const CURLcode code = library.easy_perform(handle.get()); code == CURLE_OK) {
    library.easy_getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &answer.status);
    for (curl_header* at = nullptr;
         (at = library.easy_nextheader(handle.get(), CURLH_HEADER, -1, at)) != nullptr;) {
      std::string name = at->name;
      for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      answer.headers[name] = at->value;
    }
  } else {
    answer.problem = code == CURLE_WRITE_ERROR ? "the answer is too long"
                     : problem[0] != 0         ? problem.data()
                                               : library.easy_strerror(code);
    answer.is_hopeless = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_WRITE_ERROR ||
                         code == CURLE_SSL_CACERT_BADFILE || code == CURLE_URL_MALFORMAT;
  }
  library.easy_reset(handle.get());
  const std::scoped_lock lock(mutex_);
  idle_.push_back(std::move(handle));
  return answer;
}

bool Url::is_loopback() const {
  constexpr std::uint32_t kLoopbackNet = 127;
  in_addr address{};
  if (::inet_pton(AF_INET, host.c_str(), &address) == 1)
    return ntohl(address.s_addr) >> 24 == kLoopbackNet;
  return host == "localhost" || host == "[::1]";
}

std::optional<Url> parse_url(const std::string& text) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> url(curl().url(), curl().url_cleanup);
  if (curl().url_set(url.get(), CURLUPART_URL, text.c_str(), CURLU_DISALLOW_USER) != CURLUE_OK)
    return std::nullopt;
  const auto part = [&](CURLUPart which) {
    char* value = nullptr;
    curl().url_get(url.get(), which, &value, 0);
    return taken(value);
  };
  return Url{part(CURLUPART_SCHEME), part(CURLUPART_HOST)};
}

std::string url_encoded(std::string_view text) {
  if (text.empty()) return {};
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): it gets the size
  return taken(curl().easy_escape(nullptr, text.data(), static_cast<int>(text.size())));
}

}  // namespace sluice::tools::objects
