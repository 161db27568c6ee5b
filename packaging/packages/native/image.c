// C functions called by the native image runtime. GraalVM provides them in libchelper.a and libjvm.a, which are not on
// Maven Central. They are implemented from the declarations in its Java sources; each comment names the declaring class.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/platform/x86.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "amd64cpufeatures.h"
#include "svm_locale.h"

// Jvm
void initialize(void) {}
int JVM_ActiveProcessorCount(void) {
    cpu_set_t set;
    return sched_getaffinity(0, sizeof set, &set) ? 1 : CPU_COUNT(&set);
}

// LibCHelper

char **getEnviron(void) { return environ; }

char *SVM_FindJavaTZmd(const char *mappings, int length) {
    const char *zone = getenv("TZ");
    if (zone && *zone) return strdup(*zone == ':' ? zone + 1 : zone);
    char target[PATH_MAX];
    ssize_t size = readlink("/etc/localtime", target, sizeof target - 1);
    if (size > 0) {
        target[size] = 0;
        char *name = strstr(target, "zoneinfo/");
        if (name) return strdup(name + strlen("zoneinfo/"));
    }
    return strdup("UTC");
}

// LocaleCHelper: a fixed locale, because messages are not localized.
int svm_initialize_locale(void) { return SVM_LOCALE_INITIALIZATION_SUCCEEDED; }
svm_locale_props_t *svm_get_locale(void) {
    static svm_locale_props_t english = {"en", 0, "US", 0, 0, 0, 0, 0};
    return &english;
}

// LinuxLibCHelper
int getThreadId(void) { return syscall(SYS_gettid); }
long getThreadUserTimeSlow(int thread) { return -1; }
void *mremapP(void *old, size_t old_size, size_t new_size, int flags, void *address) {
    return mremap(old, old_size, new_size, flags, address);
}

// AMD64LibCHelper: detects only the features of minimum_cpu in build.sh. glibc also checks that the kernel supports AVX.
void determineCPUFeatures(CPUFeatures *features) {
    features->fCX8 = features->fCMOV = features->fFXSR = features->fMMX = features->fSSE = features->fSSE2 = 1;
    features->fSSE3 = CPU_FEATURE_ACTIVE(SSE3);
    features->fSSSE3 = CPU_FEATURE_ACTIVE(SSSE3);
    features->fSSE4_1 = CPU_FEATURE_ACTIVE(SSE4_1);
    features->fSSE4_2 = CPU_FEATURE_ACTIVE(SSE4_2);
    features->fPOPCNT = CPU_FEATURE_ACTIVE(POPCNT);
    features->fLZCNT = CPU_FEATURE_ACTIVE(LZCNT);
    features->fAVX = CPU_FEATURE_ACTIVE(AVX);
    features->fAVX2 = CPU_FEATURE_ACTIVE(AVX2);
    features->fBMI1 = CPU_FEATURE_ACTIVE(BMI1);
    features->fBMI2 = CPU_FEATURE_ACTIVE(BMI2);
    features->fF16C = CPU_FEATURE_ACTIVE(F16C);
    features->fFMA = CPU_FEATURE_ACTIVE(FMA);
    features->fAES = CPU_FEATURE_ACTIVE(AES);
    features->fCLMUL = CPU_FEATURE_ACTIVE(PCLMULQDQ);
}
// Returns 1 if a required feature is missing. The mask is an inverted CPUFeatures: a required feature has bit 0 cleared.
int checkCPUFeatures(const char *mask) {
    CPUFeatures features = {0};
    determineCPUFeatures(&features);
    for (size_t i = 0; i < sizeof features; i++)
        if (!(mask[i] & 1) && !((char *)&features)[i]) return 1;
    return 0;
}
// The runtime calls this first. Its own message is not printed, because it advises rebuilding the binary.
int checkCPUFeaturesOrExit(const char *mask, const char *message) {
    if (!checkCPUFeatures(mask)) return 0;
    fprintf(stderr, "%s: cannot run on this processor: it needs x86-64-v3 with AES-NI and PCLMULQDQ.\n"
                    "Install the package etcd-agent-jvm instead.\n", program_invocation_short_name);
    exit(1);
}
void codeSynchronization_clearCache(long start, long size) {}

// CSunMiscSignal: the handler counts signals. A Java thread waits on the semaphore and then polls the counters.
static sem_t signal_semaphore;
static atomic_int is_open;
static atomic_long counts[NSIG];

static void count_signal(int number) {
    int saved_errno = errno;
    atomic_fetch_add(&counts[number], 1);
    sem_post(&signal_semaphore);
    errno = saved_errno;
}
int cSunMiscSignal_open(void) {
    if (atomic_exchange(&is_open, 1)) return 1;
    return sem_init(&signal_semaphore, 0, 0) ? -1 : 0;
}
int cSunMiscSignal_close(void) {
    sem_destroy(&signal_semaphore);
    atomic_store(&is_open, 0);
    return 0;
}
int cSunMiscSignal_awaitSemaphore(void) { return sem_wait(&signal_semaphore) && errno != EINTR ? -1 : 0; }
int cSunMiscSignal_signalSemaphore(void) { return sem_post(&signal_semaphore); }
int cSunMiscSignal_signalRangeCheck(int number) { return number >= 0 && number < NSIG; }
int cSunMiscSignal_checkPendingSignal(void) {
    for (int number = 0; number < NSIG; number++) {
        long pending = atomic_load(&counts[number]);
        while (pending > 0)
            if (atomic_compare_exchange_weak(&counts[number], &pending, pending - 1)) return number;
    }
    return -1;
}
void *cSunMiscSignal_signalHandlerFunctionPointer(void) { return count_signal; }

// Fcntl, PosixVMThreads: variadic functions, with a fixed number of arguments.
int openSII(const char *path, int flags, int mode) { return open(path, flags, mode); }
int openatISII(int directory, const char *path, int flags, int mode) { return openat(directory, path, flags, mode); }
int fprintfSD(FILE *file, const char *format, char *text, int number) { return fprintf(file, format, text, number); }

// Program: releases the read-only pages of the binary and its libraries that were loaded during startup. Pages that are
// needed again are faulted in from the page cache.
static int release_object_pages(struct dl_phdr_info *object, size_t size, void *unused) {
    uintptr_t page = sysconf(_SC_PAGESIZE);
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        if (segment->p_type != PT_LOAD || segment->p_flags & PF_W) continue;
        uintptr_t start = (object->dlpi_addr + segment->p_vaddr) & -page;
        madvise((void *)start, object->dlpi_addr + segment->p_vaddr + segment->p_memsz - start, MADV_DONTNEED);
    }
    return 0;
}
void releaseFilePages(void) { dl_iterate_phdr(release_object_pages, 0); }
