// HTTP/1 for probes: one GET request, and then the connection ends.
#pragma once

#include <string>

#include "tools/listeners/etcd/net/session.h"

namespace sluice::etcd::net {

class Http1 final : public Session {
 public:
  using Session::Session;
  ~Http1() override;

  void receive(std::string_view bytes) override;
  void produce(std::string& output, std::size_t bytes_max) override;
  bool wants_input() const override { return true; }
  bool is_over() const override { return is_over_; }
  bool lingers() const override { return false; }
  void sweep() override {}
  void drain() override { is_over_ |= call_ == nullptr; }
  void on_output(Call&) override { peer_.touch(); }

 private:
  std::string head_;
  CallPtr call_;
  bool is_over_ = false;
};

}  // namespace sluice::etcd::net
