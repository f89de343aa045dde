#include "tools/objects/store_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <ranges>
#include <string_view>
#include <utility>

#include "tools/cli/sizes.h"
#include "tools/cli/text.h"
#include "tools/objects/bucket.h"
#include "tools/objects/directory.h"
#include "tools/objects/encrypted.h"
#include "tools/objects/settings.h"

namespace sluice::tools::objects {
namespace {

constexpr std::string_view kScheme = "s3://";

std::string first_given(const std::string& option, std::initializer_list<const char*> variables) {
  std::string value = option;
  for (const char* const variable : variables) {
    if (value.empty()) value = environment_value(variable);
  }
  return value;
}

/// Such a name may become a part of a host's name.
bool is_label(std::string_view name) {
  return !name.empty() && !name.starts_with('.') && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_';
  });
}

void take_location(const std::string& location, BucketOptions& options) {
  std::string_view rest = std::string_view(location).substr(kScheme.size());
  if (rest.ends_with('/')) rest.remove_suffix(1);
  options.bucket = rest.substr(0, rest.find('/'));
  if (!is_label(options.bucket))
    throw UsageError(fmt::format("{} names no bucket: write s3://BUCKET/PREFIX", location));
  if (rest.size() > options.bucket.size())
    options.prefix = std::string(rest.substr(options.bucket.size() + 1)) + "/";
  const auto is_odd = [](const auto& step) {
    const std::string_view text(step);
    return text.empty() || text == "." || text == "..";
  };
  if (!is_utf8(rest) || std::ranges::any_of(std::views::split(rest, '/'), is_odd))
    throw UsageError(fmt::format(
        "{}: a prefix is UTF-8, and has no part that is empty or only one or two dots", location));
}

}  // namespace

void StoreOptions::declare(OptionSet& options) {
  options.text("archive-key-file", key_file_, "FILE",
               "the backup or archive is encrypted with the key in this file, such as the output "
               "of 'openssl "
               "rand -hex 32'. none: it is not, even that of a secure cluster in a bucket");
  options.text("s3-endpoint", endpoint_, "URL",
               "the store behind s3:// (default: $AWS_ENDPOINT_URL_S3, $AWS_ENDPOINT_URL, "
               "or Amazon)");
  options.text("s3-region", region_, "REGION",
               "its region (default: $AWS_REGION, $AWS_DEFAULT_REGION, or us-east-1)");
  options.text("s3-credentials-file", credentials_file_, "FILE",
               "a file like ~/.aws/credentials, read for each request (default: "
               "$AWS_ACCESS_KEY_ID, or the role of the pod or task)");
  options.flag("s3-instance-role", uses_instance_role_,
               "take the credentials from the metadata service of this EC2 instance");
  options.text("s3-ca-file", ca_file_, "FILE",
               "the certificate authority of the store (default: $AWS_CA_BUNDLE, or the system's)");
  options.text("s3-timeout", timeout_, "AGE", "how long a request to the store is repeated");
}

std::unique_ptr<Store> StoreOptions::open(const std::string& location, const OptionSet& options,
                                          std::function<bool()> is_stopped) const {
  std::unique_ptr<Store> store;
  if (location.starts_with(kScheme)) {
    store = open_s3(location, std::move(is_stopped));
  } else if (const std::size_t colon = location.find("://");
             colon != std::string::npos && colon < location.find('/')) {
    throw UsageError(fmt::format(
        "{} is neither a directory nor s3://BUCKET/PREFIX. --s3-endpoint names another store",
        location));
  } else {
    options.refuse_unused({"s3-endpoint", "s3-region", "s3-credentials-file", "s3-instance-role",
                           "s3-ca-file", "s3-timeout"},
                          "with a directory");
    store = open_directory(location);
  }
  if (key_file_.empty() || key_file_ == "none") return store;
  return encrypted(std::move(store), read_key_file(key_file_));
}

std::unique_ptr<Store> StoreOptions::open_s3(const std::string& location,
                                             std::function<bool()> is_stopped) const {
  constexpr std::uint64_t kTimeoutNsMax = 86'400'000'000'000;
  BucketOptions options{
      .endpoint = first_given(endpoint_, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}),
      .ca_file = first_given(ca_file_, {"AWS_CA_BUNDLE"}),
      .credentials = {credentials_file_, uses_instance_role_,
                      first_given(region_, {"AWS_REGION", "AWS_DEFAULT_REGION"})},
      .timeout_ns = parse_age(timeout_).value_or(0),
      .is_stopped = std::move(is_stopped)};
  take_location(location, options);
  if (options.timeout_ns == 0 || options.timeout_ns > kTimeoutNsMax)
    throw UsageError(fmt::format(
        "--s3-timeout: \"{}\" is no length of time up to a day, such as 30s or 5m", timeout_));
  if (uses_instance_role_ && !credentials_file_.empty())
    throw UsageError("give either --s3-credentials-file or --s3-instance-role");
  std::string& region = options.credentials.region;
  if (region.empty()) region = "us-east-1";
  if (!is_label(region)) throw UsageError(fmt::format("--s3-region: \"{}\" is no region", region));
  if (options.endpoint.ends_with('/')) options.endpoint.pop_back();
  if (!options.endpoint.empty()) require_private(options.endpoint, "--s3-endpoint");
  return open_bucket(std::move(options));
}

}  // namespace sluice::tools::objects
