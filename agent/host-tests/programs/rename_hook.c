/*
 * Runs "/usr/local/bin/rename-hook before|after SOURCE TARGET" around each rename(2) of one process, and waits for it.
 * Load it with LD_PRELOAD (ld.so(8)).
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>

static void run_hook(const char *when, const char *source, const char *target) {
    int saved_errno = errno;
    char *argv[] = {"/usr/local/bin/rename-hook", (char *)when, (char *)source, (char *)target, NULL};
    char *environment[] = {"PATH=/usr/bin:/bin", NULL};
    pid_t pid;
    if (posix_spawn(&pid, argv[0], NULL, NULL, argv, environment) == 0) {
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) continue;
    }
    errno = saved_errno;
}

int rename(const char *source, const char *target) {
    run_hook("before", source, target);
    int result = renameat(AT_FDCWD, source, AT_FDCWD, target);
    if (result == 0) run_hook("after", source, target);
    return result;
}
