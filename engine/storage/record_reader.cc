#include "engine/storage/record_reader.h"

#include <cerrno>
#include <cstring>

#include "engine/io/blocking.h"
#include "segments/names.h"
#include "segments/segment_log.h"

namespace sluice::storage {

std::span<const std::byte> RecordReader::read(const segments::Location& at) {
  const bool there =
      at.epoch == epoch_ && at.offset >= begin_ && at.offset + at.size_bytes <= begin_ + filled_;
  if (!there && !fill(at)) return {};
  return window_.span().subspan(at.offset - begin_, at.size_bytes);
}

std::string RecordReader::changed(const segments::Location& at) const {
  return "the log in " + directory_ + " is damaged: a record in " +
         segments::segment_name(at.epoch) + " changed since it was verified";
}

bool RecordReader::fill(const segments::Location& at) {
  const std::string path = directory_ + "/" + segments::segment_name(at.epoch);
  if (at.epoch != epoch_) {
    close();
    const auto handle = io::run_blocking(
        io_, [&](io::Completion& c) { io_.open(c, path.c_str(), {.direct = direct_}); });
    if (handle < 0) return fail(path, -handle);
    file_ = static_cast<io::Handle>(handle);
    epoch_ = at.epoch;
  }
  begin_ = at.offset / segments::kBlockBytes * segments::kBlockBytes;
  filled_ = 0;
  const std::size_t wanted = at.offset + at.size_bytes - begin_;
  if (window_.size_bytes() < wanted) window_ = io::AlignedBuffer(wanted);
  while (filled_ < wanted) {
    const std::size_t done = filled_ / segments::kBlockBytes * segments::kBlockBytes;
    const auto got = io::run_blocking(io_, [&](io::Completion& c) {
      io_.read(c, file_, window_.span().subspan(done), begin_ + done);
    });
    // A file that was cut inside a block gives the same part again and again.
    const std::size_t end = got > 0 ? done + static_cast<std::size_t>(got) : 0;
    if (got <= 0 || (end <= filled_ && ends_before(path, begin_ + wanted))) {
      return fail(path, got < 0 ? -got : EIO);
    }
    filled_ = end;
  }
  return true;
}

bool RecordReader::ends_before(const std::string& path, std::uint64_t offset) const {
  int error = 0;
  return io_.file_size(path.c_str(), error).value_or(0) < offset;
}

bool RecordReader::fail(const std::string& path, int error) {
  problem_ = "reading " + path + " failed: " + std::strerror(error);
  return false;
}

void RecordReader::close() {
  if (file_ != io::Handle::kNone) io_.close(file_);
  file_ = io::Handle::kNone;
}

}  // namespace sluice::storage
