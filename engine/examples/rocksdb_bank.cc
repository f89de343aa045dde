// A bank in RocksDB, whose WAL is a log of Sluice. rocksdb_wal.h has all that concerns Sluice.
#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "rocksdb_wal.h"

constexpr const char* kUsage = R"(usage: rocksdb_bank serve DIR ADDRESSES [THREADS [LEASE_MS]]
       rocksdb_bank bench DIR ADDRESSES|alone THREADS WARMUP_SECONDS SECONDS

serve is a standby until the primary ends, or is silent for its lease (2000 ms). Each line of its input
is a request, and gets the line "REQUEST: ANSWER". With several threads, the answers come in any order.
  takeover                     become the primary now
  transfer ID FROM TO AMOUNT   move money, once for each ID. Accounts are numbers, and begin with 1000
  balance ACCOUNT              print one balance
  audit                        print all changed balances and all transfers, as of one moment
  checkpoint                   write the state to disk, and print its index in the log
  trim INDEX                   trim the log; INDEX is the lowest checkpoint of the other stores
  copy DIR                     copy the state into a new directory, for a new standby

bench measures transfers, in the log "bank-bench". With `alone`, RocksDB syncs its own WAL instead.
)";

class Bank {
 public:
  using Family = rocksdb::ColumnFamilyHandle;

  /// Without a store, RocksDB uses its own WAL.
  Bank(rocksdb::DB& db, Family* transfers, ReplicatedStore* store)
      : db_(db), accounts_(db.DefaultColumnFamily()), transfers_(transfers), store_(store) {}

  /// Returns false if the money is not there. Repeat a transfer that failed with the same words.
  bool transfer(const std::string& id, std::uint32_t from, std::uint32_t to, std::int64_t amount) {
    if (from == to || amount <= 0)
      throw std::runtime_error("name two accounts, and an amount above 0");
    const auto [low, high] = std::minmax({from % locks_.size(), to % locks_.size()});
    const std::lock_guard first(locks_[low]);
    const auto second =
        low == high ? std::unique_lock<std::mutex>() : std::unique_lock(locks_[high]);

    const Primary primary = begin();
    // Both of these answers are reads.
    if (get(transfers_, "transfer/" + id)) return confirmed(primary, true);
    const std::int64_t left = stored_balance(from) - amount;
    if (left < 0) return confirmed(primary, false);

    rocksdb::WriteBatch batch;
    must(batch.Put(accounts_, key_of(from), std::to_string(left)));
    must(batch.Put(accounts_, key_of(to), std::to_string(stored_balance(to) + amount)));
    must(batch.Put(transfers_, "transfer/" + id, std::to_string(amount)));
    rocksdb::WriteOptions synced;
    synced.sync = true;
    primary ? primary->write(batch) : must(db_.Write(synced, &batch));
    return true;
  }

  std::int64_t balance(std::uint32_t account) {
    const Primary primary = begin();
    return confirmed(primary, stored_balance(account));
  }

  std::string audit() {
    const Primary primary = begin();
    std::string text = "ok";
    std::vector<rocksdb::Iterator*> families;  // they read one snapshot
    must(db_.NewIterators({}, {accounts_, transfers_}, &families));
    for (rocksdb::Iterator* const family : families) {
      const std::unique_ptr<rocksdb::Iterator> row(family);
      for (row->SeekToFirst(); row->Valid(); row->Next()) {
        if (row->key().starts_with("sluice/")) continue;
        text += ' ' + row->key().ToString() + '=' + row->value().ToString();
      }
      must(row->status());
    }
    return confirmed(primary, text);
  }

  void copy(const std::string& directory) {
    rocksdb::Checkpoint* made = nullptr;
    must(rocksdb::Checkpoint::Create(&db_, &made));
    const auto status = std::unique_ptr<rocksdb::Checkpoint>(made)->CreateCheckpoint(directory);
    if (!status.ok()) throw std::runtime_error(status.ToString());
  }

 private:
  using Primary = std::shared_ptr<ReplicatedStore::Primary>;

  static constexpr std::int64_t kFirstBalance = 1000;

  Primary begin() { return store_ ? store_->primary() : nullptr; }

  static std::string key_of(std::uint32_t account) { return "account/" + std::to_string(account); }

  std::optional<std::string> get(Family* family, const std::string& key) {
    std::string value;
    const auto status = db_.Get({}, family, key, &value);
    if (status.IsNotFound()) return std::nullopt;
    must(status);
    return value;
  }

  std::int64_t stored_balance(std::uint32_t account) {
    const auto value = get(accounts_, key_of(account));
    return value ? std::stoll(*value) : kFirstBalance;
  }

  template <class T>
  static T confirmed(const Primary& primary, T value) {
    if (primary) primary->confirm_read();
    return value;
  }

  rocksdb::DB& db_;
  Family* const accounts_;
  Family* const transfers_;
  ReplicatedStore* const store_;
  std::array<std::mutex, 8192>
      locks_;  // a transfer holds those of its accounts until it is applied
};

