#include "tools/node/inspect_files.h"

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "engine/access/access_file.h"
#include "engine/access/register.h"
#include "engine/storage/admission_file.h"
#include "engine/storage/directory_survey.h"
#include "engine/storage/founder_mark.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/members_file.h"
#include "engine/storage/restore_mark.h"
#include "tools/cli/files.h"

namespace sluice::tools {
namespace {

/// True if the file may be read: it is a regular one, or missing. A pipe would block the reader.
bool check_type(const std::string& path, NodeFiles& files) {
  std::error_code unknown;
  const auto status = std::filesystem::status(path, unknown);
  if (!std::filesystem::exists(status) || std::filesystem::is_regular_file(status)) return true;
  files.damage.push_back(path + " is no regular file; move it away");
  return false;
}

void check_identity_copies(const std::string& data_dir, NodeFiles& files) {
  for (const char* name : {"identity.a", "identity.b"}) {
    const std::string bytes = read_text_file(data_dir + "/" + name).value_or("");
    if (storage::decode_node_record(std::as_bytes(std::span(bytes)))) continue;
    files.notes.push_back(std::string(name) +
                          " is missing or unusable: a start makes it again from the other copy");
  }
}

void check_members(io::Io& io, const std::string& data_dir, NodeFiles& files) {
  if (!check_type(data_dir + "/members", files)) return;
  const auto stored = storage::read_members(io, data_dir);
  if (!stored) return files.damage.push_back(stored.error());
  if (!*stored) {
    if (!check_type(data_dir + "/restored", files)) return;
    const auto restored = storage::read_restore_mark(io, data_dir);
    if (!restored) return files.damage.push_back(restored.error());
    return files.notes.push_back("there is no file members: a start needs --peer or --join");
  }
  auto members = catalogue::decode((*stored)->catalogue);
  if (!members) return files.damage.push_back(data_dir + "/members makes no sense");
  files.groups = std::max((*stored)->groups, members->groups);
  files.access = members->access;
  files.members = std::move(*members);
}

void check_users(io::Io& io, const std::string& data_dir, NodeId self, NodeFiles& files) {
  const std::string path = data_dir + "/" + access::kFileName;
  if (!check_type(path, files)) return;
  const auto stored = access::read_file(io, data_dir);
  if (!stored) return files.damage.push_back(stored.error());
  access::Register users(self, *stored);
  users.on_committed(files.access);
  files.access = users.mark();
  if (!users.is_behind() || files.access.is_open()) return;
  const std::size_t nodes = files.members->with(catalogue::State::kVoter).size() +
                            files.members->with(catalogue::State::kLearner).size();
  if (nodes > 1) {
    files.notes.emplace_back("the file access lacks the newest users: the node fetches them");
  } else {
    files.damage.push_back(path +
                           " is missing or too old, so the node lets no user in: bring it back, or "
                           "run 'sluice recover'");
  }
}

void check_admission(io::Io& io, const std::string& data_dir, NodeFiles& files) {
  files.is_barred = storage::kFoundedTwice.is_set(io, data_dir);
  if (files.is_barred) {
    files.notes.emplace_back(
        "the directory has founded a second cluster: a start needs --cluster-identity");
  }
  files.is_declared_lost = storage::kDeclaredLost.is_set(io, data_dir);
  if (files.is_declared_lost)
    files.notes.emplace_back(
        "the node was declared lost by 'sluice recover --lost', and does not start");
  if (files.members) files.cluster_identity = files.members->founding;
  if (!check_type(data_dir + "/" + storage::kAdmissionFileName, files)) return;
  if (const auto record = storage::read_admission(io, data_dir)) {
    if (record->identity != 0) files.cluster_identity = record->identity;
    files.is_unfounded = record->founds && record->identity == 0 && !files.members;
    if (record->rolled_back)
      files.doubts.emplace_back("the directory is an old copy, and has not caught up yet");
    if (record->may_have_lost)
      files.doubts.emplace_back("the node took part as an old copy, so entries may be lost");
  } else {
    files.doubts.emplace_back("the file admission is damaged: a start replaces it");
  }
  files.notes.insert(files.notes.end(), files.doubts.begin(), files.doubts.end());
}

}  // namespace

NodeFiles check_node_files(io::Io& io, const std::string& data_dir,
                           const storage::DirectoryIdentity& identity,
                           const std::vector<std::string>& extra_data_dirs) {
  NodeFiles files;
  const auto survey = storage::survey_directories(data_dir, extra_data_dirs, /*accepts_old=*/false);
  if (!survey) files.damage.push_back(survey.error());
  check_identity_copies(data_dir, files);
  check_members(io, data_dir, files);
  check_users(io, data_dir, identity.node, files);
  check_admission(io, data_dir, files);
  for (std::uint32_t shard = 0; shard < identity.shards; ++shard) {
    const ShardId stream = identity.stream_of(ShardId(shard));
    (void)check_type(storage::shard_directory(data_dir, stream) + "/run", files);
  }
  return files;
}

}  // namespace sluice::tools
