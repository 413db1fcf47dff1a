#include "tools/ctl/transfer/spool.h"

#include <cerrno>
#include <cstring>

#include "tools/ctl/archive/temporary_files.h"

namespace topod::ctl {

namespace {

constexpr size_t kSpoolPieceBytes = size_t{4} << 20;

}  // namespace

void Spool::create_file() {
  if (!directory_.empty()) file_.reset(unnamed_file_in(directory_));
  if (file_) return;
  directory_ = temporary_directory();
  file_.reset(unnamed_file_in(directory_));
}

Failure Spool::file_failure() const {
  const std::string reason = std::strerror(errno);
  return {ExitCode::kFailed, "cannot use a temporary file in " + directory_ + ": " + reason +
                                 ". Make space there or choose another directory"};
}

Result<void> Spool::append(std::string_view bytes) {
  if (!last_piece_.empty() && last_piece_.size() + bytes.size() > kSpoolPieceBytes) {
    if (!file_) create_file();
    const bool is_written =
        file_ && std::fwrite(last_piece_.data(), last_piece_.size(), 1, file_.get()) == 1 &&
        std::fflush(file_.get()) == 0;
    if (!is_written) return tl::unexpected(file_failure());
    piece_sizes_.push_back(last_piece_.size());
    last_piece_.clear();
  }
  last_piece_ += bytes;
  return {};
}

Result<void> Spool::replay(const std::function<Result<void>(std::string_view)>& take) {
  if (file_ && std::fseek(file_.get(), 0, SEEK_SET) != 0) return tl::unexpected(file_failure());
  std::string piece;
  for (const size_t size : piece_sizes_) {
    piece.resize(size);
    if (std::fread(piece.data(), size, 1, file_.get()) != 1) return tl::unexpected(file_failure());
    TRY(take(piece));
  }
  return take(last_piece_);
}

}  // namespace topod::ctl
