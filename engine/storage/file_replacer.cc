#include "engine/storage/file_replacer.h"

#include <cerrno>

#include "engine/storage/small_file.h"

namespace sluice::storage {

void FileReplacer::write(const std::string& name, std::vector<std::byte> bytes) {
  bytes_ = std::move(bytes);
  path_ = directory_ + "/" + name;
  temporary_ = temporary_name(io_, path_);
  step_ = Step::kOpen;
  io_.open(step_done_, temporary_.c_str(), {.create = true, .exclusive = true});
}

void FileReplacer::on_step(std::int32_t result) {
  const bool is_short =
      step_ == Step::kWrite && result >= 0 && result != static_cast<std::int32_t>(bytes_.size());
  if (step_ == Step::kRemove) return on_done_(error_);
  if (result < 0 || is_short) return end(is_short ? -EIO : result);
  switch (step_) {
    case Step::kOpen:
      file_ = static_cast<io::Handle>(result);
      step_ = Step::kWrite;
      return io_.write(step_done_, file_, bytes_, 0, /*durable=*/false);
    case Step::kWrite:
      step_ = Step::kSync;
      return io_.sync(step_done_, file_);
    case Step::kSync:
      io_.close(std::exchange(file_, io::Handle::kNone));
      step_ = Step::kRename;
      return io_.rename(step_done_, temporary_.c_str(), path_.c_str());
    case Step::kRename:
      step_ = Step::kOpenDirectory;
      return io_.open(step_done_, directory_.c_str(), {.read_only = true, .directory = true});
    case Step::kOpenDirectory:
      file_ = static_cast<io::Handle>(result);
      step_ = Step::kSyncDirectory;
      return io_.sync(step_done_, file_);
    case Step::kSyncDirectory:
      return end(0);
    case Step::kRemove:
      return;
  }
}

void FileReplacer::end(std::int32_t result) {
  bytes_ = std::vector<std::byte>();
  if (file_ != io::Handle::kNone) io_.close(std::exchange(file_, io::Handle::kNone));
  if (result >= 0 || step_ == Step::kOpen || step_ > Step::kRename) return on_done_(result);
  error_ = result;
  step_ = Step::kRemove;
  io_.unlink(step_done_, temporary_.c_str());
}

}  // namespace sluice::storage
