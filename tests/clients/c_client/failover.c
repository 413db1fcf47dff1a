// A session of an ensemble whose members come and go: `servers` is a list, and the program asks its
// caller with "# stop the server" and "# start the server" to end one of them and to bring it back.
// The session must live on, and what was acknowledged must be there.

#include <stdio.h>
#include <time.h>

#include "checks.h"
#include "groups.h"

enum {
  kRounds = 4,
  kWritesPerStep = 100,  // that are acknowledged
  kNumbersMax = 10000,
  kStepDeadlineS = 90,
};

static struct Session session;
static bool acknowledged[kNumbersMax];
static int last_number;

static double now_s(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void path_of(int number, char* path) {
  snprintf(path, kPathMax, "/c-failover/%06d", number);
}

// A write whose outcome is not known is not tried again.
static void write_nodes(const char* when) {
  const double give_up = now_s() + kStepDeadlineS;
  int done = 0, unexpected = ZOK;
  while (done < kWritesPerStep && last_number + 1 < kNumbersMax && now_s() < give_up) {
    char path[kPathMax];
    path_of(++last_number, path);
    const int code =
        zoo_create(session.handle, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT, NULL, 0);
    if (code == ZOK) {
      acknowledged[last_number] = true;
      ++done;
    } else {
      if (code != ZCONNECTIONLOSS && code != ZOPERATIONTIMEOUT) unexpected = code;
      if (!await_state(&session, ZOO_CONNECTED_STATE)) break;
    }
  }
  check_number(kWritesPerStep, done, when);
  check_code(ZOK, unexpected, "writes are answered, or their connection is lost");
}

// Hasty members may elect at any time: a lost connection says nothing about the node.
static int look_for(const char* path, struct Stat* stat) {
  int code;
  do {
    code = zoo_exists(session.handle, path, 0, stat);
  } while ((code == ZCONNECTIONLOSS || code == ZOPERATIONTIMEOUT) &&
           await_state(&session, ZOO_CONNECTED_STATE));
  return code;
}

static void check_all_there(void) {
  int missing = 0, unexpected = ZOK;
  struct Stat stat;
  for (int number = 1; number <= last_number; ++number) {
    char path[kPathMax];
    path_of(number, path);
    const int code = acknowledged[number] ? look_for(path, &stat) : ZOK;
    if (code == ZNONODE) {
      ++missing;
    } else if (code != ZOK) {
      unexpected = code;
    }
  }
  check_code(ZOK, unexpected, "each look is answered");
  check_number(0, missing, "acknowledged nodes that are missing");
}

// What was asked for may take longer than the writes meanwhile. Else the caller could end a server
// while the last checks run, which do not expect it.
static void await_caller(void) {
  say("go on?");
  char line[kPathMax];
  check(fgets(line, sizeof line, stdin) != NULL, "the caller has done what it was asked for");
}

void check_failover(const char* servers) {
  open_session(&session, servers);
  const int64_t identity = zoo_client_id(session.handle)->client_id;
  make_node(session.handle, "/c-failover", "");
  check_code(ZOK,
             zoo_create(session.handle, "/c-failover-mine", "", 0, &ZOO_OPEN_ACL_UNSAFE,
                        ZOO_EPHEMERAL, NULL, 0),
             "an ephemeral node");
  for (int round = 0; round < kRounds; ++round) {
    write_nodes("writes with all servers");
    say("stop the server");
    write_nodes("writes while one server is gone");
    say("start the server");
    write_nodes("writes while it comes back");
    await_caller();
  }
  write_nodes("writes with all servers again");
  check_number(identity, zoo_client_id(session.handle)->client_id, "the session's id");
  struct Stat stat;
  check_code(ZOK, look_for("/c-failover-mine", &stat),
             "the ephemeral node is there");
  check_number(identity, stat.ephemeralOwner, "its owner");
  check_all_there();
  close_session(&session);
}
