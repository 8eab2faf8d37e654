/* import-sim: `phalanx import -source` between two simulated clusters, a seed each. */
#include "world.h"

#include "sim/plant_table.h"
#include "sim/usage.h"

#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* A loop of the CLI in which no simulated time passes ends after this much CPU time. */
#define RUN_CPU_S_MAX 120

static const struct usage usage = {
    "import-sim",
    "usage: import-sim [--seed N | --seeds A..B] [--verbose] [--go-on] [--plant NAME]\n"
    "  --verbose     print what happens, and the import's output\n"
    "  --go-on       do not stop at the first seed that fails\n"
    "  --plant NAME  with that bug (in import-sim-planted); `list` names them\n",
};

static const struct plant plants[] = {
    {"no_comparison", "the import reports success without reading the target"},
    {"comparison_overwrites", "the comparison repairs what another client has written"},
    {"no_repair", "the comparison does not repair what a late attempt has written"},
    {"compaction_ends_comparison", "a compaction during the comparison fails the import"},
    {"other_keys_are_own", "a repeated copy deletes the keys of other clients"},
    {"no_condition", "a batch has no condition, so its late attempt undoes newer writes"},
    {"no_fence", "the witness stays unchanged after an attempt without a response"},
    {"any_source_cluster", "the source may become another cluster"},
    {"any_source_revision", "the source's revision may go back"},
    {"read_rule_is_rollback", "an older revision under a read rule counts as a restore"},
    {"leases_are_equal", "a key that differs only in its lease counts as equal"},
    {"lease_list_is_current", "a lease that a lagging member does not list counts as ended"},
    {"renewals_take_turns", "each renewal takes a round trip of its own"},
};

struct settings {
    uint64_t first, last;
    bool goes_on;
    const char *plant; /* NULL: none */
};

static struct settings settings_of(int argc, char **argv) {
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},  {"seeds", required_argument, NULL, 'r'},
        {"verbose", no_argument, NULL, 'v'},     {"go-on", no_argument, NULL, 'g'},
        {"plant", required_argument, NULL, 'p'}, {NULL, 0, NULL, 0},
    };
    struct settings s = {.first = 1, .last = 100};
    int option;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1)
        switch (option) {
        case 's': s.first = s.last = usage_number(&usage, optarg); break;
        case 'r': usage_range(&usage, optarg, &s.first, &s.last); break;
        case 'v': world.is_verbose = true; break;
        case 'g': s.goes_on = true; break;
        case 'p':
            s.plant = optarg;
            if (!plant_table_choose(plants, sizeof plants / sizeof *plants, usage.program, optarg))
                exit(2);
            break;
        default: usage_refuse(&usage, "unknown option");
        }
    if (optind != argc)
        usage_refuse(&usage, "unexpected argument");
    return s;
}

static void print_file(int fd) {
    char piece[4096];
    ssize_t len;
    for (off_t at = 0; (len = pread(fd, piece, sizeof piece, at)) > 0; at += len)
        fwrite(piece, 1, (size_t)len, stdout);
}

static _Noreturn void run_in_child(uint64_t seed, int output_fd) {
    CHECK(dup2(output_fd, STDOUT_FILENO) >= 0 && dup2(output_fd, STDERR_FILENO) >= 0);
    CHECK(setrlimit(RLIMIT_CPU, &(struct rlimit){RUN_CPU_S_MAX, RUN_CPU_S_MAX}) == 0);
    CHECK(signal(SIGINT, SIG_DFL) != SIG_ERR); /* a shell ignores it for background jobs */
    environ = (char *[]){NULL};                /* the CLI reads its settings there */
    run_seed(seed);
    fflush(stdout);
    _exit(0);
}

static bool passes(uint64_t seed) {
    int status, output_fd = memfd_create("output", 0);
    world.report_fd = memfd_create("report", 0);
    CHECK(output_fd >= 0 && world.report_fd >= 0);
    pid_t child = fork();
    if (child == 0)
        run_in_child(seed, output_fd);
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (world.is_verbose)
        print_file(output_fd);
    if (status != 0) {
        printf("seed %" PRIu64 " FAILED: ", seed);
        print_file(world.report_fd);
        puts(WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "");
    }
    close(output_fd);
    close(world.report_fd);
    return status == 0;
}

int main(int argc, char **argv) {
    struct settings s = settings_of(argc, argv);
    uint64_t runs = 0, failures = 0;
    setlinebuf(stdout);
    for (uint64_t seed = s.first; seed <= s.last && (failures == 0 || s.goes_on); seed++) {
        runs++;
        if (passes(seed))
            continue;
        failures++;
        printf("  replay: %s --seed %" PRIu64 " --verbose%s%s\n", argv[0], seed,
               s.plant != NULL ? " --plant " : "", s.plant != NULL ? s.plant : "");
    }
    printf("%" PRIu64 " runs, %" PRIu64 " failed\n", runs, failures);
    return failures > 0;
}
