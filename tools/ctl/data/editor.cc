#include "tools/ctl/data/editor.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

namespace {

// Removed at the end, unless it is kept.
struct TemporaryFile {
  std::string path;
  std::string keep() { return std::exchange(path, ""); }
  ~TemporaryFile() {
    std::error_code ignored;
    std::filesystem::remove(path, ignored);
  }
};

// An empty one in the first folder that takes it: in a container /tmp is often read-only.
Result<std::string> make_temporary_file() {
  const char* const chosen = std::getenv("TMPDIR");
  for (const char* folder : {chosen, "/tmp", "/var/tmp", "/dev/shm", "."}) {
    if (folder == nullptr || *folder == '\0') continue;
    std::string name = std::string(folder) + "/topoctl-XXXXXX";
    const int descriptor = mkstemp(name.data());
    if (descriptor < 0) continue;
    close(descriptor);
    return name;
  }
  return failure(ExitCode::kFailed,
                 "cannot create a temporary file in /tmp, /var/tmp, /dev/shm or the current "
                 "directory: set TMPDIR to a writable directory");
}

std::string editor_command() {
  for (const char* name : {"VISUAL", "EDITOR"}) {
    const char* value = std::getenv(name);
    if (value != nullptr && *value != '\0') return value;
  }
  return "vi";
}

Result<void> run_editor(const std::string& file) {
  // Through a shell: EDITOR may hold options. The file's name is ours and has nothing to quote.
  const std::string command = editor_command() + " '" + file + "'";
  if (std::system(command.c_str()) != 0) {
    return failure(ExitCode::kFailed,
                   "the editor failed: " + command + " (set VISUAL or EDITOR to use another one)");
  }
  return {};
}

// What was typed, as bytes of the znode; an error is the typist's.
tl::expected<std::string, std::string> encoded(const std::optional<RecordType>& type,
                                               const std::string& text) {
  if (!type) return text;
  const auto json = written_json(text, "this");
  if (!json) return tl::unexpected(json.error().what);
  return encode_record(*type, *json);
}

}  // namespace

Result<bool> edit_value(const std::string& path, const client::Data& data,
                        const std::function<Result<void>(const std::string&)>& write) {
  const std::string bytes = data.value_or("");
  auto type = record_type_of(path);
  std::string before = bytes;
  if (type) {
    const auto record = decode_record(*type, bytes);
    if (record) before = record->dump(2) + "\n";
    if (!record) type.reset();
  }
  if (!type && !is_readable_text(bytes)) {
    return failure(ExitCode::kUsage, path +
                                         " holds neither a record nor text: use get --raw and "
                                         "put --file");
  }
  const std::string name = TRY(make_temporary_file());
  TemporaryFile file{name};
  std::string text = before;
  // As often as there is a person to mend it; without a terminal, once.
  constexpr int kAttemptsMax = 100;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    // In place: the file stays readable by nobody else.
    std::ofstream out(name, std::ios::binary | std::ios::trunc);
    out << text;
    out.close();
    // What was cut short would look like an edit.
    if (!out) return failure(ExitCode::kFailed, name + " could not be written: is the disk full?");
    TRY(run_editor(name));
    text = TRY(read_file(name));
    // vi ends each file with a newline.
    if (!type && !before.ends_with('\n') && text.ends_with('\n')) text.pop_back();
    if (text == before) return false;
    const auto result = encoded(type, text);
    if (result && *result == bytes) return false;
    if (result) {
      const auto written = write(*result);
      if (written) return true;
      const std::string kept = file.keep();
      // The editor may not have synced the file.
      const auto lasts =
          read_file(kept).and_then([&](const std::string& edit) { return write_file(kept, edit); });
      return failure(written.error().code, written.error().what + "; your edit is saved in " +
                                               kept + (lasts ? "" : ", " + lasts.error().what));
    }
    if (isatty(STDIN_FILENO) != 1) return failure(ExitCode::kUsage, result.error());
    std::fprintf(stderr, "topoctl: %s; press Enter to edit again, or Ctrl-C to cancel\n",
                 escaped(result.error()).c_str());
    for (int c = std::getchar(); c != '\n' && c != EOF;) c = std::getchar();
  }
  return failure(ExitCode::kUsage, "cancelled");
}

}  // namespace topod::ctl
