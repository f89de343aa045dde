// The files of this folder's tasks.
#pragma once

#include "engine/storage/file.h"

namespace sluice::state {

using io::Operation;
using Task = io::FileTask;
using storage::File;
using storage::kDamaged;
using storage::remove_file;
using storage::rename_file;
using storage::sync_names;

}  // namespace sluice::state
