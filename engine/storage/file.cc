#include "engine/storage/file.h"

namespace sluice::storage {

File::~File() {
  if (handle_ != io::Handle::kNone) io_.close(handle_);
}

io::FileTask File::open(const std::string& path, Mode mode) {
  const bool creates =
      mode == Mode::kCreate || mode == Mode::kCreateNew || mode == Mode::kOverwrite;
  io::Operation operation;
  io_.open(operation.completion, path.c_str(),
           {.create = creates,
            .exclusive = mode == Mode::kCreateNew,
            .read_only = !creates && mode != Mode::kWriteDirect,
            .direct = mode == Mode::kReadDirect || mode == Mode::kWriteDirect,
            .directory = mode == Mode::kDirectory,
            .in_use = mode == Mode::kOverwrite});
  const std::int32_t result = co_await operation.done();
  if (result < 0) co_return -result;
  handle_ = static_cast<io::Handle>(result);
  co_return 0;
}

io::FileTask File::read_at_least(std::size_t size_bytes, std::span<std::byte> buffer,
                                 std::uint64_t offset) {
  io::Operation operation;
  for (std::size_t done = 0; done < size_bytes;) {
    io_.read(operation.completion, handle_, buffer.subspan(done), offset + done);
    const std::int32_t result = co_await operation.done();
    if (result <= 0) co_return result == 0 ? kDamaged : -result;
    done += static_cast<std::size_t>(result);
  }
  co_return 0;
}

io::FileTask File::write(std::span<const std::byte> bytes, std::uint64_t offset) {
  io::Operation operation;
  for (std::size_t done = 0; done < bytes.size();) {
    io_.write(operation.completion, handle_, bytes.subspan(done), offset + done, /*durable=*/false);
    const std::int32_t result = co_await operation.done();
    if (result <= 0) co_return result == 0 ? EIO : -result;
    done += static_cast<std::size_t>(result);
  }
  co_return 0;
}

io::FileTask File::allocate(std::uint64_t size_bytes) {
  io::Operation operation;
  io_.allocate(operation.completion, handle_, size_bytes);
  const std::int32_t result = co_await operation.done();
  co_return -result;
}

io::FileTask File::sync() {
  io::Operation operation;
  io_.sync(operation.completion, handle_);
  const std::int32_t result = co_await operation.done();
  co_return -result;
}

io::FileTask write_file(io::Io& io, const std::string& path, File::Mode mode,
                        std::span<const std::byte> bytes) {
  File file(io);
  int error = co_await file.open(path, mode);
  if (error == 0) error = co_await file.write(bytes, 0);
  if (error == 0) error = co_await file.sync();
  co_return error;
}

io::FileTask rename_file(io::Io& io, const std::string& from, const std::string& to) {
  io::Operation operation;
  io.rename(operation.completion, from.c_str(), to.c_str());
  const std::int32_t result = co_await operation.done();
  co_return -result;
}

io::FileTask remove_file(io::Io& io, const std::string& path) {
  io::Operation operation;
  io.unlink(operation.completion, path.c_str());
  const std::int32_t result = co_await operation.done();
  co_return result == -ENOENT ? 0 : -result;
}

io::FileTask sync_names(io::Io& io, const std::string& directory) {
  File file(io);
  int error = co_await file.open(directory, File::Mode::kDirectory);
  if (error == 0) error = co_await file.sync();
  co_return error;
}

}  // namespace sluice::storage
