#include "tools/objects/xml.h"

#include <expat.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

namespace sluice::tools::objects {

std::string Xml::text_of(std::string_view name) const {
  const auto found = std::ranges::find(elements, name, &XmlElement::name);
  return found != elements.end() ? found->text : std::string();
}

std::optional<Xml> parse_xml(std::string_view document) {
  struct State {
    Xml done;
    std::vector<XmlElement> open{XmlElement{}};
  } state;
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate(nullptr), &XML_ParserFree);
  if (parser == nullptr || document.size() > std::numeric_limits<int>::max()) return std::nullopt;
  XML_SetUserData(parser.get(), &state);
  XML_SetElementHandler(
      parser.get(),
      [](void* at, const XML_Char* name, const XML_Char** /*attributes*/) {
        auto& open = static_cast<State*>(at)->open;
        open.push_back({open.back().name, name, {}});
      },
      [](void* at, const XML_Char* /*name*/) {
        auto& [done, open] = *static_cast<State*>(at);
        done.elements.push_back(std::move(open.back()));
        open.pop_back();
      });
  XML_SetCharacterDataHandler(parser.get(), [](void* at, const XML_Char* text, int size) {
    static_cast<State*>(at)->open.back().text.append(text, static_cast<std::size_t>(size));
  });
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): it gets the size
  if (XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), 1) !=
      XML_STATUS_OK)
    return std::nullopt;
  return std::move(state.done);
}

}  // namespace sluice::tools::objects
