/* What bin/ of the release archive holds: a static program that starts the real one.
 *
 * The archive brings all its shared libraries, the C library and its loader included. An ELF file
 * can name its loader only by an absolute path, so this program finds the archive and calls the
 * loader itself. It needs no shell, /proc or /etc, and it keeps the process ID and the environment.
 *
 *   bin/NAME                  this program
 *   lib/phalanx/NAME          the real program, beside the libraries
 *   lib/phalanx/loader/NAME   a link to the loader, so that ps and top show NAME */
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

/* A shell's status for a command that cannot be executed. */
#define EXIT_CANNOT_RUN 126

static _Noreturn void fail(const char *path) {
    fprintf(stderr, "phalanx: cannot run %s: %s; bin/ and lib/ of the archive must stay together\n",
            path, strerror(errno));
    exit(EXIT_CANNOT_RUN);
}

/* The path of `folder` and `name` in lib/phalanx, given this program's own path. */
static void bundled_path(const char *self, const char *folder, const char *name,
                         char ret_path[static PATH_MAX]) {
    int bin_len = (int)(strrchr(self, '/') - self);
    if (snprintf(ret_path, PATH_MAX, "%.*s/../lib/phalanx/%s%s", bin_len, self, folder, name) >=
        PATH_MAX) {
        errno = ENAMETOOLONG;
        fail(self);
    }
}

int main(int argc, char **argv) {
    char self[PATH_MAX], loader[PATH_MAX], libraries[PATH_MAX], program[PATH_MAX];
    const char *called = (const char *)getauxval(AT_EXECFN);
    if (!realpath(called, self))
        fail(called);
    if (strpbrk(self, ":;")) { /* the loader splits its library path at these characters */
        fprintf(stderr, "phalanx: cannot run %s: move it to a path without ':' or ';'\n", self);
        return EXIT_CANNOT_RUN;
    }
    bundled_path(self, "loader/", LAUNCHED_PROGRAM, loader);
    bundled_path(self, "", "", libraries);
    bundled_path(self, "", LAUNCHED_PROGRAM, program);

    /* A server restarts itself through argv[0], with the arguments that it was given. */
    const char *const start[] = {loader,    "--inhibit-cache", "--library-path",
                                 libraries, "--argv0",         self,
                                 program};
    size_t count = sizeof start / sizeof start[0];
    const char **words = calloc(count + (size_t)argc + 2, sizeof *words);
    if (!words)
        fail(program);
    memcpy(words, start, sizeof start);
    if (LAUNCHED_FLAG[0] != '\0' && (argc < 2 || strcmp(argv[1], LAUNCHED_FLAG) != 0))
        words[count++] = LAUNCHED_FLAG;
    for (int i = 1; i < argc; i++)
        words[count++] = argv[i];
    execv(loader, (char *const *)words);
    fail(loader);
}
