// The configuration of a restored server.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "tools/postgres/records_generated.h"
#include "tools/postgres/recovery_target.h"

namespace sluice::postgres {

struct RestoredServer {
  std::filesystem::path directory;
  bool takes_over = false;  // otherwise it is a copy, and its original continues
  std::string receiver;     // its application_name
  std::string restore_command;
  RecoveryTarget target;
};

/// One of PostgreSQL's programs, of a major version: Debian does not have them in PATH.
[[nodiscard]] std::string server_program(std::uint32_t version, const std::string& name);

/// Writes what the backup has from outside of the data directory, and the settings of the recovery.
/// They replace those of earlier recoveries and of the old machine, wherever these are.
void configure(const RestoredServer& server, const stored::BackupEnd& backup);

}  // namespace sluice::postgres
