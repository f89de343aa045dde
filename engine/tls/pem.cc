#include "engine/tls/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs7.h>

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "engine/tls/base64.h"
#include "engine/tls/pem_lines.h"
#include "engine/tls/pem_warnings.h"
#include "wire/printable.h"

namespace sluice::tls {
namespace {

using Risk = Pem::Risk;
using Use = Pem::Use;

constexpr std::string_view kBeginMark = "-----BEGIN ", kEndMark = "-----END ", kDashes = "-----";

/// Removes the object from the front of `der`. Returns nullptr if there is none of this type.
template <class T>
T* take_object(std::string_view& der, T* (*decode)(T**, const unsigned char**, long)) {
  const auto* const begin = reinterpret_cast<const unsigned char*>(der.data());
  const unsigned char* next = begin;
  T* const object = decode(nullptr, &next, static_cast<long>(der.size()));
  if (object != nullptr) der.remove_prefix(static_cast<std::size_t>(next - begin));
  return object;
}

/// It also finds a list after certificates, in PKCS #7, and in PEM that was encoded once more.
bool holds_revocations(std::string_view der) {
  if (der.contains("-----BEGIN X509 CRL")) return true;
  while (Owned<X509>(take_object(der, d2i_X509)) != nullptr) {
  }
  if (Owned<X509_CRL>(take_object(der, d2i_X509_CRL)) != nullptr) return true;
  const std::unique_ptr<PKCS7, void (*)(PKCS7*)> bundle(take_object(der, d2i_PKCS7), PKCS7_free);
  return bundle && PKCS7_type_is_signed(bundle.get()) && bundle->d.sign != nullptr &&
         sk_X509_CRL_num(bundle->d.sign->crl) > 0;
}

bool is_base64(std::string_view text) {
  return !text.empty() &&
         text.find_first_not_of(
             "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=") ==
             std::string_view::npos;
}

/// In base64, DER begins with "M", and the dashes of PEM with "LS0t".
bool begins_encoded_data(std::string_view text) {
  return text.size() >= 40 && (text.starts_with('M') || text.starts_with("LS0t")) &&
         is_base64(text);
}

struct PemBlock {
  const PemLine& begin;
  std::string label{}, headers{}, body{};
  bool is_cut_off = false;

  [[nodiscard]] std::string place() const { return " in line " + std::to_string(begin.number); }
  [[nodiscard]] std::string end_line() const { return std::string(kEndMark) + label + "-----"; }
  [[nodiscard]] std::string text() const {
    return begin.text + '\n' + (headers.empty() ? "" : headers + '\n') + body + end_line() + '\n';
  }
};

class PemReader {
 public:
  PemReader(std::string_view bytes, Pem& pem) : lines_(pem_lines(bytes)), rest_(lines_), pem_(pem) {
    look_for_binary_data(bytes);
  }

  void read() {
    while (!rest_.empty()) {
      const std::string& text = rest_.front().text;
      const bool begins_block =
          text.starts_with(kBeginMark) &&
          text.find(kDashes, kBeginMark.size()) == text.size() - kDashes.size();
      begins_block ? use_block(take_block()) : skip_stray_text();
    }
  }

 private:
  const PemLine& take_line() {
    const PemLine& line = rest_.front();
    rest_ = rest_.subspan(1);
    return line;
  }

  void skip(std::string what, Risk risk) {
    // Nobody looks for revocations in such a file.
    if (pem_.use == Use::kOwn && risk == Risk::kRevocation) risk = Risk::kNone;
    pem_.skipped.push_back({std::move(what), risk});
  }

  /// These bytes are tags of DER. Text has them only in UTF-16.
  void look_for_binary_data(std::string_view bytes) {
    using namespace std::string_view_literals;
    if (std::ranges::none_of(bytes, [](char c) { return c > 0 && c < '\t'; })) return;
    std::string what = "binary data: convert it from DER to PEM";
    if (bytes.contains("-\0-\0-\0-\0"sv))
      what += ". If it is a comment in UTF-16, save the file as UTF-8";
    skip(std::move(what), Risk::kRevocation);
  }

