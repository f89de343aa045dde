// The file `admission` of a simulated disk.
#pragma once

#include <optional>
#include <string>

#include "engine/simulator/disk.h"
#include "engine/storage/admission_file.h"

namespace sluice::sim {

/// nullopt: a power failure could change it.
inline std::optional<storage::AdmissionRecord> durable_admission(const Disk& disk) {
  const std::string path = std::string("/data/") + storage::kAdmissionFileName;
  const auto size = disk.size(path);
  if (!size || !disk.is_durable(path, 0, *size)) return std::nullopt;
  return storage::decode_admission(disk.peek(path, 0, *size));
}

}  // namespace sluice::sim
