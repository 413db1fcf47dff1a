#include "server/grpc/json_request.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <memory>

namespace topod::grpc {

namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// Of objects and arrays. The protobuf parser accepts no more than 100 objects.
constexpr size_t kJsonDepthMax = 256;
// Of a value that an error quotes.
constexpr size_t kQuotedBytesMax = 40;
constexpr std::string_view kJsonSpace = " \t\r\n";

// An object or array that is open.
struct JsonLevel {
  const Descriptor* type = nullptr;        // of an object; null: it is unknown
  const FieldDescriptor* field = nullptr;  // that the next value belongs to; null: it is unknown
  bool is_object = false;
  bool expects_name = false;
};

const FieldDescriptor* field_named(const Descriptor* type, std::string_view name) {
  for (int i = 0; type != nullptr && i < type->field_count(); ++i) {
    const FieldDescriptor* const field = type->field(i);
    if (name == field->name() || name == field->json_name()) return field;
  }
  return nullptr;
}

// Moves the rest of a string from `text` to `out`, without its escaped line ends.
void copy_string(std::string_view& text, std::string& out) {
  while (!text.empty()) {
    const auto stop = std::ranges::find_if(text, [](char c) { return c == '"' || c == '\\'; });
    const auto length = static_cast<size_t>(stop - text.begin());
    out += text.substr(0, length);
    text.remove_prefix(length);
    if (text.empty() || text.front() == '"') return;
    const std::string_view escape = text.substr(0, 2);
    if (escape != "\\n" && escape != "\\r") out += escape;
    text.remove_prefix(escape.size());
  }
}

// Empty: the value is acceptable. A number in quotes is as good as one without.
std::string enum_error(const FieldDescriptor* field, std::string_view value) {
  if (field == nullptr || field->enum_type() == nullptr) return {};
  if (!value.empty() && value.find_first_not_of("0123456789") == std::string_view::npos) return {};
  std::string names;
  for (int i = 0; i < field->enum_type()->value_count(); ++i) {
    const std::string& name = field->enum_type()->value(i)->name();
    if (name == value) return {};
    names.append(i == 0 ? "" : ", ").append(name);
  }
  return "unknown value \"" + std::string(value.substr(0, kQuotedBytesMax)) + "\" for " +
         field->name() + ": use one of " + names;
}

// Takes the first object from `text`, and returns it as the protobuf parser needs it. That parser
// checks the syntax. When it ignores unknown fields, it also ignores unknown enum values.
tl::expected<std::string, std::string> take_object(std::string_view& text, const Descriptor& type) {
  if (!text.starts_with('{')) return tl::unexpected<std::string>("a request must be a JSON object");
  std::string object;
  std::vector<JsonLevel> levels;
  do {
    const char c = text.front();
    text.remove_prefix(1);
    object += c;
    if (c == '{' || c == '[') {
      if (levels.size() == kJsonDepthMax)
        return tl::unexpected<std::string>("the JSON is nested too deeply");
      const FieldDescriptor* const field = levels.empty() ? nullptr : levels.back().field;
      const Descriptor* const inner = field == nullptr ? nullptr : field->message_type();
      levels.push_back(c == '[' ? JsonLevel{.field = field}
                                : JsonLevel{levels.empty() ? &type : inner, nullptr, true, true});
    } else if (c == '}' || c == ']') {
      levels.pop_back();
    } else if (c == ',' || c == ':') {
      levels.back().expects_name = c == ',' && levels.back().is_object;
    } else if (c == '"') {
      const size_t start = object.size();
      copy_string(text, object);
      const std::string_view value = std::string_view(object).substr(start);
      JsonLevel& level = levels.back();
      if (level.expects_name) {
        level.field = field_named(level.type, value);
      } else if (std::string error = enum_error(level.field, value); !error.empty()) {
        return tl::unexpected(std::move(error));
      }
      const std::string_view quote = text.substr(0, 1);
      object += quote;
      text.remove_prefix(quote.size());
    }
  } while (!levels.empty() && !text.empty());
  return object;
}

}  // namespace

tl::expected<std::vector<std::string>, std::string> messages_of_json(
    std::string_view body, const google::protobuf::Message& type, size_t count_max) {
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  std::vector<std::string> messages;
  while (true) {
    body.remove_prefix(std::min(body.find_first_not_of(kJsonSpace), body.size()));
    if (body.empty()) break;
    if (messages.size() == count_max) {
      return tl::unexpected("the body has too many requests: this route takes " +
                            std::to_string(count_max));
    }
    const auto object = take_object(body, *type.GetDescriptor());
    if (!object) return tl::unexpected(object.error());
    const std::unique_ptr<google::protobuf::Message> message(type.New());
    const auto parsed =
        google::protobuf::util::JsonStringToMessage(*object, message.get(), options);
    if (!parsed.ok()) return tl::unexpected(std::string(parsed.message()));
    messages.push_back(message->SerializeAsString());
  }
  if (messages.empty()) messages.emplace_back();
  return messages;
}

}  // namespace topod::grpc
