/* Preloaded into a server under callgrind, so that the server's work does not depend on timing.
 *
 * The clock stands still. Whenever the event loop would sleep, it instead takes one-byte commands
 * from lock_step.py, on the socket LOCK_STEP_SOCKET. The WAL thread also waits for a command each
 * time that it is woken.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum { kTickMs = 50, kTimersMax = 16 };

static int commands, gate;
static int64_t first_second;
static _Atomic int64_t elapsed_ms;
static atomic_bool has_started;
static atomic_int held_threads, timer_count;
static int timers[kTimersMax];
static _Thread_local bool is_loop __attribute__((tls_model("initial-exec")));
static int (*real_sem_clockwait)(sem_t*, clockid_t, const struct timespec*);

__attribute__((constructor)) static void set_up(void) {
  is_loop = true;
  commands = atoi(getenv("LOCK_STEP_SOCKET"));
  gate = atoi(getenv("LOCK_STEP_GATE"));
  first_second = atoll(getenv("LOCK_STEP_TIME"));
  real_sem_clockwait = dlsym(RTLD_NEXT, "sem_clockwait");
}

/* The monotonic clocks also show the date. That is decades ahead of the kernel's monotonic clock,
 * so no thread's timed wait expires. */
int clock_gettime(clockid_t clock, struct timespec* now) {
  if (clock == CLOCK_THREAD_CPUTIME_ID || clock == CLOCK_PROCESS_CPUTIME_ID) {
    syscall(SYS_clock_gettime, clock, now); /* Only these clocks cost a real server a call. */
    *now = (struct timespec){0, 0};
  } else {
    const int64_t ms = elapsed_ms;
    *now = (struct timespec){first_second + ms / 1000, ms % 1000 * 1000000};
  }
  return 0;
}

int timerfd_create(int clock, int flags) {
  const int index = timer_count++;
  if (index >= kTimersMax) abort();
  return timers[index] = (int)syscall(SYS_timerfd_create, clock, flags);
}

/* Asio gives an absolute time only for a timer that is already due. Others wait for a tick. */
int timerfd_settime(int timer, int flags, const struct itimerspec* value, struct itimerspec* old) {
  static const struct itimerspec never;
  const bool is_due = flags & TFD_TIMER_ABSTIME;
  return (int)syscall(SYS_timerfd_settime, timer, flags, is_due ? value : &never, old);
}

static void tick(void) {
  static const struct itimerspec past = {.it_value = {0, 1}};
  elapsed_ms += kTickMs;
  for (int i = 0; i < timer_count; ++i) timerfd_settime(timers[i], TFD_TIMER_ABSTIME, &past, NULL);
}

int sem_clockwait(sem_t* semaphore, clockid_t clock, const struct timespec* deadline) {
  const int result = real_sem_clockwait(semaphore, clock, deadline);
  if (has_started && !is_loop) {
    eventfd_t token;
    ++held_threads;
    eventfd_read(gate, &token);
  }
  return result;
}

static bool release_threads(void) {
  const int count = atomic_exchange(&held_threads, 0);
  return count > 0 && eventfd_write(gate, count) == 0;
}

static bool has_events(int epoll) {
  return ppoll(&(struct pollfd){epoll, POLLIN, 0}, 1, &(struct timespec){0, 0}, NULL) > 0;
}

/* Returns when the loop may run. The answer to each command says whether it had an effect. */
static void obey(int epoll) {
  has_started = true;
  for (bool had_effect = true;;) {
    char command;
    if (write(commands, &had_effect, 1) != 1 || read(commands, &command, 1) != 1) _exit(1);
    had_effect = true;
    switch (command) {
      case 'l':
        if (has_events(epoll)) return;
        had_effect = false;
        break;
      case 'w': had_effect = release_threads(); break;
      case 't': tick(); break;
      case 'b':
        CALLGRIND_START_INSTRUMENTATION; /* This also turns collection on. */
        CALLGRIND_TOGGLE_COLLECT;
        break;
      case 'e':
        CALLGRIND_DUMP_STATS;
        CALLGRIND_STOP_INSTRUMENTATION;
        break;
      default: abort();
    }
  }
}

int epoll_wait(int epoll, struct epoll_event* events, int capacity, int timeout_ms) {
  if (is_loop && timeout_ms != 0) {
    CALLGRIND_TOGGLE_COLLECT;
    obey(epoll);
    CALLGRIND_TOGGLE_COLLECT;
    timeout_ms = 0;
  }
  return epoll_pwait(epoll, events, capacity, timeout_ms, NULL);
}
