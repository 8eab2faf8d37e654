#include "base/percent.h"

#include "base/check.h"

#include <curl/curl.h>
#include <string.h>

bool percent_decode(char *text) {
    int len = 0;
    char *decoded = curl_easy_unescape(NULL, text, 0, &len);
    CHECK(decoded != NULL);
    bool is_whole = strlen(decoded) == (size_t)len;
    if (is_whole)
        memcpy(text, decoded, (size_t)len + 1);
    curl_free(decoded);
    return is_whole;
}
