// A stub libjvm.so for the JDK's native libraries (libjava, libnet, libnio, ...). It implements the functions that the
// binary uses. build.sh generates an aborting stub for each of the others.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int jio_vsnprintf(char *text, size_t size, const char *format, va_list arguments) {
    return (long)size <= 0 ? -1 : vsnprintf(text, size, format, arguments);
}
int jio_vfprintf(FILE *file, const char *format, va_list arguments) { return vfprintf(file, format, arguments); }

static long long nanoseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}
long long JVM_NanoTime(void *env, void *class) { return nanoseconds(CLOCK_MONOTONIC); }
long long JVM_CurrentTimeMillis(void *env, void *class) { return nanoseconds(CLOCK_REALTIME) / 1000000; }

void *JVM_FindLibraryEntry(void *library, const char *name) { return dlsym(library, name); }
char *JVM_NativePath(char *path) { return path; }

void *JVM_RawMonitorCreate(void) {
    pthread_mutex_t *mutex = malloc(sizeof *mutex);
    if (mutex) pthread_mutex_init(mutex, 0);
    return mutex;
}
void JVM_RawMonitorDestroy(void *mutex) {
    pthread_mutex_destroy(mutex);
    free(mutex);
}
int JVM_RawMonitorEnter(void *mutex) { return pthread_mutex_lock(mutex); }
void JVM_RawMonitorExit(void *mutex) { pthread_mutex_unlock(mutex); }

int JVM_ActiveProcessorCount(void) {
    cpu_set_t set;
    return sched_getaffinity(0, sizeof set, &set) ? 1 : CPU_COUNT(&set);
}
unsigned char JVM_IsUseContainerSupport(void) { return 0; }
unsigned char JVM_IsContainerized(void) { return 0; }

void JVM_BeforeHalt(void) {}
void JVM_Halt(int status) { _exit(status); }
