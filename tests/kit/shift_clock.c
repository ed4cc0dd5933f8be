/* Moves the wall clock of a process and its children, on Linux. tests/kit/shifted_clock.py compiles and loads it.

   The clock is ahead by AHEAD_S seconds, plus the 64-bit number in the file that AHEAD_FILE names. Whoever
   overwrites that number moves the clock of running processes. The monotonic clock and the times of files
   stay as they are. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

/* Declares `real`, the C library's function of this name. */
#define FIND_REAL(name)          \
  static __typeof__(name) *real; \
  if (!real) real = dlsym(RTLD_NEXT, #name)

/* The monotonic clock counts from the machine's start, so it never reaches these 31 years. */
#define MIN_WALL_CLOCK_S 1000000000

static int64_t fixed_s;
static const volatile int64_t *movable_s;

/* Runs before the program, which may clear its environment. */
__attribute__((constructor)) static void read_environment(void) {
  const char *seconds = getenv("AHEAD_S"), *path = getenv("AHEAD_FILE");
  if (seconds) fixed_s = atoll(seconds);
  if (!path) return;
  int file = open(path, O_RDONLY);
  void *mapped = file < 0 ? MAP_FAILED : mmap(NULL, sizeof *movable_s, PROT_READ, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) {
    perror(path);
    _exit(1);
  }
  movable_s = mapped;
  close(file);
}

static int64_t ahead_s(void) { return fixed_s + (movable_s ? *movable_s : 0); }

int clock_gettime(clockid_t clock, struct timespec *now) {
  FIND_REAL(clock_gettime);
  int failed = real(clock, now);
  if (!failed && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += ahead_s();
  return failed;
}

int timespec_get(struct timespec *now, int base) {
  return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, now) == 0 ? base : 0;
}

int gettimeofday(struct timeval *now, void *zone) {
  FIND_REAL(gettimeofday);
  int failed = real(now, zone);
  if (!failed) now->tv_sec += ahead_s();
  return failed;
}

time_t time(time_t *copy) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (copy) *copy = now.tv_sec;
  return now.tv_sec;
}

/* The kernel compares a deadline with the real clock, so a wait of a second would last as long as the clock is
   ahead. librdkafka waits in this way, and so do the locks of a Python that was built for an old C library. */
static struct timespec on_real_clock(struct timespec deadline) {
  if (deadline.tv_sec >= MIN_WALL_CLOCK_S) deadline.tv_sec -= ahead_s();
  return deadline;
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
  FIND_REAL(sem_timedwait);
  struct timespec until = on_real_clock(*deadline);
  return real(semaphore, &until);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
  FIND_REAL(pthread_cond_timedwait);
  struct timespec until = on_real_clock(*deadline);
  return real(condition, mutex, &until);
}

int cnd_timedwait(cnd_t *condition, mtx_t *mutex, const struct timespec *deadline) {
  FIND_REAL(cnd_timedwait);
  struct timespec until = on_real_clock(*deadline);
  return real(condition, mutex, &until);
}
