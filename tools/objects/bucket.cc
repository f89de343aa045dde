#include "tools/objects/bucket.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <utility>

#include "tools/cli/sizes.h"
#include "tools/cli/text.h"
#include "tools/objects/answers.h"
#include "tools/objects/probe.h"
#include "tools/objects/settings.h"
#include "tools/objects/xml.h"

namespace sluice::tools::objects {
namespace {

/// The most that one PUT takes.
constexpr std::uint64_t kObjectBytesMax = std::uint64_t{5} << 30;

/// A missing bucket, or the page of a proxy, says nothing about an object.
bool is_missing(const HttpAnswer& answer) {
  return answer.status == 404 && error_code_of(answer) == "NoSuchKey";
}

/// Each read is one request, except among the first bytes.
class RangeReader final : public Reader {
 public:
  RangeReader(S3Client& client, const std::string& name, std::string path)
      : client_(client), url_(client.url_of(name)), path_(std::move(path)) {
    constexpr std::size_t kHeadBytes = 128u << 10;
    head_.resize(kHeadBytes);
    head_.resize(fetch(std::as_writable_bytes(std::span(head_)), 0));
  }

  [[nodiscard]] std::uint64_t size_bytes() const override { return size_bytes_; }

  void read(std::span<std::byte> bytes, std::uint64_t offset) override {
    if (offset > size_bytes_ || bytes.size() > size_bytes_ - offset)
      throw Failure(path_ + " is damaged: it ends too early");
    if (offset < head_.size()) {
      const auto known = as_bytes(std::string_view(head_).substr(offset, bytes.size()));
      std::ranges::copy(known, bytes.begin());
      bytes = bytes.subspan(known.size());
      offset += known.size();
    }
    if (!bytes.empty() && fetch(bytes, offset) != bytes.size())
      throw StoreFailure(path_ + " has changed while it was read");
  }

 private:
  /// Returns the number of bytes that the object has there.
  std::size_t fetch(std::span<std::byte> bytes, std::uint64_t offset) {
    const HttpAnswer answer = client_.send(
        {.url = url_,
         .headers = {fmt::format("Range: bytes={}-{}", offset, offset + bytes.size() - 1)},
         .range = bytes});
    if (is_missing(answer)) throw Failure(path_ + " is missing");
    if (answer.status == 416) return 0;
    // A server may answer with the whole object if that is the range.
    if (answer.status == 200 && offset == 0 && answer.body.size() <= bytes.size()) {
      std::ranges::copy(as_bytes(answer.body), bytes.begin());
      size_bytes_ = answer.body.size();
      return answer.body.size();
    }
    if (!answer.is_ok()) client_.fail("read " + path_, answer);
    const std::string range = answer.header("content-range");
    const auto total = parse_number(range.substr(range.find('/') + 1));
    if (!total || !range.starts_with(fmt::format("bytes {}-", offset)))
      throw StoreFailure(fmt::format("the store of {} does not serve ranges", path_));
    size_bytes_ = *total;
    return answer.range_bytes;
  }

  S3Client& client_;
  const std::string url_, path_;
  std::string head_;
  std::uint64_t size_bytes_ = 0;
};

/// The object goes up in one request, because an unfinished multipart upload is billed for ever.
class Upload final : public Writer {
 public:
  Upload(Store& store, std::string name) : store_(store), name_(std::move(name)) {}
  void append(std::span<const std::byte> bytes) override { bytes_ += as_text(bytes); }
  void finish() override { store_.put(name_, std::exchange(bytes_, {}), {}); }

 private:
  Store& store_;
  const std::string name_;
  std::string bytes_;
};

class Bucket final : public Store {
 public:
  explicit Bucket(std::unique_ptr<S3Client> client)
      : Store(client->location(), {.is_remote = true}), client_(std::move(client)) {}

  [[nodiscard]] std::optional<Object> get(const std::string& name) override {
    HttpAnswer answer =
        client_->send({.url = client_->url_of(name), .answer_bytes_max = kObjectBytesMax});
    if (is_missing(answer)) return std::nullopt;
    if (answer.status != 200) client_->fail("read " + path_of(name), answer);
    return Object{std::move(answer.body), version_in(answer)};
  }

