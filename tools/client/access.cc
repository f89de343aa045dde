#include "tools/client/access.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <map>

#include "engine/tls/context.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/client/participation.h"

namespace sluice::tools {
namespace {

/// Only the node knows the lifetime of its certificate.
std::uint64_t warning_time_of(const client::NodeStatus& node) {
  const std::uint64_t end_s = node.access.expires_s;
  // Just after a renewal, the figures can be those of the old certificate.
  const bool ends_soon = node.figures.of(Figure::kCertificateEndsSoon) != 0 &&
                         node.figures.of(Figure::kCertificateEndS) == end_s;
  return ends_soon ? 0 : end_s;
}

void judge_expiry(const std::string& whose, std::uint64_t warns_s, std::uint64_t expires_s,
                  AccessFindings& findings) {
  const auto now_s = static_cast<std::uint64_t>(std::time(nullptr));
  if (expires_s == 0 || now_s < warns_s) return;
  findings.problems.push_back(
      fmt::format("the certificate of {} {} on {}: run 'sluice tls renew --keep-authority'", whose,
                  expires_s > now_s ? "expires" : "expired", date_text(expires_s)));
}

std::string anonymous_text(const std::vector<client::NodeStatus>& nodes) {
  std::map<std::string, std::uint64_t> ago_s;
  for (const client::NodeStatus& node : nodes) {
    for (const AccessStatus::Host& host : node.access.anonymous) {
      std::uint64_t& least = ago_s.try_emplace(host.address, host.ago_s).first->second;
      least = std::min(least, host.ago_s);
    }
  }
  std::string text;
  for (const auto& [host, ago] : ago_s) {
    text += fmt::format("{}{} ({} s ago)", text.empty() ? "" : ", ", host, ago);
  }
  return text.empty() ? "None has come" : "They came from " + text;
}

}  // namespace

bool is_forbidden(const std::vector<client::NodeStatus>& nodes) {
  return std::ranges::find(nodes, Errc::kForbidden, &client::NodeStatus::code) != nodes.end();
}

AccessFindings judge_access(const std::vector<client::NodeStatus>& nodes,
                            const LoginOptions& login) {
  AccessFindings findings;
  bool is_exposed = false, is_between = false;
  for (const client::NodeStatus& node : nodes) {
    is_exposed |= node.access.exposed;
    is_between |= node.access.mode == AccessMode::kBoth;
    judge_expiry(name_of(node), warning_time_of(node), node.access.expires_s, findings);
    if (!node.access.problem.empty()) {
      findings.problems.push_back(fmt::format("{}: {}", name_of(node), node.access.problem));
    }
  }
  if (const std::string own = login.credentials().tls_dir; !own.empty()) {
    const auto context = tls::Context::open(own);
    const auto loaded = context ? (*context)->loaded() : nullptr;
    if (loaded) judge_expiry(own, loaded->warns_s, loaded->expires_s, findings);
  }
  if (is_between) {
    findings.problems.push_back(
        "clients without a login are let in until 'sluice access secure'. " +
        anonymous_text(nodes));
  }
  if (is_exposed) {
    findings.notes.emplace_back(
        "this cluster is open: whoever reaches a node's port can read, change and delete every "
        "log");
  }
  return findings;
}

Json access_json(const AccessStatus& status) {
  Json json{{"mode", mode_name(status.mode)}, {"exposed", status.exposed}};
  if (status.origin != 0) {
    json["origin"] = fmt::format("{:016x}", status.origin);
    json["certificate_expires_s"] = status.expires_s;
  }
  if (!status.problem.empty()) json["problem"] = status.problem;
  Json& hosts = json["anonymous"] = Json::array();
  for (const AccessStatus::Host& host : status.anonymous) {
    hosts.push_back(Json{{"address", host.address}, {"ago_s", host.ago_s}});
  }
  return json;
}

std::string date_text(std::uint64_t since_1970_s) {
  const auto moment = static_cast<std::time_t>(since_1970_s);
  std::tm parts{};
  std::array<char, 32> text{};
  if (::gmtime_r(&moment, &parts) != nullptr)
    std::strftime(text.data(), text.size(), "%F %R UTC", &parts);
  return text.data();
}

}  // namespace sluice::tools
