#include "tools/objects/probe.h"

#include <fmt/format.h>

#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "tools/objects/answers.h"

namespace sluice::tools::objects {
namespace {

class Probe {
 public:
  explicit Probe(S3Client& client) : client_(client) {}

  [[nodiscard]] UploadCheck run() {
    const std::optional<UploadCheck> check = find_check();
    const char* const lack = check
                                 ? find_lack(*check)
                                 : "stores an upload whose checksum is wrong, so damage could pass";
    const HttpAnswer deleted = client_.send({.method = "DELETE", .url = url_});
    if (lack != nullptr || !check)
      throw Failure(fmt::format("the store of {}{} {}. Choose another one", client_.location(),
                                server_.empty() ? "" : " (" + harmless(server_) + ")", lack));
    if (!deleted.is_ok()) client_.fail("delete in " + client_.location(), deleted);
    return *check;
  }

 private:
  /// Returns the status, unless the request has failed for a reason that is not the probe's.
  long put(const std::string& body, std::vector<std::string> headers) {
    const HttpAnswer answer = client_.send(
        {.method = "PUT", .url = url_, .headers = std::move(headers), .body = body}, true);
    server_ = answer.header("server");
    if (answer.is_ok()) version_ = answer.header("etag");
    if (!answer.is_ok() && answer.status != 400 && answer.status != 412 && answer.status != 501)
      client_.fail("write into " + client_.location(), answer);
    last_ = answer;
    return answer.status;
  }

  /// The object exists after a success.
  std::optional<UploadCheck> find_check() {
    for (const UploadCheck check : {UploadCheck::kCrc32c, UploadCheck::kMd5}) {
      if (put("wrong", {checksum_header(check, "other")}) == 400 &&
          put("first", {checksum_header(check, "first")}) == 200)
        return check;
    }
    if (!last_.is_ok()) client_.fail("write into " + client_.location(), last_);
    return std::nullopt;
  }

  const char* find_lack(UploadCheck check) {
    const auto put_if = [&](const std::string& condition, const std::string& body) {
      return put(body, {checksum_header(check, body), condition});
    };
    const std::string first = "If-Match: " + version_;
    // A 412 can answer the retry of a request that has succeeded.
    const bool replaces = put_if(first, "second") == 200 || has("second");
    if (!replaces) return "refuses conditional writes (If-Match), which keep two backups apart";
    if (put_if(first, "third") != 412)
      return "ignores conditional writes (If-Match), so one backup could erase another";
    if (put_if("If-None-Match: *", "fourth") != 412)
      return "ignores conditional writes (If-None-Match), so one backup could erase another";
    return nullptr;
  }

  bool has(const std::string& body) { return client_.send({.url = url_}).body == body; }

  S3Client& client_;
  const std::string url_ = client_.url_of(fmt::format("probe-{:08x}", std::random_device()()));
  std::string server_, version_;
  HttpAnswer last_;
};

}  // namespace

UploadCheck probe_store(S3Client& client) { return Probe(client).run(); }

}  // namespace sluice::tools::objects
