#include "tools/objects/encrypted.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <mutex>
#include <optional>
#include <utility>

#include "tools/cli/text.h"
#include "tools/objects/cipher.h"
#include "tools/objects/settings.h"

namespace sluice::tools::objects {
namespace {

class FrameReader final : public Reader {
 public:
  FrameReader(std::unique_ptr<Reader> object, const std::string& key, const std::string& name,
              std::string path)
      : object_(std::move(object)),
        path_(std::move(path)),
        size_bytes_(content_bytes_of(object_->size_bytes())),
        cipher_(key, header_of(*object_), name) {}

  [[nodiscard]] std::uint64_t size_bytes() const override { return size_bytes_; }

  void read(std::span<std::byte> bytes, std::uint64_t offset) override {
    if (offset > size_bytes_ || bytes.size() > size_bytes_ - offset)
      throw Failure(path_ + " is damaged: it ends too early");
    std::span<const std::byte> frames;
    while (!bytes.empty()) {
      const std::uint64_t number = offset / kFrameBytes, skipped = offset % kFrameBytes;
      const std::size_t size = std::min(kFrameBytes, size_bytes_ - number * kFrameBytes);
      const std::size_t wanted = std::min(bytes.size(), size - skipped);
      if (number != kept_number_ || !frames.empty()) {
        if (frames.empty()) frames = fetch(number, (offset + bytes.size() - 1) / kFrameBytes);
        // Records are small, so the next read probably needs the rest of the frame.
        const bool keeps = wanted != size;
        kept_number_.reset();
        if (keeps) kept_.resize(size);
        if (!cipher_.open(number, frames.first(size + kTagBytes),
                          keeps ? std::span(kept_) : bytes.first(size)))
          throw Failure(fmt::format("{} is damaged at byte {} (it cannot be decrypted)", path_,
                                    place_of(number)));
        frames = frames.subspan(size + kTagBytes);
        if (keeps) kept_number_ = number;
      }
      if (number == kept_number_) std::copy_n(&kept_[skipped], wanted, bytes.begin());
      bytes = bytes.subspan(wanted);
      offset += wanted;
    }
  }

 private:
  static std::string header_of(Reader& object) {
    std::string header(kCipherHeaderBytes, 0);
    object.read(std::as_writable_bytes(std::span(header)), 0);
    return header;
  }

  static std::uint64_t place_of(std::uint64_t number) {
    return kCipherHeaderBytes + number * kSealedFrameBytes;
  }

  /// With one read, which can be a request.
  std::span<const std::byte> fetch(std::uint64_t first, std::uint64_t last) {
    const std::size_t size = std::min(place_of(last + 1), object_->size_bytes()) - place_of(first);
    fetched_ = std::make_unique_for_overwrite<std::byte[]>(size);
    object_->read({fetched_.get(), size}, place_of(first));
    return {fetched_.get(), size};
  }

  const std::unique_ptr<Reader> object_;
  const std::string path_;
  const std::uint64_t size_bytes_;
  Cipher cipher_;
  std::unique_ptr<std::byte[]> fetched_;
  std::vector<std::byte> kept_;
  std::optional<std::uint64_t> kept_number_;
};

class FrameWriter final : public Writer {
 public:
  FrameWriter(std::unique_ptr<Writer> object, const std::string& key, const std::string& name)
      : object_(std::move(object)), cipher_(key, sealed_, name) {}

  void append(std::span<const std::byte> bytes) override {
    while (!bytes.empty()) {
      const auto piece = bytes.first(std::min(bytes.size(), kFrameBytes - rest_.size()));
      bytes = bytes.subspan(piece.size());
      if (piece.size() != kFrameBytes) rest_ += as_text(piece);
      if (piece.size() != kFrameBytes && rest_.size() != kFrameBytes) break;
      cipher_.seal(frames_++, rest_.empty() ? piece : as_bytes(rest_), sealed_);
      rest_.clear();
    }
    object_->append(as_bytes(sealed_));
    sealed_.clear();
  }

  void finish() override {
    cipher_.seal(frames_, as_bytes(rest_), sealed_);
    object_->append(as_bytes(sealed_));
    object_->finish();
  }

 private:
  const std::unique_ptr<Writer> object_;
  std::string sealed_ = new_cipher_header();
  Cipher cipher_;
  std::string rest_;  // less than a frame
  std::uint64_t frames_ = 0;
};

class Encrypted final : public Store {
 public:
  Encrypted(std::unique_ptr<Store> store, KeyFile file)
      : Store(store->location(), {.is_remote = store->is_remote(), .is_encrypted = true}),
        store_(std::move(store)),
        file_(std::move(file)) {}

