// RocksDB with a log of Sluice in place of its own WAL. docs/library/wal.md explains it.
// A record of the log is one WriteBatch. A store follows the log as a standby, and becomes the
// primary when the log is free.
#pragma once

#include <rocksdb/db.h>
#include <sluice/session.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <future>
#include <iostream>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

[[noreturn]] inline void end_process(const std::string& why) {
  std::cerr << why << '\n';
  std::_Exit(EXIT_FAILURE);
}

/// RocksDB must not skip a record, so its errors end the process. A start replays the log.
inline void must(const rocksdb::Status& status) {
  if (!status.ok()) end_process(status.ToString());
}

/// Any thread may call the functions. Errors of Sluice are exceptions.
class ReplicatedStore {
 public:
  /// The time in which one writer works. Take it before you read RocksDB: a replay can change the
  /// data between two of them, and the calls of the earlier one fail then.
  class Primary {
   public:
    Primary(ReplicatedStore& store, sluice::client::LogWriter writer)
        : store_(store), writer_(std::move(writer)) {}

    /// Returns when the batch is in the log and in RocksDB. After an error it may be in the log.
    ///
    /// As in RocksDB's own WAL, the batches that come during a commit form the next group. Its
    /// first thread commits it, and the others wait for that.
    void write(const rocksdb::WriteBatch& batch) {
      std::unique_lock lock(mutex_);
      group_.push_back(batch.Data());
      if (group_.size() > 1) {
        const std::shared_future<void> committed = group_committed_;
        lock.unlock();
        return committed.get();
      }
      std::packaged_task<void()> task([this] { commit(); });
      const std::shared_future<void> committed = group_committed_ = task.get_future();
      lock.unlock();
      const std::lock_guard turn(store_.apply_mutex_);
      task();
      committed.get();
    }

    /// Call it after you have read RocksDB, and before you answer. It throws on a deposed primary.
    void confirm_read() const { writer_.check_owner().get().value(); }

    /// Trims the log to the lower of this store's checkpoint and that of the slowest other store.
    sluice::Index trim(sluice::Index slowest) const {
      return writer_.trim(std::min(store_.checkpoint(), slowest)).get().value();
    }

   private:
    /// An error stops the writer, so no later group is applied either.
    void commit() {
      std::unique_lock lock(mutex_);
      const std::vector<std::string_view> records = std::exchange(group_, {});
      lock.unlock();
      rocksdb::WriteBatch batch = joined(records);
      std::vector<sluice::Future<sluice::client::Outcome<sluice::client::Written>>> appends;
      appends.reserve(records.size());
      for (const std::string_view record : records) appends.push_back(writer_.append(record));
      sluice::client::Checkpoint last;
      for (auto& append : appends) last = append.get().value().checkpoint;
      store_.apply(batch, last);
    }

    ReplicatedStore& store_;
    const sluice::client::LogWriter writer_;
    std::mutex mutex_;                     // for the next two
    std::vector<std::string_view> group_;  // the batches that wait for the next commit
    std::shared_future<void> group_committed_;
  };

  /// The checkpoint covers all column families, so they must reach the disk together. Open `db`
  /// with atomic_flush, and flush it only through checkpoint().
  ReplicatedStore(rocksdb::DB& db, const sluice::client::Session& session, const std::string& name,
                  std::string owner, std::uint32_t lease_ms)
      : db_(db),
        session_(session),
        log_(session.open_group(name).get().value()),
        owner_(std::move(owner)),
        lease_ms_(lease_ms) {
    if (!db.GetDBOptions().atomic_flush) throw std::runtime_error("open RocksDB with atomic_flush");
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }

  /// Throws on a standby.
  std::shared_ptr<Primary> primary() {
    const std::lock_guard lock(primary_mutex_);
    return primary_ ? primary_ : throw std::runtime_error("this store is a standby");
  }

  /// Replaces a primary that hangs, but keeps its lease. Returns when this store is the primary.
  void take_over() {
    for (;; std::this_thread::sleep_for(kPause)) {
      try {
        primary()->confirm_read();
        forces_ = false;
        return;
      } catch (const std::exception&) {
        forces_ = true;
      }
    }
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

 private:
  using Opened = sluice::client::Outcome<sluice::client::LogWriter>;

  static constexpr const char* kCheckpointKey = "sluice/checkpoint";
  static constexpr std::chrono::milliseconds kPause{100};

  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      replay(/*wait_ms=*/0);  // a store that cannot follow the log must not take it
      auto acquiring = session_.acquire(
          log_, {.owner = owner_, .lease_ms = lease_ms_, .wait_ms = 500, .force = forces_});
      while (!acquiring.ready()) replay(/*wait_ms=*/20);
      Opened writer = acquiring.get();
      if (!writer && !writer.error().is_temporary() &&
          writer.error().code != sluice::Errc::kConflict)
        end_process(writer.error().message);
      while (writer && catch_up(stop)) writer = lead(*writer, stop);
    }
  }

  /// Serves until the writer fails. Returns its successor, unless another store has taken over.
  Opened lead(const sluice::client::LogWriter& writer, const std::stop_token& stop) {
    set_primary(std::make_shared<Primary>(*this, writer));
    for (; !stop.stop_requested(); std::this_thread::sleep_for(kPause)) {
      const auto owns = writer.check_owner().get();
      if (!owns && !owns.error().is_temporary()) break;
    }
    set_primary(nullptr);
    while (!stop.stop_requested()) {
      Opened next = writer.reopen().get();
      if (next || !next.error().is_temporary()) return next;
    }
    return writer;
  }

  void set_primary(std::shared_ptr<Primary> primary) {
    const std::lock_guard lock(primary_mutex_);
    primary_ = std::move(primary);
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

  /// A group or an atomic append is one write. The header of a WriteBatch ends with the number of
  /// its changes, which follow it.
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

  /// Applies the next records. Returns true if there are none.
  bool replay(std::uint32_t wait_ms) {
    const std::lock_guard turn(apply_mutex_);
    const auto next = session_.replay(log_, applied(), wait_ms).get();
    if (!next && next.error().is_temporary()) return false;
    if (!next) end_process(next.error().message + "\nstart this store from a copy of the primary");
    for (const sluice::client::Entry& entry : next->entries) {
      const auto records = sluice::client::records_of(entry);
      if (!records) end_process(records.error().message);
      rocksdb::WriteBatch batch = joined(*records);
      apply(batch, entry.checkpoint());
    }
    return next->entries.empty();
  }

  /// Returns false if the store stops.
  bool catch_up(const std::stop_token& stop) {
    while (!stop.stop_requested() && !replay(/*wait_ms=*/0)) continue;
    return !stop.stop_requested();
  }

  rocksdb::DB& db_;
  const sluice::client::Session session_;
  const sluice::GroupId log_;
  const std::string owner_;
  const std::uint32_t lease_ms_;
  std::atomic<bool> forces_ = false;
  std::mutex apply_mutex_;  // RocksDB gets the records in the order of the log
  std::mutex primary_mutex_;
  std::shared_ptr<Primary> primary_;
  std::jthread thread_;
};
