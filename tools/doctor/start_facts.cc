// The facts of the files that a start reads or opens: those of the node, its certificates, and its
// audit log.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <filesystem>

#include "engine/storage/directory_survey.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/lost_end.h"
#include "engine/tls/context.h"
#include "tools/cli/files.h"
#include "tools/doctor/facts.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

int folder_error(const fs::path& folder) {
  return ::eaccess((folder / ".").c_str(), W_OK | X_OK) == 0 ? 0 : errno;
}

/// Returns the name of the file that open(2) would create at `path`.
fs::path link_target(fs::path path) {
  constexpr int kLinksMax = 40;
  std::error_code error;
  for (int i = 0; i < kLinksMax && fs::is_symlink(path, error); ++i)
    path = path.parent_path() / fs::read_symlink(path, error);
  return path;
}

}  // namespace

std::optional<StoreFacts> store_facts(io::Io& io, const Config& config) {
  const std::string& data_dir = config.data_dir;
  std::error_code unknown;
  bool has_identity = false;
  const auto copy = [&](const char* name) {
    has_identity |= fs::exists(data_dir + name, unknown);
    const std::string bytes = read_text_file(data_dir + name).value_or("");
    return storage::decode_node_record(std::as_bytes(std::span(bytes)));
  };
  const auto record = storage::newer_node_record(copy("/identity.a"), copy("/identity.b"));
  StoreFacts facts;
  if (!has_identity && !fs::exists(data_dir + "/members", unknown)) {
    const auto survey =
        storage::survey_directories(data_dir, config.extra_data_dirs, /*accepts_old=*/false);
    if (survey) return std::nullopt;
    facts.files.damage.push_back(survey.error());
    return facts;
  }
  if (!record || !has_all(kFeatures, record->features.raised)) {
    facts.files.damage.emplace_back(
        "identity.a and identity.b are damaged, missing, or of a newer version");
    return facts;
  }
  facts.identity = record->identity;
  facts.is_below_floor = !has_all(record->features.active, kFloor);
  facts.files = check_node_files(io, data_dir, facts.identity, config.extra_data_dirs);
  const auto first = storage::shard_directory(data_dir, facts.identity.stream_of(ShardId(0)));
  facts.has_met_peers = fs::exists(storage::peers_path(first), unknown);
  for (std::uint32_t shard = 0; shard < facts.identity.shards && facts.files.members; ++shard) {
    const auto folder =
        storage::shard_directory(data_dir, facts.identity.stream_of(ShardId(shard)));
    if (fs::is_empty(folder, unknown) || unknown)
      facts.files.damage.push_back(folder + " is missing, empty or unreadable");
  }
  return facts;
}

CertificateFacts certificate_facts(const std::string& tls_dir) {
  const auto context = tls::Context::open(tls_dir);
  if (!context) return {.problem = context.error()};
  const auto loaded = (*context)->loaded();
  if (!loaded->name || !loaded->name->is_node)
    return {.problem = tls_dir + " has no certificate of a node"};
  return {.origin = loaded->name->origin,
          .expires_s = loaded->expires_s,
          .ends_soon = static_cast<std::uint64_t>(std::time(nullptr)) >= loaded->warns_s};
}

AuditFacts audit_facts(const Config& config) {
  std::error_code unknown;
  const fs::path data_dir = fs::absolute(config.data_dir, unknown) / "";
  const fs::path path =
      config.audit_log.empty() ? data_dir / "audit.log" : fs::absolute(config.audit_log, unknown);
  AuditFacts facts{.path = path};
  // Opening a pipe would disturb its reader.
  if (fs::is_fifo(path, unknown)) {
    facts.error = ::eaccess(path.c_str(), W_OK) == 0 ? 0 : errno;
    return facts;
  }
  const int file = ::open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (file >= 0) {
    ::close(file);
    if (fs::is_regular_file(fs::symlink_status(path, unknown)))
      facts.rename_error = folder_error(path.parent_path());
    return facts;
  }
  facts.error = errno;
  if (facts.error != ENOENT) return facts;
  const fs::path folder = link_target(path).parent_path() / "";
  const bool start_makes_it =
      !fs::exists(folder, unknown) && folder.lexically_normal() == data_dir.lexically_normal();
  facts.error = start_makes_it ? 0 : folder_error(folder);
  return facts;
}

}  // namespace sluice::tools
