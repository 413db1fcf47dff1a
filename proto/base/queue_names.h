// Tells from its names what a directory of sequential ephemeral znodes is used for. Locks,
// elections and service registrations look alike in every other way. Pure.
#pragma once

#include <cstdint>
#include <string_view>

namespace topod {

enum class QueueUse : uint8_t {
  kGroup,           // The members, such as the instances of a service, do not wait for each other.
  kUnboundedWait,   // A member may wait for as long as all is well, as in an election.
  kLockOrElection,  // The members have the names of a lock recipe, which elections use too.
  kLock,
};

// Returns the use of the directory `queue`, which has a member with this name. It is a lock if its
// path has the word "lock" or "mutex", unless the path or the name says that it is something else.
[[nodiscard]] QueueUse use_of_queue(std::string_view queue, std::string_view member);

// Returns whether the name ends in the ten digits of a sequence number.
[[nodiscard]] bool ends_in_sequence(std::string_view name);

// Returns whether the name is that of a shared lock in the recipe of ZooKeeper, Curator or kazoo.
[[nodiscard]] bool is_reader_name(std::string_view name);

// Returns whether a znode with this name, in a directory with the name `directory`, is a lease of
// Curator's semaphore. A client creates a lease while it holds the mutex "locks" beside that
// directory, and releases the mutex once the lease is granted.
[[nodiscard]] bool is_semaphore_lease(std::string_view directory, std::string_view name);

// Returns whether the name ends in a time, in milliseconds since 1970, that is close to the znode's
// creation. HBase names its servers "HOST,PORT,START_TIME", for example.
[[nodiscard]] bool ends_in_timestamp(std::string_view name, int64_t created_ms);

}  // namespace topod
