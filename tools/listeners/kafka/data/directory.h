// The requests Metadata and DescribeCluster: brokers, topics, and the leaders of their partitions.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "engine/listener/listener_host.h"
#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/control/replica_watch.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/protocol/data_generated.h"

namespace sluice::kafka {

class Directory {
 public:
  struct Options {
    std::string cluster_name;
    NodeId node{};
    Broker address;  // of this node
    bool auto_create = false;
  };

  /// The references must outlive it.
  Directory(Loop& loop, const Logs& logs, Controller& controller, const ListenerHost& host,
            ReplicaWatch& replicas, Options options)
      : loop_(loop),
        logs_(logs),
        controller_(controller),
        host_(host),
        replicas_(replicas),
        options_(std::move(options)) {}

  void describe(MetadataRequest request, const Call& call);
  void describe(const DescribeClusterRequest& request, const Call& call);

 private:
  struct Inquiry;
  struct Nodes;
  using InquiryPtr = std::shared_ptr<Inquiry>;

  [[nodiscard]] bool reaches_majority(const View& view) const;
  void begin(const InquiryPtr& inquiry, std::uint64_t asked_ns);
  void create_missing(const InquiryPtr& inquiry);
  void answer(Inquiry& inquiry);
  [[nodiscard]] std::vector<MetadataResponse::Broker> brokers(const View& view) const;
  [[nodiscard]] std::vector<MetadataResponse::Broker> fenced_brokers(
      const View& view, const std::vector<MetadataResponse::Broker>& serving) const;
  [[nodiscard]] bool needs_fenced_brokers(const Inquiry& inquiry) const;
  [[nodiscard]] DescribeClusterResponse describe_cluster(const Inquiry& inquiry, const View& view,
                                                         const MetadataResponse& metadata) const;
  [[nodiscard]] static MetadataResponse::Topic describe(const Topic& topic, const Inquiry& inquiry,
                                                        const Logs& logs, const Nodes& nodes);

  Loop& loop_;
  const Logs& logs_;
  Controller& controller_;
  const ListenerHost& host_;
  ReplicaWatch& replicas_;
  const Options options_;
};

}  // namespace sluice::kafka