  [[nodiscard]] std::optional<Object> get(const std::string& name) override {
    std::optional<Object> object = store_->get(name);
    if (!object) return std::nullopt;
    auto content = decrypt(key(), name, object->bytes);
    if (!content) throw Failure(path_of(name) + " is damaged (it cannot be decrypted)");
    return Object{*std::move(content), std::move(object->version)};
  }

  [[nodiscard]] std::unique_ptr<Reader> open(const std::string& name) override {
    return std::make_unique<FrameReader>(store_->open(name), key(), name, path_of(name));
  }

  [[nodiscard]] Listing list(std::size_t count_enough) override {
    Listing all = store_->list(count_enough);
    for (auto& [name, size_bytes] : all) size_bytes = content_bytes_of(size_bytes);
    return all;
  }

  [[nodiscard]] Lock hold() override { return store_->hold(); }

  /// It reads the key each time, because somebody may have emptied the store.
  [[nodiscard]] Lock begin_writing() override {
    Lock lock = store_->begin_writing();
    const std::scoped_lock guard(mutex_);
    follow_key_file();
    Found found = find_key();
    if (found.key.empty()) {
      const auto is_own = [](const auto& object) { return is_own_name(object.first); };
      if (!std::ranges::all_of(store_->list(kAll), is_own)) refuse_plain();
      found.key = random_bytes(32);
    }
    if (!found.is_current) {
      const std::string wrapped = encrypt(file_.keys.front(), "key", found.key);
      // With both conditions, a program that has only the old key cannot undo a whole rotation.
      store_->put("key", wrapped, {.replaces = found.version});
      store_->put("key.copy", wrapped, {.replaces = found.copy_version});
    }
    key_ = std::move(found.key);
    return lock;
  }

  std::string put(const std::string& name, std::string_view bytes,
                  const PutOptions& options) override {
    return store_->put(name, encrypt(key(), name, bytes), options);
  }

  [[nodiscard]] std::unique_ptr<Writer> create(const std::string& name) override {
    return std::make_unique<FrameWriter>(store_->create(name), key(), name);
  }

  bool remove(std::span<const std::string> names) override { return store_->remove(names); }

 private:
  struct Found {
    std::string key{};      // empty: the store has none
    std::string version{};  // of the object `key`
    std::string copy_version{};
    bool is_current = false;  // both objects are there, wrapped by the first key of the file
  };

  /// Otherwise a command that runs for weeks would keep a key that its user has thrown away.
  void follow_key_file() try {
    if (file_.can_be_read_again) file_ = read_key_file(file_.path);
  } catch (const UsageError& why) {
    throw StoreFailure(why.what());
  }

  [[nodiscard]] Found find_key() {
    const std::optional<Object> first = store_->get("key"), copy = store_->get("key.copy");
    for (const std::optional<Object>& object : {first, copy}) {
      if (!object) continue;
      for (const std::string& own : file_.keys) {
        const std::optional<std::string> key = decrypt(own, "key", object->bytes);
        if (!key) continue;
        const bool are_equal = first && copy && first->bytes == copy->bytes;
        return {*key, first ? first->version : "", copy ? copy->version : "",
                are_equal && own == file_.keys.front()};
      }
    }
    if (!first && !copy) return {};
    throw WrongKey(fmt::format("no key in {} opens {}", file_.path, location()));
  }

  [[nodiscard]] std::string key() {
    const std::scoped_lock guard(mutex_);
    if (key_.empty()) key_ = find_key().key;
    if (key_.empty()) refuse_plain();
    return key_;
  }

  [[noreturn]] void refuse_plain() const {
    throw WrongKey(fmt::format(
        "{} is not encrypted: leave --archive-key-file out, or begin a backup in another place",
        location()));
  }

  const std::unique_ptr<Store> store_;
  KeyFile file_;
  std::mutex mutex_;
  std::string key_;  // of all objects; the user's key wraps it
};

}  // namespace

KeyFile read_key_file(const std::string& path) try {
  constexpr std::size_t kKeyBytesMin = 32, kKeyBytesMax = 1024;
  KeyFile file{path, read_lines(path), std::filesystem::is_regular_file(path)};
  const auto is_key = [](const std::string& line) {
    return line.size() >= kKeyBytesMin && line.size() <= kKeyBytesMax && is_plain_text(line) &&
           !line.contains(' ');
  };
  if (file.keys.empty() || !std::ranges::all_of(file.keys, is_key))
    throw Failure(fmt::format(
        "each line of {} must be a random key of at least {} characters of ASCII, without spaces. "
        "'openssl rand -hex 32' prints one",
        path, kKeyBytesMin));
  return file;
} catch (const Failure& why) {
  throw UsageError(fmt::format("--archive-key-file: {}", why.what()));
}

std::unique_ptr<Store> encrypted(std::unique_ptr<Store> store, KeyFile keys) {
  return std::make_unique<Encrypted>(std::move(store), std::move(keys));
}

}  // namespace sluice::tools::objects
