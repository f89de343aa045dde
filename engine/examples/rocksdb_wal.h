// RocksDB with a log of Sluice in place of its own WAL. docs/library/wal.md explains it.
// A record of the log is one WriteBatch. A store begins as a standby, which follows the log.
#pragma once

#include <rocksdb/db.h>
#include <sluice/session.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

/// RocksDB must not skip a record, so its errors end the process. A start replays the log.
inline void must(const rocksdb::Status& status) {
  if (status.ok()) return;
  std::cerr << status.ToString() << '\n';
  std::_Exit(EXIT_FAILURE);
}

/// Any thread may call the functions. Errors of Sluice are exceptions.
class ReplicatedStore {
 public:
  /// The checkpoint covers all column families, so they must reach the disk together. Open `db`
  /// with atomic_flush, and flush it only through checkpoint().
  ReplicatedStore(rocksdb::DB& db, const sluice::client::Session& session, const std::string& name)
      : db_(db), session_(session), log_(session.open_group(name).get().value()) {
    if (!db.GetDBOptions().atomic_flush) throw std::runtime_error("open RocksDB with atomic_flush");
    start_follower();
  }

  /// Fences the old primary, and applies the rest of its records. After an error this store is
  /// still a standby, and the old primary may be fenced.
  void take_over() {
    const std::lock_guard lock(mutex_);
    if (writer_) throw std::runtime_error("this store has been the primary: restart it");
    session_.set_group_options(log_, {.writer_only = true}).get().value();
    const auto writer = session_.writer(log_).get().value();
    follower_ = {};  // stops the thread, and waits for it
    try {
      while (replay(/*wait_ms=*/0).value() > 0) continue;
    } catch (...) {
      start_follower();
      throw;
    }
    writer_ = writer;
  }

  /// Returns when the batch is in the log and in RocksDB. After an error it may be in the log.
  void write(rocksdb::WriteBatch& batch) {
    const sluice::Promise<sluice::client::Outcome<sluice::client::Written>> done;
    {
      // Callbacks run one at a time. With this lock, they run in the order of the log.
      const std::lock_guard lock(mutex_);
      writer().append(batch.Data()).then([this, &batch, done](auto written) {
        if (written) apply(batch, written->checkpoint);
        done.set(std::move(written));
      });
    }
    done.future().get().value();
  }

  /// Call it after you have read RocksDB, and before you answer. It throws on a deposed primary.
  void confirm_read() {
    std::unique_lock lock(mutex_);
    auto owner = writer().check_owner();
    lock.unlock();
    owner.get().value();
  }

  /// Writes the state to disk. A start then needs only the records after the returned index.
  sluice::Index checkpoint() {
    const sluice::Index index = applied().index;
    std::vector<std::string> files;
    std::uint64_t manifest_bytes = 0;
    // Unlike Flush(), this flushes all column families.
    must(db_.GetLiveFiles(files, &manifest_bytes, /*flush_memtable=*/true));
    return index;
  }

  /// Trims the log to the lower of this store's checkpoint and that of the slowest other store.
  sluice::Index trim(sluice::Index slowest) {
    return session_.trim(log_, std::min(checkpoint(), slowest)).get().value();
  }

 private:
  static constexpr const char* kCheckpointKey = "sluice/checkpoint";

  const sluice::client::LogWriter& writer() const {
    return writer_ ? *writer_ : throw std::runtime_error("this store is a standby");
  }

  /// The checkpoint is a part of the batch, so after a crash it matches the data on disk.
  void apply(rocksdb::WriteBatch& batch, const sluice::client::Checkpoint& checkpoint) {
    must(
        batch.Put(kCheckpointKey, {reinterpret_cast<const char*>(&checkpoint), sizeof checkpoint}));
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    must(db_.Write(options, &batch));
  }

  sluice::client::Checkpoint applied() const {
    sluice::client::Checkpoint checkpoint;
    std::string bytes;
    if (const auto status = db_.Get({}, kCheckpointKey, &bytes); !status.IsNotFound()) must(status);
    std::memcpy(&checkpoint, bytes.data(), std::min(bytes.size(), sizeof checkpoint));
    return checkpoint;
  }

  /// The records of an atomic append must be one write. The header of a WriteBatch ends with the
  /// number of its changes, which follow it.
  static rocksdb::WriteBatch joined(const std::vector<std::string_view>& records) {
    constexpr std::size_t kCountAt = 8, kHeaderBytes = 12;
    std::string data(kHeaderBytes, '\0');
    std::uint32_t total = 0, count = 0;
    for (const std::string_view record : records) {
      if (record.size() < kHeaderBytes) must(rocksdb::Status::Corruption("a record is too short"));
      std::memcpy(&count, &record[kCountAt], sizeof count);
      total += count;
      data += record.substr(kHeaderBytes);
    }
    std::memcpy(&data[kCountAt], &total, sizeof total);
    return rocksdb::WriteBatch(std::move(data));
  }

  /// Applies the next records, and returns their number.
  sluice::client::Outcome<std::size_t> replay(std::uint32_t wait_ms) {
    const auto next = session_.replay(log_, applied(), wait_ms).get();
    if (!next) return std::unexpected(next.error());
    for (const sluice::client::Entry& entry : next->entries) {
      const auto records = sluice::client::records_of(entry);
      if (!records) return std::unexpected(records.error());
      rocksdb::WriteBatch batch = joined(*records);
      apply(batch, entry.checkpoint());
    }
    return next->entries.size();
  }

  void start_follower() {
    follower_ = std::jthread([this](const std::stop_token& stop) { follow(stop); });
  }

  void follow(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const auto count = replay(/*wait_ms=*/100);
      if (count || count.error().is_temporary()) continue;
      std::cerr << count.error().message << "\nstart this store from a copy of the primary\n";
      std::_Exit(EXIT_FAILURE);
    }
  }

  rocksdb::DB& db_;
  const sluice::client::Session session_;
  const sluice::GroupId log_;
  std::mutex mutex_;  // for writer_, and for the order of the appends
  std::optional<sluice::client::LogWriter> writer_;
  std::jthread follower_;
};
