// Answers GET and HEAD on a thread of its own, one request after the other (libevent).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace sluice::tools {

struct HttpAnswer {
  int status = 200;
  std::string body;
  const char* type = "text/plain; charset=utf-8";
};
inline constexpr const char* kPrometheusType = "text/plain; version=0.0.4; charset=utf-8";

class HttpServer {
 public:
  using Handler = std::function<HttpAnswer(std::string_view path)>;

  /// Listens at the HOST:PORT of --metrics. Throws UsageError, Failure.
  HttpServer(const std::string& address, Handler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  /// "http://HOST:PORT/", with the port that the system chose.
  [[nodiscard]] const std::string& url() const { return url_; }

 private:
  class Loop;
  std::unique_ptr<Loop> loop_;
  std::string url_;
};

}  // namespace sluice::tools
