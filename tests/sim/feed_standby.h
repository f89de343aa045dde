// An application that follows "acme/" in a simulated cluster, and checks each event. A record is
// the number of its log's group and its own number in that log, from 0.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/follower.h"
#include "tests/sim/session_process.h"

namespace sluice::sim {

[[nodiscard]] inline std::string record_text(GroupId group, std::uint64_t number) {
  return std::to_string(group.value()) + " " + std::to_string(number) + " " + std::string(500, '.');
}

class FeedStandby {
 public:
  struct Log {
    GroupId group{};
    std::uint64_t records = 0;
    client::Checkpoint checkpoint{};
    client::Offset offset{};
    std::uint64_t token = 0;
    std::uint64_t records_before_owner = 0;  // when the last kOwnerChanged came
    bool is_free = false;
  };
  using Logs = std::map<std::string, Log>;

  FeedStandby(IncidentCluster& cluster, World& world, std::uint64_t number)
      : world_(world), process_(cluster, number) {
    process_.repeat([this](admin::Cluster&) { step(); });
  }
  /// After a violation its process cannot run any more, so the feed is not closed.
  ~FeedStandby() { static_cast<void>(follower_.release()); }
  FeedStandby(const FeedStandby&) = delete;
  FeedStandby& operator=(const FeedStandby&) = delete;

  /// Goes on from what save() has stored. False: the cluster has not answered.
  bool open(std::string name = {}, std::uint64_t keep_bytes = 1u << 30) {
    close();
    logs = saved_;
    client::FollowOptions options{.name = std::move(name), .keep_bytes = keep_bytes};
    for (const auto& [log, state] : logs) options.checkpoints[log] = state.checkpoint;
    const auto begin = [&](admin::Cluster& link) {
      follower_ = std::make_unique<session::Follower>(link, ends_, "acme/", options);
      return follower_->open();
    };
    is_open_ = process_.run<void>(begin).has_value();
    return is_open_;
  }

  void close() {
    is_open_ = false;
    act([this] { follower_.reset(); });
  }

  /// Stores the state durably, and confirms it.
  void save() {
    act([this] {
      saved_ = logs;
      for (const auto& [name, log] : logs) follower_->confirm(log.offset.group, log.offset.next);
    });
  }

  void end() {
    close();
    process_.end();
  }
  [[nodiscard]] Process& process() { return process_.process(); }

  Logs logs;
  std::uint64_t created = 0, deleted = 0, freed = 0;
  /// It may lose a checkpoint of these groups, whose names have other logs now.
  std::map<GroupId, std::string> gone;

 private:
  template <class Job>
  void act(Job job) {
    (void)process_.call<void>([&](admin::Cluster&, auto done) {
      job();
      done(session::Outcome<void>());
    });
  }

  void require(bool holds, const std::string& violation, const client::LogEvent& event) {
    if (!holds) world_.report(violation + ": " + event.name);
  }

  void step() {
    if (!is_open_) return;
    if (!std::exchange(waits_, true)) {
      follower_->next(client::LogFeed::kForever, [this](auto events) {
        waits_ = false;
        if (!events) return;
        for (const client::LogEvent& event : *events) take(event);
      });
    }
    follower_->step();
    for (const std::string& name : std::exchange(lost_, {})) follower_->seek(name, {});
  }

  void take(const client::LogEvent& event) {
    using Kind = client::LogEvent::Kind;
    require(event.name.starts_with("acme/"), "a log of another prefix is shown", event);
    require(logs.contains(event.name) == (event.kind != Kind::kCreated),
            "a log is created twice, or has an event without being created", event);
    Log& log = logs[event.name];
    switch (event.kind) {
      case Kind::kCreated:
        ++created;
        log.group = event.group;
        return;
      case Kind::kDeleted:
        ++deleted;
        logs.erase(event.name);
        return;
      case Kind::kOwnerChanged:
      case Kind::kFree:
        log.is_free = event.kind == Kind::kFree;
        freed += log.is_free && event.token != 0 ? 1 : 0;
        log.token = event.token;
        log.records_before_owner = log.records;
        return;
      case Kind::kLost:
        require(gone.contains(log.group) && log.group != event.group,
                "a standby has lost its place (" + event.error->message + ")", event);
        log = {.group = event.group};
        lost_.push_back(event.name);
        return;
      case Kind::kRecords:
        break;
    }
    for (const client::Entry& entry : event.batch.entries) {
      require(entry.text() == record_text(event.group, log.records++),
              "a record is missing, or comes twice", event);
      log.checkpoint = entry.checkpoint();
    }
    log.group = event.group;
    log.offset = event.batch.offset;
  }

  World& world_;
  SessionProcess process_;
  session::ReplayEnds ends_;
  std::unique_ptr<session::Follower> follower_;
  Logs saved_;
  std::vector<std::string> lost_;
  bool is_open_ = false, waits_ = false;
};

}  // namespace sluice::sim
