// The C client library by TLS and by SASL, as TAP on standard output; secure.py builds it.
//
//   secure tls HOST:PORT CA,CERTIFICATE,KEY IDENTITY
//   secure login HOST:PORT MECHANISM SERVICE_HOST USER PASSWORD_FILE IDENTITY
//   secure refusal HOST:PORT MECHANISM SERVICE_HOST USER PASSWORD_FILE
//
// IDENTITY is "scheme:id", whom the server must take the client for.

#include <sasl/sasl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "checks.h"

enum {
  // The library waits on its socket and does not look at what its TLS library still holds. A ping
  // after a third of this time would wake it: later than anything is waited for.
  kSlowPingsTimeoutMs = 4 * kDeadlineS * 1000,
  kReads = 50,
  kLargeNode = 1000000,
  kTwoRecords = 20000,  // bytes; a record of TLS holds 16 KiB
};

static void check_connected(struct Session* session, const char* call) {
  check_session_event(&session->events, ZOO_CONNECTED_STATE, call);
  if (zoo_state(session->handle) != ZOO_CONNECTED_STATE) exit(1);
}

static void open_by_tls(struct Session* session, const char* server, const char* certificates,
                        int timeout_ms) {
  init_events(&session->events);
  session->handle = zookeeper_init_ssl(server, certificates, record_event, timeout_ms, NULL,
                                       &session->events, 0);
  check_connected(session, "zookeeper_init_ssl");
}

static void check_identity(zhandle_t* handle, const char* identity) {
  check_code(ZOK,
             zoo_create(handle, "/c-mine", "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_EPHEMERAL, NULL, 0),
             "an ACL of the creator");
  struct ACL_vector acl;
  struct Stat stat;
  const int code = zoo_get_acl(handle, "/c-mine", &acl, &stat);
  check_code(ZOK, code, "zoo_get_acl");
  if (code != ZOK) return;
  char seen[kPathMax] = "";
  if (acl.count == 1) {
    snprintf(seen, sizeof seen, "%s:%s", acl.data[0].id.scheme, acl.data[0].id.id);
  }
  check_text(identity, seen, "the creator");
  deallocate_ACL_vector(&acl);
}

// --- TLS ---

static void check_large_node(zhandle_t* handle) {
  static char written[kLargeNode], read[kLargeNode];
  for (int i = 0; i < kLargeNode; ++i) written[i] = (char)(i % 251);
  check_code(ZOK,
             zoo_create(handle, "/c-large", written, kLargeNode, &ZOO_OPEN_ACL_UNSAFE,
                        ZOO_EPHEMERAL, NULL, 0),
             "create a megabyte");
  int size = kLargeNode;
  struct Stat stat;
  check_code(ZOK, zoo_get(handle, "/c-large", 0, read, &size, &stat), "read it");
  check(size == kLargeNode && memcmp(written, read, kLargeNode) == 0,
        "what was read is what was written");
}

static void check_reads_sent_at_once(zhandle_t* handle, int node_size) {
  static char data[kTwoRecords];
  static struct Reply replies[kReads];
  int accepted[kReads];
  check_code(ZOK, zoo_set(handle, "/c-node", data, node_size, -1), "zoo_set");
  for (int i = 0; i < kReads; ++i) {
    init_reply(&replies[i]);
    accepted[i] = zoo_aget(handle, "/c-node", 0, complete_data, &replies[i]);
  }
  for (int i = 0; i < kReads; ++i) {
    check_reply(&replies[i], ZOK, accepted[i], "one of many reads");
    check_number(node_size, replies[i].text_size, "its size");
  }
}

static void check_event_and_reply(zhandle_t* handle) {
  struct Events events;
  init_events(&events);
  char data[kDataMax];
  int size = sizeof data;
  struct Stat stat;
  check_code(ZOK, zoo_wget(handle, "/c-node", record_event, &events, data, &size, &stat),
             "zoo_wget");
  check_code(ZOK, zoo_set(handle, "/c-node", "new", 3, -1), "the reply");
  check_event(&events, ZOO_CHANGED_EVENT, "/c-node", "the event of the same turn");
}

static void check_reconnection(const char* server, const char* certificates) {
  struct Session session;
  open_by_tls(&session, server, certificates, kTimeoutMs);
  const int64_t identity = zoo_client_id(session.handle)->client_id;
  say("stop the server");
  check_session_event(&session.events, ZOO_CONNECTING_STATE, "the server is gone");
  say("start the server");
  check_session_event(&session.events, ZOO_CONNECTED_STATE, "the server is back");
  check_number(identity, zoo_client_id(session.handle)->client_id, "the session's id");
  close_session(&session);
}

static void check_tls(const char* server, const char* certificates, const char* identity) {
  struct Session session;
  open_by_tls(&session, server, certificates, kSlowPingsTimeoutMs);
  check_number(kSlowPingsTimeoutMs, zoo_recv_timeout(session.handle), "the session timeout");
  check_identity(session.handle, identity);
  check_large_node(session.handle);
  make_node(session.handle, "/c-node", "");
  check_reads_sent_at_once(session.handle, 1);
  check_reads_sent_at_once(session.handle, kTwoRecords);
  check_event_and_reply(session.handle);
  close_session(&session);
  check_reconnection(server, certificates);
}

// --- SASL ---

// `login`: SERVER MECHANISM SERVICE_HOST USER PASSWORD_FILE.
static void open_by_sasl(struct Session* session, char** login) {
  zoo_sasl_params_t parameters = {
      .service = "zookeeper",
      .host = login[2],
      .mechlist = login[1],
      .callbacks = zoo_sasl_make_basic_callbacks(login[3], NULL, login[4]),
  };
  init_events(&session->events);
  session->handle = zookeeper_init_sasl(login[0], record_event, kTimeoutMs, NULL, &session->events,
                                        0, NULL, &parameters);
}

static void check_login(char** login, const char* identity) {
  struct Session session;
  open_by_sasl(&session, login);
  check_connected(&session, "zookeeper_init_sasl");
  check_identity(session.handle, identity);
  say("stop the server");
  check_session_event(&session.events, ZOO_CONNECTING_STATE, "the server is gone");
  say("start the server");
  check_session_event(&session.events, ZOO_CONNECTED_STATE, "logged in again");
  close_session(&session);
}

// The library tells a refusal by its state alone, without an event. The handle stays open: if it
// were closed now, the library would free a buffer twice, whatever the server is.
static void check_refusal(char** login) {
  struct Session session;
  open_by_sasl(&session, login);
  await_state(&session, ZOO_AUTH_FAILED_STATE);
  check_number(ZOO_AUTH_FAILED_STATE, zoo_state(session.handle), "the state");
}

int main(int count, char** arguments) {
  zoo_set_debug_level(kNoLogging);
  const char* group = count > 1 ? arguments[1] : "";
  if (sasl_client_init(NULL) != SASL_OK) return 2;
  if (count == 5 && strcmp(group, "tls") == 0) {
    check_tls(arguments[2], arguments[3], arguments[4]);
  } else if (count == 8 && strcmp(group, "login") == 0) {
    check_login(arguments + 2, arguments[7]);
  } else if (count == 7 && strcmp(group, "refusal") == 0) {
    check_refusal(arguments + 2);
  } else {
    fprintf(stderr, "usage: secure tls|login|refusal HOST:PORT ...\n");
    return 2;
  }
  return failed_checks() == 0 ? 0 : 1;
}
