#include "node/placement_wish.h"

#include <stdio.h>
#include <string.h>

#define PIN "pin "

const char *placement_mode_name(enum placement_mode mode) {
    switch (mode) {
    case PLACEMENT_AUTO: return "auto";
    case PLACEMENT_PINNED: return "pinned";
    case PLACEMENT_OFF: return "off";
    }
    return "unknown";
}

static bool is_name_byte(uint8_t byte) {
    return byte > ' ' && byte < 0x7f && byte != ',';
}

bool placement_places_are_valid(struct bytes places) {
    bool is_in_name = false;
    for (size_t i = 0; i < places.len; i++) {
        if (!is_name_byte(places.data[i]) && (places.data[i] != ',' || !is_in_name))
            return false;
        is_in_name = places.data[i] != ',';
    }
    return is_in_name && places.len < PLACES_BYTES_MAX;
}

static bool is_called(struct bytes place, const char *name) {
    return place.len > 0 && bytes_equal(bytes_of_text(name), place);
}

size_t placement_places_find(const char *places, const char *region, const char *name) {
    for (size_t rank = 0; *places; rank++) {
        size_t len = strcspn(places, ",");
        struct bytes place = bytes_of(places, len);
        if (is_called(place, region) || is_called(place, name))
            return rank;
        places += len + (places[len] == ',');
    }
    return SIZE_MAX;
}

size_t placement_wish_write(const struct placement_wish *wish,
                            char ret_text[static PLACEMENT_WISH_BYTES_MAX]) {
    static const char *const modes[] = {
        [PLACEMENT_AUTO] = "auto", [PLACEMENT_PINNED] = PIN, [PLACEMENT_OFF] = "off"};
    int len = snprintf(ret_text, PLACEMENT_WISH_BYTES_MAX, "%s%s", modes[wish->mode],
                       wish->mode == PLACEMENT_PINNED ? wish->places : "");
    CHECK(len > 0 && (size_t)len < PLACEMENT_WISH_BYTES_MAX);
    return (size_t)len;
}

bool placement_wish_read(struct bytes text, struct placement_wish *ret_wish) {
    struct placement_wish wish = {0};
    const size_t pin_len = strlen(PIN);
    bool is_pin = text.len > pin_len && memcmp(text.data, PIN, pin_len) == 0;
    struct bytes places = is_pin ? bytes_of(text.data + pin_len, text.len - pin_len) : text;
    if (bytes_equal(text, bytes_of_text("auto"))) {
        wish.mode = PLACEMENT_AUTO;
    } else if (bytes_equal(text, bytes_of_text("off"))) {
        wish.mode = PLACEMENT_OFF;
    } else if (is_pin && placement_places_are_valid(places)) {
        wish.mode = PLACEMENT_PINNED;
        memcpy(wish.places, places.data, places.len);
    } else {
        return false;
    }
    *ret_wish = wish;
    return true;
}