  /// As in OpenSSL, any line with a dash ends the base64. It is read again unless it is the END.
  PemBlock take_block() {
    PemBlock block{take_line()};
    const std::string& first = block.begin.text;
    block.label =
        first.substr(kBeginMark.size(), first.size() - kBeginMark.size() - kDashes.size());
    const auto next_has = [this](char c) {
      return !rest_.empty() && rest_.front().text.contains(c);
    };
    while (next_has(':') && !rest_.front().text.contains(kDashes))
      block.headers += take_line().text + '\n';
    while (!rest_.empty() && !next_has('-')) block.body += take_line().text + '\n';
    block.is_cut_off = rest_.empty();
    if (!rest_.empty() && rest_.front().text == block.end_line()) take_line();
    return block;
  }

  void use_block(const PemBlock& block) {
    const std::string& label = block.label;
    const Use use = pem_.use;
    const bool is_key = label.ends_with("PRIVATE KEY");
    const bool is_certificate = label == PEM_STRING_X509 || label == PEM_STRING_X509_OLD ||
                                (label == PEM_STRING_X509_TRUSTED && use != Use::kAuthorities);
    const std::string der = base64_decode_lines(block.body).value_or("");
    if (label == PEM_STRING_X509_CRL && use != Use::kOwn) return use_list(block, der);
    const bool is_wanted = is_key ? use == Use::kOwn : is_certificate && use != Use::kRevocations;
    if (is_wanted && !block.begin.is_indented)
      return is_key ? use_key(block) : use_certificate(block, der);
    const bool revokes = label.contains("CRL") || holds_revocations(der);
    // What followed it is lost.
    if (!revokes && block.is_cut_off && use != Use::kOwn)
      return skip("a damaged " + printable(label, 64) + block.place(), risk_of(block));
    if (!revokes && !is_wanted && (is_key || label.ends_with("PARAMETERS"))) return;
    skip(describe_unused(block, is_wanted), revokes                    ? Risk::kRevocation
                                            : use == Use::kAuthorities ? risk_of(block)
                                                                       : Risk::kNone);
  }

  [[nodiscard]] std::string describe_unused(const PemBlock& block, bool is_wanted) const {
    const std::string label = printable(block.label, 64);
    // Somebody may have disabled it in this way, so it gets no trust.
    if (is_wanted) return "an indented " + label + block.place();
    const std::string what = "a block \"" + label + '"' + block.place();
    if (pem_.use == Use::kRevocations) return what + ", where only X509 CRL counts";
    if (pem_.use != Use::kOwn)
      return what + ", which is not supported: use only CERTIFICATE and X509 CRL";
    return what + (block.label == PEM_STRING_X509_CRL
                       ? ", which revokes nothing here: add it to the file of the authorities"
                       : ", which is no certificate and no private key");
  }

  /// OpenSSL does not see an indented or recoded block, so a file that is in use may have one.
  static Risk risk_of(const PemBlock& block) {
    return block.begin.is_indented || block.begin.is_recoded ? Risk::kNone : Risk::kRestriction;
  }

  void use_list(const PemBlock& block, std::string_view der) {
    if (block.begin.is_indented && pem_.use == Use::kAuthorities)
      return skip("an indented X509 CRL" + block.place(), Risk::kRevocation);
    Owned<X509_CRL> list(take_object(der, d2i_X509_CRL));
    if (!list || block.is_cut_off)
      return skip("a damaged X509 CRL" + block.place(), Risk::kRevocation);
    pem_.revocation_lists.push_back(std::move(list));
    skip_remainder(block, der);
  }

  void use_certificate(const PemBlock& block, std::string_view der) {
    Owned<X509> certificate(
        take_object(der, block.label == PEM_STRING_X509_TRUSTED ? d2i_X509_AUX : d2i_X509));
    if (!certificate || block.is_cut_off) {
      return skip("a damaged " + block.label + block.place(),
                  holds_revocations(der) ? Risk::kRevocation : risk_of(block));
    }
    pem_.certificates.push_back(std::move(certificate));
    skip_remainder(block, der);
  }

