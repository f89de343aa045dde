#include "tools/objects/credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>

#include "tools/cli/json.h"
#include "tools/objects/answers.h"
#include "tools/objects/settings.h"
#include "tools/objects/xml.h"

namespace sluice::tools::objects {
namespace {

std::string value_or(const char* variable, const std::string& otherwise) {
  const std::string value = environment_value(variable);
  return value.empty() ? otherwise : value;
}

std::string read_token(const std::string& path) {
  const std::vector<std::string> lines = read_lines(path);
  if (lines.size() != 1 || !is_plain_text(lines.front()))
    throw Failure(path + " does not have a token in one line");
  return lines.front();
}

std::chrono::sys_seconds expiry_in(const std::string& text) {
  std::chrono::sys_seconds time;
  if (std::istringstream in(text); in >> std::chrono::parse("%FT%T", time)) return time;
  throw Failure("the answer does not say when the keys expire");
}

std::string body_of(Http& http, const HttpRequest& request) {
  HttpAnswer answer = http.send(request);
  if (answer.is_ok()) return std::move(answer.body);
  if (answer.may_pass() || error_code_of(answer) == "IDPCommunicationError")
    throw KeysDelayed(problem_of(answer));
  throw Failure(problem_of(answer));
}

AccessKeys keys_of_file(const std::string& path, const std::string& profile) {
  std::map<std::string, std::string> values;
  bool is_wanted = false;
  for (const std::string& line : read_lines(path)) {
    if (line.starts_with('[')) {
      is_wanted = without_outer_space(line.substr(1, line.find(']') - 1)) == profile;
    } else if (const std::size_t equals = line.find('='); is_wanted && equals != line.npos) {
      values[std::string(without_outer_space(line.substr(0, equals)))] =
          without_outer_space(std::string_view(line).substr(equals + 1));
    }
  }
  AccessKeys keys{values["aws_access_key_id"], values["aws_secret_access_key"],
                  values["aws_session_token"]};
  if (keys.id.empty() || keys.secret.empty())
    throw Failure(
        fmt::format("it needs aws_access_key_id and aws_secret_access_key below [{}]", profile));
  return keys;
}

AccessKeys keys_of_environment() {
  AccessKeys keys{environment_value("AWS_ACCESS_KEY_ID"),
                  environment_value("AWS_SECRET_ACCESS_KEY"),
                  environment_value("AWS_SESSION_TOKEN")};
  if (keys.id.empty() || keys.secret.empty()) throw Failure("both must be set");
  return keys;
}

AccessKeys keys_of_web_identity(Http& http, const std::string& url) {
  const std::string role = environment_value("AWS_ROLE_ARN");
  if (role.empty()) throw Failure("AWS_ROLE_ARN is not set");
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}"
      "&WebIdentityToken={}",
      url_encoded(role), url_encoded(value_or("AWS_ROLE_SESSION_NAME", "sluice")),
      url_encoded(read_token(environment_value("AWS_WEB_IDENTITY_TOKEN_FILE"))));
  const Xml xml =
      parse_xml(body_of(http, {.method = "POST", .url = url, .body = form})).value_or(Xml{});
  return {xml.text_of("AccessKeyId"), xml.text_of("SecretAccessKey"), xml.text_of("SessionToken"),
          expiry_in(xml.text_of("Expiration"))};
}

AccessKeys keys_in_json(const std::string& text) try {
  const Json json = Json::parse(text);
  const auto field = [&](const char* name) { return json.at(name).get<std::string>(); };
  return {field("AccessKeyId"), field("SecretAccessKey"), field("Token"),
          expiry_in(field("Expiration"))};
} catch (const Json::exception&) {
  throw Failure("the answer has no keys");
}