template <class T>
T take(std::istream& words) {
  T value{};
  if (!(words >> value)) throw std::runtime_error("a word of the request is missing or wrong");
  return value;
}

std::string answer(Bank& bank, ReplicatedStore& store, const std::string& request) {
  std::istringstream words(request);
  const auto verb = take<std::string>(words);
  if (verb == "transfer") {
    const auto id = take<std::string>(words);
    const auto from = take<std::uint32_t>(words);
    const auto to = take<std::uint32_t>(words);
    return bank.transfer(id, from, to, take<std::int64_t>(words)) ? "ok" : "refused";
  }
  if (verb == "balance") return std::to_string(bank.balance(take<std::uint32_t>(words)));
  if (verb == "audit") return bank.audit();
  if (verb == "checkpoint") return std::to_string(store.checkpoint().value());
  if (verb == "trim") {
    const sluice::Index first = store.primary()->trim(sluice::Index(take<std::uint64_t>(words)));
    return "the log begins at " + std::to_string(first.value());
  }
  if (verb == "takeover") {
    store.take_over();
  } else if (verb == "copy") {
    bank.copy(take<std::string>(words));
  } else {
    throw std::runtime_error("no such request");
  }
  return "ok";
}

void serve(Bank& bank, ReplicatedStore& store, int thread_count) {
  std::mutex input, output;
  std::cin.tie(nullptr);  // or a read would flush the output without its lock
  const auto next = [&](std::string& request) {
    const std::lock_guard lock(input);
    return static_cast<bool>(std::getline(std::cin, request));
  };
  const auto work = [&] {
    for (std::string request, text; next(request);) {
      try {
        text = answer(bank, store, request);
      } catch (const std::exception& error) {
        text = std::string("failed: ") + error.what();
      }
      const std::lock_guard lock(output);
      std::cout << request << ": " << text << '\n' << std::flush;
    }
  };
  std::vector<std::jthread> threads;
  for (int i = 0; i < thread_count; ++i) threads.emplace_back(work);
}

void bench(Bank& bank, int thread_count, double warmup_s, double measured_s) {
  constexpr std::uint32_t kAccounts = 100'000;
  using Seconds = std::chrono::duration<double>;
  std::atomic<std::uint64_t> count = 0;
  const auto work = [&](const std::stop_token& stop) {
    std::mt19937_64 random(std::random_device{}());
    while (!stop.stop_requested()) {
      const auto from = static_cast<std::uint32_t>(random() % kAccounts);
      const auto to =
          static_cast<std::uint32_t>((from + 1 + random() % (kAccounts - 1)) % kAccounts);
      if (bank.transfer(std::to_string(random()), from, to, 1)) ++count;
    }
  };
  std::vector<std::jthread> threads;
  for (int i = 0; i < thread_count; ++i) threads.emplace_back(work);
  std::this_thread::sleep_for(Seconds(warmup_s));
  const auto began = std::chrono::steady_clock::now();
  count = 0;
  std::this_thread::sleep_for(Seconds(measured_s));
  const Seconds took = std::chrono::steady_clock::now() - began;
  std::cout << "{\"transfers_per_s\": " << static_cast<double>(count) / took.count() << "}\n";
}

int main(int count, char** arguments) try {
  const std::vector<std::string> words(arguments, arguments + count);
  const bool serves = count >= 4 && count <= 6 && words[1] == "serve";
  const int thread_count = count > 4 ? std::atoi(arguments[4]) : 1;
  if ((!serves && (count != 7 || words[1] != "bench")) || thread_count < 1) {
    std::cerr << kUsage;
    return 2;
  }
  rocksdb::DBOptions options;
  options.create_if_missing = options.create_missing_column_families = options.atomic_flush = true;
  std::vector<Bank::Family*> families;
  rocksdb::DB* opened = nullptr;
  must(rocksdb::DB::Open(options, words[2], {{"default", {}}, {"transfers", {}}}, &families,
                         &opened));
  const std::unique_ptr<rocksdb::DB> db(opened);
  const std::unique_ptr<Bank::Family> accounts(families[0]), transfers(families[1]);

  std::optional<ReplicatedStore> store;
  if (serves || words[3] != "alone") {
    const auto session =
        sluice::client::Session::open({.client = {.nodes = {words[3]}}, .timeout_ms = 30'000});
    const auto lease_ms =
        static_cast<std::uint32_t>(serves && count == 6 ? std::stoul(words[5]) : 2000);
    store.emplace(*db, session.value(), serves ? "bank" : "bank-bench", /*owner=*/words[2],
                  lease_ms);
  }
  Bank bank(*db, transfers.get(), store ? &*store : nullptr);
  if (serves) {
    serve(bank, *store, thread_count);
  } else {
    if (store) store->take_over();
    bench(bank, thread_count, std::stod(words[5]), std::stod(words[6]));
  }
  return EXIT_SUCCESS;
} catch (const std::exception& error) {
  std::cerr << "rocksdb_bank: " << error.what() << '\n';
  return EXIT_FAILURE;
}
