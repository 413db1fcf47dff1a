// Loaded before a server's own libraries, it makes the disk as bad as the file that SLOW_DISK names
// says (missing or empty: not at all): "MS" makes each durable write and flush wait so many
// milliseconds; "MS ERRNO PART" makes them fail as well where the file's path contains PART. Reads
// and writes that need not last are as fast as ever, as with a disk whose cache hides everything
// but a flush.
//
// A write by AIO keeps whoever begins it, as on the worst of file systems, and fails at its end.
// AIO=unknown: the kernel has no AIO; AIO=refused: it takes no write so; AIO=alone: only such
// writes find the disk bad, and the first that does makes the file that AIO_MET names.
//
// Each file and folder that was flushed is added to the file that FLUSHED names, one a line.
//
// The name server is as bad: it never answers when it is asked for a name in .silent.
#undef _FILE_OFFSET_BITS  // it would make one symbol of the two that are called
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

typedef struct {
  long delay_ms;
  int error;
  char path_part[64];
} Badness;

static Badness badness(void) {
  Badness said = {0, 0, ""};
  const char* path = getenv("SLOW_DISK");
  FILE* file = path == NULL ? NULL : fopen(path, "r");
  if (file == NULL) return said;
  if (fscanf(file, "%ld %d %63s", &said.delay_ms, &said.error, said.path_part) < 1) {
    said.delay_ms = 0;
  }
  fclose(file);
  return said;
}

static int find_path(int fd, char* path, size_t size_max) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const ssize_t size = readlink(link, path, size_max - 1);
  if (size < 0) return 0;
  path[size] = '\0';
  return 1;
}

static int concerns(const Badness* said, int fd) {
  char path[4096];
  return find_path(fd, path, sizeof path) && strstr(path, said->path_part) != NULL;
}

static int flushed(int fd, int result) {
  const int code = errno;
  const char* list = getenv("FLUSHED");
  char path[4096];
  FILE* file = result != 0 || list == NULL ? NULL : fopen(list, "a");
  if (file != NULL) {
    if (find_path(fd, path, sizeof path)) fprintf(file, "%s\n", path);
    fclose(file);
  }
  errno = code;
  return result;
}

static int aio_is(const char* what) {
  const char* said = getenv("AIO");
  return said != NULL && strcmp(said, what) == 0;
}

// Waits for the disk; false, with errno set, when it fails.
static int disk_obeys(int fd, int by_aio) {
  const Badness said = badness();
  if (aio_is("alone")) {
    if (!by_aio) return 1;
    if (said.delay_ms != 0 || said.error != 0) close(creat(getenv("AIO_MET"), 0600));
  }
  struct timespec rest = {said.delay_ms / 1000, said.delay_ms % 1000 * 1000000};
  while (nanosleep(&rest, &rest) != 0) {
  }
  if (said.error == 0 || !concerns(&said, fd)) return 1;
  errno = said.error;
  return 0;
}

static int is_durable(int fd) {
  const int flags = fcntl(fd, F_GETFL);
  return flags >= 0 && (flags & O_DSYNC) != 0;
}

ssize_t pwrite64(int fd, const void* bytes, size_t count, off64_t offset) {
  ssize_t (*write)(int, const void*, size_t, off64_t);
  *(void**)&write = dlsym(RTLD_NEXT, "pwrite64");
  if (is_durable(fd) && !disk_obeys(fd, 0)) return -1;
  return write(fd, bytes, count, offset);
}

ssize_t pwrite(int fd, const void* bytes, size_t count, off_t offset) {
  return pwrite64(fd, bytes, count, offset);
}

// What is to fail writes nothing, and carries its errno to its end in the upper half of this field.
static const int kErrorShift = 32;

static void begin_writes(long count, struct iocb** writes) {
  for (long index = 0; index < count; ++index) {
    struct iocb* write = writes[index];
    const int fd = (int)write->aio_fildes;
    if (!is_durable(fd) || disk_obeys(fd, 1)) continue;
    write->aio_data |= (__u64)errno << kErrorShift;
    write->aio_nbytes = 0;
  }
}

static void end_writes(long count, struct io_event* ends) {
  for (long index = 0; index < count; ++index) {
    const __u64 error = ends[index].data >> kErrorShift;
    if (error == 0) continue;
    ends[index].data -= error << kErrorShift;
    ends[index].res = -(__s64)error;
  }
}

// The C library has no other function for AIO. No system call has more than six arguments.
long syscall(long number, ...) {
  long (*call)(long, ...);
  *(void**)&call = dlsym(RTLD_NEXT, "syscall");
  long with[6];
  va_list arguments;
  va_start(arguments, number);
  for (int index = 0; index < 6; ++index) with[index] = va_arg(arguments, long);
  va_end(arguments);
  if ((number == SYS_io_setup && aio_is("unknown")) ||
      (number == SYS_io_submit && aio_is("refused"))) {
    errno = EPERM;
    return -1;
  }
  if (number == SYS_io_submit) begin_writes(with[1], (struct iocb**)with[2]);
  const long result = call(number, with[0], with[1], with[2], with[3], with[4], with[5]);
  if (number == SYS_io_getevents) end_writes(result, (struct io_event*)with[3]);
  return result;
}

int fdatasync(int fd) {
  int (*sync)(int);
  *(void**)&sync = dlsym(RTLD_NEXT, "fdatasync");
  return disk_obeys(fd, 0) ? flushed(fd, sync(fd)) : -1;
}

// Of folders, which are as fast as ever, too.
int fsync(int fd) {
  int (*sync)(int);
  *(void**)&sync = dlsym(RTLD_NEXT, "fsync");
  return flushed(fd, sync(fd));
}

int syncfs(int fd) {
  int (*sync)(int);
  *(void**)&sync = dlsym(RTLD_NEXT, "syncfs");
  return flushed(fd, sync(fd));
}

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
  int (*ask)(const char*, const char*, const struct addrinfo*, struct addrinfo**);
  *(void**)&ask = dlsym(RTLD_NEXT, "getaddrinfo");
  const char* domain = name == NULL ? NULL : strrchr(name, '.');
  while (domain != NULL && strcmp(domain, ".silent") == 0) pause();
  return ask(name, service, hints, found);
}
