/* A setting that takes a PEM file also takes the PEM text itself, because some platforms provide
 * secrets only as environment variables. Such a value is called a source. */
#ifndef PHALANX_PKI_PEM_H
#define PHALANX_PKI_PEM_H

#include <stdbool.h>
#include <stddef.h>

/* Whether `source` is PEM text, and not a path. */
bool pem_is_text(const char *source);

/* What messages may show of `source`: a path, or a placeholder for anything that may be a key. */
const char *pem_shown(const char *source);

/* The text, or the content of the file, followed by a zero. In text, the two characters \n also end
 * a line. NULL: it cannot be read, and errno says why. */
char *pem_read(const char *source, size_t *ret_len);

/* The path of the system's CA certificates; SSL_CERT_FILE overrides it. */
const char *pem_system_bundle(void);

/* Erases and frees what pem_read() returned. NULL is fine. */
void pem_free(char *content, size_t len);

#endif
