#include "tools/certificates/hosts.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <string_view>

#include "engine/tls/openssl.h"
#include "engine/tls/pem.h"

namespace sluice::tools {
namespace {

bool is_ip_address(const std::string& text) {
  in6_addr address{};
  return ::inet_pton(AF_INET, text.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, text.c_str(), &address) == 1;
}

bool is_label(std::string_view label) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_';
  };
  return !label.empty() && label.size() <= 63 && std::ranges::all_of(label, fits);
}

/// Empty: it names no host.
std::string host_of(const GENERAL_NAME& name) {
  if (name.type != GEN_DNS && name.type != GEN_IPADD) return {};
  const ASN1_STRING* const value = name.type == GEN_DNS ? name.d.dNSName : name.d.iPAddress;
  const auto* const bytes = reinterpret_cast<const char*>(ASN1_STRING_get0_data(value));
  const auto size = static_cast<std::size_t>(ASN1_STRING_length(value));
  if (name.type == GEN_DNS) return {bytes, size};
  if (size != sizeof(in_addr) && size != sizeof(in6_addr)) return {};
  std::array<char, INET6_ADDRSTRLEN> text{};
  (void)::inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6, bytes, text.data(), sizeof text);
  return text.data();
}

}  // namespace

bool is_host(const std::string& text) {
  if (is_ip_address(text)) return true;
  std::string_view name = text;
  if (name.starts_with("*.")) name.remove_prefix(2);
  // Digits and dots alone are a mistyped address.
  if (text.size() > 253 || name.find_first_not_of("0123456789.") == std::string_view::npos) {
    return false;
  }
  return std::ranges::all_of(std::views::split(name, '.'),
                             [](const auto& label) { return is_label(std::string_view(label)); });
}

std::vector<std::string> hosts_in(const std::string& pem) {
  const auto chain = tls::Pem::parse(pem, tls::Pem::Use::kOwn).certificates;
  if (chain.empty()) return {};
  const tls::Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(chain.front().get(), NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    std::string host = host_of(*sk_GENERAL_NAME_value(names.get(), i));
    if (is_host(host)) hosts.push_back(std::move(host));
  }
  return hosts;
}

std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string text;
  for (const std::string& host : hosts) text += (is_ip_address(host) ? ",IP:" : ",DNS:") + host;
  return text;
}

}  // namespace sluice::tools
