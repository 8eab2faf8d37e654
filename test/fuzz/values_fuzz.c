/* Any text as a short value: a duration, a time, a key, an address, URLs or a query string. */
#include "backup/times.h"
#include "base/date.h"
#include "base/ip.h"
#include "base/timespan.h"
#include "base/url.h"
#include "fuzz/input.h"
#include "gateway/fields.h"
#include "pki/pki.h"

#define NOW_MS UINT64_C(1800000000000)

static void read_duration(const char *text) {
    uint64_t go_ns = 0, ns = 0;
    bool is_valid = timespan_parse(text, TIMESPAN_EXTENDED, &ns);
    if (timespan_parse(text, TIMESPAN_GO, &go_ns))
        CHECK(is_valid && ns == go_ns);
}

static void read_time(const char *text) {
    char printed[DATE_TEXT_BYTES];
    uint64_t ms;
    if (backup_parse_time(text, NOW_MS, &ms))
        CHECK(ms > 0 && date_print_ms(printed, ms)[0] != '\0');
}

static void read_ip(const char *text) {
    char printed[IP_TEXT_BYTES];
    const struct ip ip = ip_parse(text);
    const struct ip again = ip_parse(ip_text(&ip, printed));
    CHECK(bytes_equal(bytes_of(ip.data, ip.len), bytes_of(again.data, again.len)));
}

static void read_urls(const char *text) {
    char list[URLS_BYTES_MAX];
    struct url url;
    size_t len = strlen(text);
    if (len < sizeof list) {
        memcpy(list, text, len + 1);
        urls_sort(list);
        CHECK(strlen(list) <= len);
    }
    while (url_take(&text, &url))
        CHECK(strlen(url.address) < sizeof url.address);
}

static void read_query(char *text) {
    struct gateway__buffer fields = {0};
    gateway__fields_add_query(&fields, text);
    for (struct gateway__field field = {0}; gateway__fields_next(&fields, &field);)
        CHECK(gateway__fields_count(&fields, field.name, field.value) > 0);
    gateway__buffer_clear(&fields);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = fuzz_text(data, len);
    struct cluster_key key;
    enum status status = cluster_key_parse(text, &key);
    CHECK(status == STATUS_OK || status == STATUS_INVALID);
    read_duration(text);
    read_time(text);
    read_ip(text);
    read_urls(text);
    read_query(text); /* it overwrites the text */
    free(text);
    return 0;
}
