#include "tools/objects/answers.h"

#include <algorithm>

#include "tools/objects/xml.h"

namespace sluice::tools::objects {

std::string error_code_of(const HttpAnswer& answer) {
  return answer.is_ok() ? std::string() : parse_xml(answer.body).value_or(Xml{}).text_of("Code");
}

std::string problem_of(const HttpAnswer& answer) {
  if (answer.status == 0) return harmless(answer.problem);
  const Xml xml = parse_xml(answer.body).value_or(Xml{});
  std::string text = "HTTP " + std::to_string(answer.status);
  if (const std::string code = xml.text_of("Code"); !code.empty()) text += ", " + code;
  if (const std::string message = xml.text_of("Message"); !message.empty()) text += ": " + message;
  if (text.ends_with('.')) text.pop_back();
  return harmless(text);
}

std::string harmless(std::string text) {
  constexpr std::size_t kBytesMax = 400;
  text.resize(std::min(text.size(), kBytesMax));
  std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace sluice::tools::objects
