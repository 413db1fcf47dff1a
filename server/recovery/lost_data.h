// A member of an ensemble that has lost some of what it had stored. The other members hold all of
// it, so the server gives up what is left and its identity, and begins as a blank learner. Its new
// identity says so: if the others have lost their data as well, they must not found an empty
// ensemble together. Runs before the loop.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/config/config.h"
#include "server/system/entropy.h"
#include "storage/data_dir.h"
#include "storage/file.h"

namespace topod::recovery {

// Of a new data directory.
[[nodiscard]] storage::DirectoryIdentity fresh_identity(ServerId server, system::Entropy& entropy);

// Gives the directory a new identity, and moves its trees and its log into damaged-<n>/ with the
// old one: it is a data directory, too, of which `topoctl backup` can make what is left of it.
[[nodiscard]] Result<> begin_anew(const config::Config& config, storage::FileSystem& log_files,
                                  storage::DataDir& dir, system::Entropy& entropy,
                                  const std::string& why);

// The same with this identity, whatever the reason is; where the data are now.
[[nodiscard]] Result<std::string> put_aside(const config::Config& config,
                                            storage::FileSystem& log_files, storage::DataDir& dir,
                                            const storage::DirectoryIdentity& fresh);

// This server runs on a copy of a member's data directory, and must never vote from it. A file
// `copied` makes every later start fail. The data are put aside under a new identity, so that a
// version that does not know this file cannot vote with them either. The process must end next.
[[nodiscard]] Result<> renounce_copy(const config::Config& config, storage::FileSystem& log_files,
                                     storage::DataDir& dir, system::Entropy& entropy,
                                     const std::string& why);
// kDamaged: `renounce_copy` was called for the data directory.
[[nodiscard]] Result<> refuse_copy(const config::Config& config);
// What the operator of a copy has to do.
[[nodiscard]] std::string advice_for_copy(const config::Config& config);

// The directory stands in for one that was lost, and has not been sent a tree yet.
[[nodiscard]] bool waits_for_others(const storage::DataDir& dir);

// Whether other servers vote as well, and so have what this one would lose. What the log tells
// counts: members change, and files stay as they are.
[[nodiscard]] bool others_have_data(const config::Config& config, storage::FileSystem& log_files,
                                    const storage::DataDir& dir);

// For the log of a server that goes on alone without what was damaged: another ensemble, which it
// founds. What is lost may have been the news that others vote, and those serve as the one it was.
[[nodiscard]] entry::Founding founding_alone(const storage::DirectoryIdentity& identity,
                                             EnsembleId ensemble);

// An identity without a tree or a log has made promises that nobody remembers; the others would
// still count its votes. Such a directory gets a new identity.
[[nodiscard]] Result<> renounce_empty_identity(const config::Config& config,
                                               storage::FileSystem& log_files,
                                               storage::DataDir& dir, system::Entropy& entropy);

// For a lone server, which nobody can tell what it had: neither tree nor log is left in a data
// directory that has been in use. It must not begin as if it were new.
[[nodiscard]] Result<> refuse_emptied(const config::Config& config, storage::FileSystem& log_files,
                                      const storage::DataDir& dir);

}  // namespace topod::recovery