  void skip_remainder(const PemBlock& block, std::string_view der) {
    if (der.empty()) return;
    skip("further data in the " + block.label + block.place() + ": give each object its own block",
         holds_revocations(der) ? Risk::kRevocation : Risk::kNone);
  }

  void use_key(const PemBlock& block) {
    const std::string text = block.text();
    if (block.label.contains("ENCRYPTED") || block.headers.contains("ENCRYPTED")) {
      pem_.encrypted_keys += text;
      return;
    }
    const Owned<BIO> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    const auto no_passphrase = [](char*, int, int, void*) { return -1; };
    Owned<EVP_PKEY> key(in ? PEM_read_bio_PrivateKey(in.get(), nullptr, no_passphrase, nullptr)
                           : nullptr);
    if (!key)
      return skip("an unreadable " + printable(block.label, 64) + block.place(), Risk::kNone);
    pem_.keys.push_back(std::move(key));
  }

  /// Text between blocks is a comment, unless it has a mark of PEM or encoded data.
  void skip_stray_text() {
    const PemLine& line = take_line();
    const std::string& text = line.text;
    const bool has_mark =
        !text.starts_with('#') && (text.contains(kBeginMark) || text.contains(kEndMark));
    bool revokes = text.contains("-----BEGIN X509 CRL") || (has_mark && text.contains("X509 CRL"));
    if (begins_encoded_data(text)) {
      revokes = holds_revocations(base64_decode_lines(take_encoded_data(text)).value_or(""));
    } else if (!has_mark && !revokes) {
      return;
    }
    skip((revokes ? "a damaged X509 CRL in line " : "PEM data in line ") +
             std::to_string(line.number) + ", without BEGIN and END on lines of their own",
         revokes ? Risk::kRevocation : Risk::kNone);
  }

  /// All lines but the last one have the same length.
  std::string take_encoded_data(const std::string& first) {
    std::string data = first;
    while (!data.ends_with('=') && data.size() % first.size() == 0 && !rest_.empty() &&
           is_base64(rest_.front().text)) {
      data += take_line().text;
    }
    return data;
  }

  const std::vector<PemLine> lines_;
  std::span<const PemLine> rest_;
  Pem& pem_;
};

std::string list_of_skipped(const Pem& pem) {
  constexpr std::size_t kNamedMax = 4;
  std::string text;
  for (std::size_t i = 0; i < std::min(pem.skipped.size(), kNamedMax); ++i)
    text += (i == 0 ? "" : "; ") + pem.skipped[i].what;
  if (pem.skipped.size() <= kNamedMax) return text;
  return text + "; and " + std::to_string(pem.skipped.size() - kNamedMax) + " more";
}

}  // namespace

Pem Pem::parse(std::string_view bytes, Use use) {
  Pem pem{.use = use};
  std::string_view der = bytes;
  while (X509_CRL* const list = use == Use::kRevocations ? take_object(der, d2i_X509_CRL) : nullptr)
    pem.revocation_lists.emplace_back(list);
  PemReader(der, pem).read();
  ERR_clear_error();
  return pem;
}

const Pem::Skipped* Pem::first_with(Risk risk) const {
  const auto found =
      std::ranges::find_if(skipped, [risk](const Skipped& each) { return each.risk >= risk; });
  return found == skipped.end() ? nullptr : &*found;
}

std::string Pem::skipped_note() const {
  return skipped.empty() ? "" : " (skipped: " + list_of_skipped(*this) + ')';
}

void Pem::warn_of_skipped(const std::string& path) const {
  // A node and its listener may read the same file for different uses.
  PemWarnings::tell(
      std::to_string(std::to_underlying(use)) + path,
      skipped.empty() ? "" : path + " has parts that are skipped: " + list_of_skipped(*this));
}

}  // namespace sluice::tls
