/* Preloaded into a server by heap.py. After every allocation it compares the heap with the ledger,
 * so that it also sees peaks that are too short for /metrics. It needs glibc. */
#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier): it is compiled without our flags
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

void *libc_malloc(size_t size) __asm__("__libc_malloc");
void *libc_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *libc_realloc(void *old, size_t size) __asm__("__libc_realloc");
void *libc_memalign(size_t alignment, size_t size) __asm__("__libc_memalign");
void libc_free(void *memory) __asm__("__libc_free");

/* The file HEAP_PROBE, which the test maps too. */
struct shared {
    /* From the server's symbol table: admission_new(), and admission_used_total(). */
    uint64_t new_offset, new_size, total_offset;
    /* The heap at present, and the ledger as of the last allocation. */
    _Atomic int64_t heap_bytes, ledger_bytes;
    /* The highest heap, and the highest heap minus ledger. The test resets them. */
    _Atomic int64_t peak_bytes, uncharged_bytes;
    /* The test sets the delay to emulate a slow disk. The probe counts the delayed threads. */
    _Atomic int64_t sync_delay_ms, delayed_threads;
};

static struct shared early; /* libraries allocate before start() runs */
static struct shared *shared = &early;
static uintptr_t program_address;
static void *_Atomic ledger;

static int note_program(struct dl_phdr_info *info, size_t size, void *context) {
    (void)size;
    (void)context;
    program_address = info->dlpi_addr;
    return 1; /* the program comes first */
}

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("HEAP_PROBE");
    int file = path != NULL ? open(path, O_RDWR) : -1;
    void *map = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (map == MAP_FAILED)
        abort();
    close(file);
    dl_iterate_phdr(note_program, NULL);
    shared = map;
    shared->heap_bytes = early.heap_bytes;
}

static void raise_to(_Atomic int64_t *peak, int64_t value) {
    int64_t seen = *peak;
    while (value > seen && !atomic_compare_exchange_weak(peak, &seen, value))
        continue;
}

/* The heap is read before and after the ledger, because this thread may be preempted between. */
static void compare(void) {
    union {
        uintptr_t address;
        size_t (*call)(const void *ledger);
    } used_total = {program_address + shared->total_offset};
    int64_t before = shared->heap_bytes;
    int64_t charged = (int64_t)used_total.call(ledger);
    int64_t after = shared->heap_bytes;
    atomic_store_explicit(&shared->ledger_bytes, charged, memory_order_relaxed);
    raise_to(&shared->peak_bytes, after);
    raise_to(&shared->uncharged_bytes, (before < after ? before : after) - charged);
}

static void *count(void *memory) {
    shared->heap_bytes += (int64_t)malloc_usable_size(memory);
    if (ledger != NULL)
        compare();
    return memory;
}

void *malloc(size_t size) {
    return count(libc_malloc(size));
}

void *calloc(size_t nmemb, size_t size) {
    void *memory = count(libc_calloc(nmemb, size));
    uintptr_t caller = (uintptr_t)__builtin_return_address(0) - program_address;
    if (ledger == NULL && caller - shared->new_offset < shared->new_size)
        ledger = memory;
    return memory;
}

void *realloc(void *ptr, size_t size) {
    shared->heap_bytes -= (int64_t)malloc_usable_size(ptr);
    return count(libc_realloc(ptr, size));
}

void *aligned_alloc(size_t alignment, size_t size) {
    return count(libc_memalign(alignment, size));
}

void *memalign(size_t alignment, size_t size) {
    return aligned_alloc(alignment, size);
}

int posix_memalign(void **memptr, size_t alignment, size_t size) {
    *memptr = aligned_alloc(alignment, size);
    return *memptr != NULL ? 0 : ENOMEM;
}

void free(void *ptr) {
    if (ptr != NULL && ptr == ledger)
        ledger = NULL;
    shared->heap_bytes -= (int64_t)malloc_usable_size(ptr);
    libc_free(ptr);
}

int fdatasync(int fildes) {
    if (shared->sync_delay_ms > 0) {
        shared->delayed_threads++;
        usleep((useconds_t)shared->sync_delay_ms * 1000);
        shared->delayed_threads--;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}
