#include "engine/c/node.h"

#include <algorithm>
#include <charconv>
#include <concepts>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "engine/c/boundary.h"
#include "engine/c/join.h"
#include "engine/c/session.h"

using namespace sluice;
using namespace sluice::c;

namespace {

template <std::unsigned_integral Number>
bool parse_value(std::string_view text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

bool parse_value(std::string_view text, bool& flag) {
  flag = text == "1";
  return flag || text == "0";
}

/// An empty text is refused: tls_dir=$UNSET must not turn TLS off.
bool parse_value(std::string_view text, std::string& copy) { return !(copy = text).empty(); }

bool parse_value(std::string_view text, FsyncPolicy& policy) {
  const Result<FsyncPolicy> parsed = FsyncPolicy::parse(text);
  if (parsed) policy = *parsed;
  return parsed.has_value();
}

bool parse_value(std::string_view text, IoBackend& backend) {
  backend = text == "epoll"   ? IoBackend::kEpoll
            : text == "uring" ? IoBackend::kUring
                              : IoBackend::kAuto;
  return backend != IoBackend::kAuto || text == "auto";
}

bool parse_value(std::string_view text, std::vector<ClusterSetting>& settings) {
  for (const std::string& name : split_list(std::string(text).c_str())) {
    const auto* const rule = std::ranges::find(kSettingRules, name, &SettingRule::name);
    if (rule == kSettingRules.end() || rule->setting >= ClusterSetting::kArchiveEveryNs)
      return false;
    settings.push_back(rule->setting);
  }
  return true;
}

/// Only commas separate them, because a path may contain spaces. Config::problem() finds empty
/// ones.
bool parse_value(std::string_view text, std::vector<std::string>& paths) {
  for (const auto path : std::views::split(text, ',')) paths.emplace_back(path.begin(), path.end());
  return true;
}

template <auto Field>
bool set_field(Config& config, std::string_view text) {
  return parse_value(text, config.*Field);
}

struct Setting {
  std::string_view name;
  bool (*set)(Config&, std::string_view);
};

/// The fields of Config that sluice_node_options does not have. tests/library looks for missing
/// ones.
constexpr Setting kSettings[] = {
    {"accept_data_loss", set_field<&Config::accept_data_loss>},
    {"address", set_field<&Config::address>},
    {"seeds", set_field<&Config::seeds>},
    {"raise_without_majority", set_field<&Config::raise_without_majority>},
    {"audit_bytes_max", set_field<&Config::audit_bytes_max>},
    {"audit_log", set_field<&Config::audit_log>},
    {"tls_dir", set_field<&Config::tls_dir>},
    {"batch_bytes_max", set_field<&Config::batch_bytes_max>},
    {"bootstrap", set_field<&Config::bootstrap>},
    {"busy_poll_us", set_field<&Config::busy_poll_us>},
    {"catch_up_bytes_per_s_min", set_field<&Config::catch_up_bytes_per_s_min>},
    {"cluster_identity", set_field<&Config::cluster_identity>},
    {"commit_bytes", set_field<&Config::commit_bytes>},
    {"commit_wait_us", set_field<&Config::commit_wait_us>},
    {"connections_max", set_field<&Config::connections_max>},
    {"cores_are_reserved", set_field<&Config::cores_are_reserved>},
    {"disk_reserve_bytes", set_field<&Config::disk_reserve_bytes>},
    {"election_timeout_ms", set_field<&Config::election_timeout_ms>},
    {"extra_data_dirs", set_field<&Config::extra_data_dirs>},
    {"first_core", set_field<&Config::first_core>},
    {"fsync", set_field<&Config::fsync>},
    {"given_settings", set_field<&Config::given_settings>},
    {"heartbeat_ms", set_field<&Config::heartbeat_ms>},
    {"inflight_bytes_max", set_field<&Config::inflight_bytes_max>},
    {"groups_max", set_field<&Config::groups_max>},
    {"io_backend", set_field<&Config::io_backend>},
    {"open", set_field<&Config::open>},
    {"pin", set_field<&Config::pin>},
    {"producers_max", set_field<&Config::producers_max>},
    {"program", set_field<&Config::program>},
    {"raise_open_files", set_field<&Config::raise_open_files>},
    {"recover_alone", set_field<&Config::recover_alone>},
    {"retain_age_ns", set_field<&Config::retain_age_ns>},
    {"retain_bytes", set_field<&Config::retain_bytes>},
    {"salvage", set_field<&Config::salvage>},
    {"auto_membership", set_field<&Config::auto_membership>},
    {"replace_after_ns", set_field<&Config::replace_after_ns>},
    {"scrub_period_ns", set_field<&Config::scrub_period_ns>},
    {"compaction_threads", set_field<&Config::compaction_threads>},
    {"erase_period_ns", set_field<&Config::erase_period_ns>},
    {"segment_bytes", set_field<&Config::segment_bytes>},
    {"send_queue_bytes_max", set_field<&Config::send_queue_bytes_max>},
    {"shards", set_field<&Config::shards>},
    {"spread_leaders", set_field<&Config::spread_leaders>},
    {"strict_start", set_field<&Config::strict_start>},
    {"tail_bytes", set_field<&Config::tail_bytes>},
    {"tick_ms", set_field<&Config::tick_ms>},
    {"uncommitted_bytes_max", set_field<&Config::uncommitted_bytes_max>},
    {"writes_inflight_max", set_field<&Config::writes_inflight_max>},
};

std::pair<std::string, std::string> split_pair(const std::string& text) {
  const std::size_t at = text.find('=');
  return {text.substr(0, at), at == std::string::npos ? "" : text.substr(at + 1)};
}

void apply_setting(Config& config, const std::string& text) {
  const auto [name, value] = split_pair(text);
  const auto* const setting = std::ranges::find(kSettings, name, &Setting::name);
  if (setting == std::end(kSettings)) {
    throw Failure(Errc::kInvalidRequest, "a node has no setting '" + name + "' (see config.h)");
  }
  if (!setting->set(config, value)) {
    throw Failure(Errc::kInvalidRequest, "'" + value + "' is no value of " + name);
  }
}

Config config_of(const sluice_node_options& from) {
  Config config;
  config.node_id = NodeId(from.node_id);
  config.groups = from.groups;
  set_unless_zero(config.cluster_name, from.cluster_name);
  set_unless_zero(config.data_dir, from.data_dir);
  set_unless_zero(config.listen, from.listen);
  for (const std::string& peer : split_list(from.peers)) {
    const auto [name, address] = split_pair(peer);
    std::uint32_t number = 0;
    require(parse_value(name, number), "a peer has the form NUMBER=HOST:PORT");
    config.peers.push_back({NodeId(number), address});
  }
  for (auto* at = from.settings; at != nullptr && *at != nullptr; ++at) apply_setting(config, *at);
  if (from.on_notice != nullptr) {
    config.on_notice = [call = from.on_notice, user = from.user](const Notice& notice) {
      call(user, static_cast<int>(notice.level), notice.line().c_str());
    };
  }
  if (from.start_stopped != nullptr) {
    config.start_stopped = [call = from.start_stopped, user = from.user] {
      return call(user) != 0;
    };
  }
  return config;
}

}  // namespace

int sluice_node_start(const sluice_node_options* options, sluice_node** node) {
  return guarded([&] {
    given(node) = nullptr;
    const sluice_node_options from = versioned(options);
    Config config = config_of(from);
    require(from.join != nullptr || from.address == nullptr, "`address` is only for `join`");
    if (from.join != nullptr) {
      join_cluster(config, split_list(from.join), from.address ? from.address : config.listen);
    }
    auto engine = Engine::start(config);
    if (!engine) {
      throw Failure(config.problem().empty() ? Errc::kIo : Errc::kInvalidRequest, engine.error());
    }
    *node = new sluice_node{std::move(*engine)};
  });
}

uint16_t sluice_node_port(const sluice_node* node) {
  return node == nullptr ? uint16_t{0} : node->engine->port();
}

uint32_t sluice_node_id(const sluice_node* node) {
  return node == nullptr ? 0 : node->engine->node().value();
}

int sluice_node_session(sluice_node* node, const sluice_session_options* options,
                        sluice_queue* queue, sluice_session** session) {
  return guarded([&] {
    given(session) = nullptr;
    const sluice_session_options from = versioned(options);
    require(from.nodes == nullptr && from.cluster_name == nullptr,
            "the node supplies `nodes` and `cluster_name`: do not set them");
    const auto events = given(queue).queue;
    const auto opened = given(node).engine->session(session_options(from, events));
    if (!opened) throw Failure(opened.error().code, opened.error().message);
    *session = new_session(from, events, *opened);
  });
}

void sluice_node_stop(sluice_node* node) {
  if (node != nullptr) node->engine->request_stop();
}

int sluice_node_wait(sluice_node* node) {
  return guarded([&] {
    const std::string why = given(node).engine->wait();
    if (!why.empty()) throw Failure(Errc::kIo, why);
  });
}

void sluice_node_free(sluice_node* node) { delete node; }
