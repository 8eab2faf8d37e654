/* Why an operation failed, for the operator: what is wrong, where, and what to do. */
#ifndef PHALANX_BASE_FAILURE_H
#define PHALANX_BASE_FAILURE_H

struct failure {
    char text[1024]; /* empty: the status says it all */
};

/* Set the text, truncating it to fit. The arguments may include the previous text. */
__attribute__((format(printf, 2, 3))) void failure_print(struct failure *failure,
                                                         const char *format, ...);

/* Set the text and evaluate to `status`. */
#define FAILURE(failure, status, ...) (failure_print((failure), __VA_ARGS__), (status))

#endif
