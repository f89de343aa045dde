#include "engine/storage/segment_files.h"

namespace sluice::storage {

SegmentFiles::~SegmentFiles() {
  for (const auto& file : files_) io_.close(file->handle);
}

SegmentFiles::File* SegmentFiles::find(Epoch epoch, bool is_cached) {
  // Most that is asked for was opened last.
  for (auto at = files_.rbegin(); at != files_.rend(); ++at) {
    if ((*at)->epoch == epoch && (*at)->is_cached == is_cached && !(*at)->retired) return at->get();
  }
  return nullptr;
}

SegmentFiles::Use SegmentFiles::use(Epoch epoch, bool is_cached) {
  File* const file = find(epoch, is_cached);
  return file != nullptr ? Use(*this, *file) : Use();
}

SegmentFiles::Use SegmentFiles::adopt(Epoch epoch, io::Handle handle, bool is_cached) {
  const bool is_open = find(epoch, is_cached) != nullptr;  // another reader was faster
  if (is_open || !log_.has_records(epoch)) {
    io_.close(handle);
  } else {
    add(epoch, handle, is_cached);
  }
  return use(epoch, is_cached);
}

void SegmentFiles::add(Epoch epoch, io::Handle handle, bool is_cached) {
  files_.push_back(
      std::make_unique<File>(File{.epoch = epoch, .handle = handle, .is_cached = is_cached}));
}

void SegmentFiles::retire(Epoch epoch) {
  for (const bool is_cached : {false, true}) {
    File* const file = find(epoch, is_cached);
    if (file == nullptr) continue;
    file->retired = true;
    if (file->uses == 0) close(*file);
  }
}

void SegmentFiles::end_use(File& file) {
  --file.uses;
  file.used_ns = io_.now_ns();
  if (file.uses > 0) return;
  if (file.retired) {
    close(file);
  } else if (files_.size() > kIdleMax) {
    close_idle(kIdleMax, kIdleNsMax);
  }
}

void SegmentFiles::close(const File& file) {
  io_.close(file.handle);
  std::erase_if(files_, [&](const auto& other) { return other.get() == &file; });
}

bool SegmentFiles::is_idle(const File& file) const {
  return file.uses == 0 && !log_.writes_to(file.epoch);
}

void SegmentFiles::close_idle(std::size_t idle_max, std::uint64_t idle_ns_max) {
  for (;;) {
    const File* oldest = nullptr;
    std::size_t idle = 0;
    for (const auto& file : files_) {
      if (!is_idle(*file)) continue;
      ++idle;
      if (oldest == nullptr || file->used_ns < oldest->used_ns) oldest = file.get();
    }
    if (oldest == nullptr) return;
    if (idle <= idle_max && io_.now_ns() - oldest->used_ns < idle_ns_max) return;
    close(*oldest);
  }
}

}  // namespace sluice::storage
