#include "base/failure.h"

#include <stdarg.h>
#include <stdio.h>

void failure_print(struct failure *failure, const char *format, ...) {
    struct failure printed;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(printed.text, sizeof printed.text, format, arguments);
    va_end(arguments);
    *failure = printed;
}
