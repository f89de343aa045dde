// Makes the commits of a standby wait for Sluice once it is promoted.
#pragma once

#include <filesystem>

namespace sluice::postgres {

/// Sets synchronous_standby_names = 'sluice' in postgresql.auto.conf, which overrides the
/// postgresql.conf that Patroni rewrites. It keeps another value in that file if commits need the
/// receiver with it, too. Returns true if it changed the file.
/// Throws Failure if the file names standbys that can replace the receiver, or cannot be written.
bool protect_commits(const std::filesystem::path& data_directory);

}  // namespace sluice::postgres
