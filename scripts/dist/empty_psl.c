/* The release archive's libpsl.so.5: the functions that libcurl imports, without a public suffix
 * list.
 *
 * libcurl uses the list to limit the domains of cookies, which the backup never enables. The
 * prebuilt libpsl depends on ICU, which is as large as the rest of the archive. libcurl handles a
 * missing list: it rejects every cookie that names a domain. */
#include <stddef.h>

const void *psl_builtin(void) {
    return NULL;
}

void *psl_latest(const char *path) {
    (void)path;
    return NULL;
}

void psl_free(void *list) {
    (void)list;
}

int psl_check_version_number(int version) {
    (void)version;
    return 0;
}

int psl_is_public_suffix(const void *list, const char *domain) {
    (void)list, (void)domain;
    return 1;
}

int psl_is_cookie_domain_acceptable(const void *list, const char *host, const char *domain) {
    (void)list, (void)host, (void)domain;
    return 0;
}