AccessKeys keys_of_container(Http& http, const std::string& url) {
  const std::string file = environment_value("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  const std::string token =
      file.empty() ? environment_value("AWS_CONTAINER_AUTHORIZATION_TOKEN") : read_token(file);
  HttpRequest request{.url = url};
  if (is_plain_text(token)) request.headers.push_back("Authorization: " + token);
  return keys_in_json(body_of(http, request));
}

AccessKeys keys_of_instance(Http& http, std::string url) {
  if (url.ends_with('/')) url.pop_back();
  const std::string token =
      body_of(http, {.method = "PUT",
                     .url = url + "/latest/api/token",
                     .headers = {"X-aws-ec2-metadata-token-ttl-seconds: 60"}});
  if (!is_plain_text(token)) throw Failure("the answer has no token");
  HttpRequest request{.url = url + "/latest/meta-data/iam/security-credentials/",
                      .headers = {"X-aws-ec2-metadata-token: " + token}};
  const std::string roles = body_of(http, request);
  request.url += without_outer_space(roles.substr(0, roles.find('\n')));
  return keys_in_json(body_of(http, request));
}

/// Returns an empty string outside of ECS and EKS Pod Identity.
std::string container_url() {
  const std::string path = environment_value("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  std::string url = path.empty() ? environment_value("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                 : "http://169.254.170.2" + path;
  if (url.empty()) return url;
  const std::string host = parse_url(url).value_or(Url{}).host;
  // The agents have these addresses, on the same machine.
  if (host != "169.254.170.2" && host != "169.254.170.23" && host != "[fd00:ec2::23]")
    require_private(url, "the address of the container's credentials");
  return url;
}

}  // namespace

Credentials::Credentials(const Options& options, Http& http) {
  if (!options.file.empty()) {
    source_ = options.file;
    fetch_ = [file = options.file] {
      return keys_of_file(file, value_or("AWS_PROFILE", "default"));
    };
  } else if (options.uses_instance_role) {
    source_ = "the role of this EC2 instance";
    fetch_ = [&http] {
      return keys_of_instance(
          http, value_or("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://169.254.169.254"));
    };
  } else if (!value_or("AWS_ACCESS_KEY_ID", environment_value("AWS_SECRET_ACCESS_KEY")).empty()) {
    source_ = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
    fetch_ = &keys_of_environment;
  } else if (!environment_value("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) {
    source_ = "the web identity in AWS_WEB_IDENTITY_TOKEN_FILE";
    const std::string url =
        value_or("AWS_ENDPOINT_URL_STS", "https://sts." + amazon_domain(options.region) + "/");
    require_private(url, "AWS_ENDPOINT_URL_STS");
    fetch_ = [&http, url] { return keys_of_web_identity(http, url); };
  } else if (const std::string url = container_url(); !url.empty()) {
    source_ = "the container's agent at " + url;
    fetch_ = [&http, url] { return keys_of_container(http, url); };
  } else {
    throw UsageError(
        "S3 needs credentials: give --s3-credentials-file, set AWS_ACCESS_KEY_ID and "
        "AWS_SECRET_ACCESS_KEY, give the pod or task a role, or on EC2 add --s3-instance-role");
  }
}

AccessKeys Credentials::get() {
  constexpr std::chrono::seconds kRenewalPause{10};
  const std::scoped_lock lock(mutex_);
  const auto now = std::chrono::system_clock::now();
  if (temporary_ && now < renewal_) return *temporary_;
  try {
    AccessKeys keys = fetch_();
    // They go into headers.
    if (!is_plain_text(keys.id) || !is_plain_text(keys.secret + keys.token))
      throw Failure("the keys are empty, or have other characters than ASCII");
    if (!keys.expiry) return keys;
    renewal_ = now + (*keys.expiry - now) / 2;
    return temporary_.emplace(std::move(keys));
  } catch (const Failure& why) {
    if (temporary_ && now < temporary_->expiry) {
      renewal_ = now + kRenewalPause;
      return *temporary_;
    }
    const std::string text = fmt::format("no credentials from {}: {}", source_, why.what());
    if (dynamic_cast<const KeysDelayed*>(&why) != nullptr) throw KeysDelayed(text);
    throw StoreFailure(text);
  }
}

void Credentials::forget() {
  const std::scoped_lock lock(mutex_);
  temporary_.reset();
}

void require_private(const std::string& url, const std::string& origin) {
  const auto parts = parse_url(url);
  if (!parts)
    throw UsageError(origin + " must be an address without a user, such as https://s3.example.com");
  if (!parts->is_private())
    throw UsageError(fmt::format("{}: {} needs https, because it is not on loopback", origin, url));
}

std::string amazon_domain(const std::string& region) {
  return region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

}  // namespace sluice::tools::objects
