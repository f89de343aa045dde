#include "tools/objects/directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "tools/cli/files.h"
#include "tools/objects/file.h"
#include "tools/system/atomic_file.h"

namespace sluice::tools::objects {
namespace {

class FileReader final : public Reader {
 public:
  explicit FileReader(const std::string& path) : file_(path, O_RDONLY) {
    std::error_code error;
    size_bytes_ = std::filesystem::file_size(path, error);
    if (error) throw Failure(fmt::format("cannot read {}: {}", path, error.message()));
  }
  [[nodiscard]] std::uint64_t size_bytes() const override { return size_bytes_; }
  void read(std::span<std::byte> bytes, std::uint64_t offset) override {
    file_.read(bytes, offset);
  }

 private:
  const File file_;
  std::uint64_t size_bytes_ = 0;
};

class FileWriter final : public Writer {
 public:
  FileWriter(std::string directory, const std::string& path)
      : directory_(std::move(directory)), file_(path, O_WRONLY | O_CREAT | O_TRUNC) {}
  void append(std::span<const std::byte> bytes) override {
    file_.write(bytes, size_bytes_);
    file_.begin_sync();
    size_bytes_ += bytes.size();
  }
  void finish() override {
    file_.sync();
    File(directory_, O_RDONLY).sync();
  }

 private:
  const std::string directory_;
  const File file_;
  std::uint64_t size_bytes_ = 0;
};

class Directory final : public Store {
 public:
  explicit Directory(const std::string& path) : Store(path, {}) {}

  [[nodiscard]] std::optional<Object> get(const std::string& name) override {
    const std::string path = path_of(name);
    if (auto text = read_text_file(path)) return Object{*std::move(text), {}};
    const int error = errno;
    // A link to a volume that is not mounted is no missing file.
    if (std::error_code ignored; error == ENOENT && !std::filesystem::is_symlink(path, ignored))
      return std::nullopt;
    throw Failure(fmt::format("cannot read {}: {}", path, std::strerror(error)));
  }

  [[nodiscard]] std::unique_ptr<Reader> open(const std::string& name) override {
    return std::make_unique<FileReader>(path_of(name));
  }

  [[nodiscard]] Listing list(std::size_t count_enough) override {
    Listing all;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(location(), error)) {
      std::error_code no_file;
      const std::uint64_t size_bytes = entry.file_size(no_file);
      all[entry.path().filename()] = no_file ? 0 : size_bytes;
      if (all.size() == count_enough) break;
    }
    if (!error || error == std::errc::no_such_file_or_directory) return all;
    throw Failure(fmt::format("cannot list {}: {}", location(), error.message()));
  }

  [[nodiscard]] Lock hold() override try {
    auto file = std::make_shared<const File>(location(), O_RDONLY);
    file->lock_shared();
    return file;
  } catch (const Failure&) {
    return nullptr;  // the first read tells what is wrong
  }

  [[nodiscard]] Lock begin_writing() override {
    make_directory(location());
    auto file = std::make_shared<const File>(path_of("LOCK"), O_RDWR | O_CREAT);
    if (!file->try_lock()) throw StoreFailure("another backup writes into " + location());
    return file;
  }

  std::string put(const std::string& name, std::string_view bytes,
                  const PutOptions& options) override try {
    const std::string draft = name.substr(0, name.find('.')) + ".new";
    system::AtomicFile file(path_of(name), path_of(draft), options.permissions);
    file.write(bytes);
    file.publish();
    return {};
  } catch (const std::runtime_error& why) {
    throw StoreFailure(why.what());
  }

  [[nodiscard]] std::unique_ptr<Writer> create(const std::string& name) override {
    return std::make_unique<FileWriter>(location(), path_of(name));
  }

  bool remove(std::span<const std::string> names) override {
    // A later reader does not look for these objects, so the lock need not last.
    if (!File(location(), O_RDONLY).try_lock()) return false;
    File(location(), O_RDONLY).sync();  // a killed process may have left a put() unsynced
    for (const std::string& name : names) {
      const std::string path = path_of(name);
      if (::unlink(path.c_str()) != 0)
        throw Failure(fmt::format("cannot delete {}: {}", path, std::strerror(errno)));
    }
    return true;
  }
};

}  // namespace

std::unique_ptr<Store> open_directory(const std::string& path) {
  return std::make_unique<Directory>(path);
}

}  // namespace sluice::tools::objects