  [[nodiscard]] std::unique_ptr<Reader> open(const std::string& name) override {
    return std::make_unique<RangeReader>(*client_, name, path_of(name));
  }

  [[nodiscard]] Listing list(std::size_t count_enough) override {
    Listing all;
    std::string token;
    do {
      token = add_page(token, all);
    } while (!token.empty() && all.size() < count_enough);
    return all;
  }

  [[nodiscard]] Lock hold() override { return nullptr; }

  [[nodiscard]] Lock begin_writing() override {
    if (!check_) check_ = probe_store(*client_);
    return nullptr;
  }

  std::string put(const std::string& name, std::string_view bytes,
                  const PutOptions& options) override {
    HttpRequest request{.method = "PUT",
                        .url = client_->url_of(name),
                        .headers = {checksum_header(check_.value_or(UploadCheck::kMd5), bytes)},
                        .body = bytes};
    if (options.replaces)
      request.headers.push_back(options.replaces->empty() ? "If-None-Match: *"
                                                          : "If-Match: " + *options.replaces);
    const HttpAnswer answer = client_->send(request);
    if (answer.is_ok()) return version_in(answer);
    if (answer.status != 412 && !is_missing(answer))
      client_->fail("write " + path_of(name), answer);
    // An earlier try may have succeeded.
    if (std::optional<Object> found = get(name); found && found->bytes == bytes)
      return std::move(found->version);
    throw Conflict("another backup has written into " + location());
  }

  [[nodiscard]] std::unique_ptr<Writer> create(const std::string& name) override {
    return std::make_unique<Upload>(*this, name);
  }

  bool remove(std::span<const std::string> names) override {
    for (const std::string& name : names) {
      const HttpAnswer answer = client_->send({.method = "DELETE", .url = client_->url_of(name)});
      if (!answer.is_ok() && !is_missing(answer)) client_->fail("delete " + path_of(name), answer);
    }
    return true;
  }

 private:
  [[nodiscard]] std::string version_in(const HttpAnswer& answer) const {
    std::string version = answer.header("etag");
    if (!is_plain_text(version))
      throw StoreFailure(fmt::format("the store of {} has answered without an ETag", location()));
    return version;
  }

  /// Returns the token of the next page; empty: there is none.
  std::string add_page(const std::string& token, Listing& all) {
    const std::string& prefix = client_->options().prefix;
    std::string query = token.empty() ? "" : "continuation-token=" + url_encoded(token) + "&";
    query += "delimiter=%2F&list-type=2&prefix=" + url_encoded(prefix);
    const HttpAnswer answer = client_->send({.url = client_->url_of_query(query)});
    if (answer.status != 200) client_->fail("list " + location(), answer);
    const Xml xml = parse_xml(answer.body).value_or(Xml{});
    const std::string next = xml.text_of("NextContinuationToken");
    const bool goes_on = xml.text_of("IsTruncated") == "true";
    if (xml.elements.empty() || xml.elements.back().name != "ListBucketResult" ||
        (goes_on && (next.empty() || next == token)))
      throw StoreFailure(fmt::format("cannot list {}: the answer is not that of S3", location()));
    std::string key;
    std::uint64_t size_bytes = 0;
    for (const auto& [parent, name, text] : xml.elements) {
      if (name == "Key" || (name == "Prefix" && parent == "CommonPrefixes")) key = text;
      if (name == "Size") size_bytes = parse_number(text).value_or(0);
      if (name != "Contents" && name != "CommonPrefixes") continue;
      // Consoles create an empty object for a folder.
      if (key.starts_with(prefix) && key != prefix) all[key.substr(prefix.size())] = size_bytes;
      size_bytes = 0;
    }
    return goes_on ? next : std::string();
  }

  const std::unique_ptr<S3Client> client_;
  std::optional<UploadCheck> check_;
};

}  // namespace

std::unique_ptr<Store> open_bucket(BucketOptions options) {
  return std::make_unique<Bucket>(std::make_unique<S3Client>(std::move(options)));
}

}  // namespace sluice::tools::objects
