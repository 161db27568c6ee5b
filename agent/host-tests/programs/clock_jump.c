/*
 * Moves the wall clock of one process forward by an hour while /run/clock-jump exists. Load it with LD_PRELOAD
 * (ld.so(8)) to override clock_gettime(2), gettimeofday(2) and time(2). The monotonic clock and timed waits are not
 * affected.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static time_t offset_seconds(void) {
    int saved_errno = errno;
    time_t seconds = access("/run/clock-jump", F_OK) == 0 ? 3600 : 0;
    errno = saved_errno;
    return seconds;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += offset_seconds();
    return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    int result = (int)syscall(SYS_gettimeofday, now, zone);
    if (result == 0) now->tv_sec += offset_seconds();
    return result;
}

time_t time(time_t *now) {
    time_t shifted = (time_t)syscall(SYS_time, NULL) + offset_seconds();
    if (now) *now = shifted;
    return shifted;
}
