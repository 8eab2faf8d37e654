/* The messages about the leader's place, as bytes and back. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

/* ---- What operators want --------------------------------------------------------------------- */

static int32_t mode_number(enum placement_mode mode) {
    switch (mode) {
    case PLACEMENT_AUTO: return phalanx_v1_PLACEMENT_MODE_AUTO;
    case PLACEMENT_PINNED: return phalanx_v1_PLACEMENT_MODE_PINNED;
    case PLACEMENT_OFF: return phalanx_v1_PLACEMENT_MODE_OFF;
    }
    return phalanx_v1_PLACEMENT_MODE_UNSPECIFIED;
}

static bool take_mode(int32_t number, enum placement_mode *ret_mode) {
    for (enum placement_mode mode = PLACEMENT_AUTO; mode <= PLACEMENT_OFF; mode++)
        if (mode_number(mode) == number) {
            *ret_mode = mode;
            return true;
        }
    return false;
}

/* Each name of the list in turn; false: there are no more. */
static bool next_place(const char **at, upb_StringView *ret_name) {
    size_t len = strcspn(*at, ",");
    *ret_name = upb_StringView_FromDataAndSize(*at, len);
    *at += len + ((*at)[len] == ',');
    return len > 0;
}

/* False: too long, or not a list of names. */
static bool join_places(const upb_StringView *names, size_t count,
                        char ret_places[static PLACES_BYTES_MAX]) {
    size_t len = 0;
    for (size_t i = 0; i < count; i++) {
        if (names[i].size == 0 || len + 1 + names[i].size >= PLACES_BYTES_MAX ||
            memchr(names[i].data, ',', names[i].size) != NULL)
            return false;
        if (i > 0)
            ret_places[len++] = ',';
        memcpy(ret_places + len, names[i].data, names[i].size);
        len += names[i].size;
    }
    ret_places[len] = '\0';
    return count == 0 || placement_places_are_valid(bytes_of(ret_places, len));
}

grpc_slice rpc__wish_encode(const struct placement_wish *wish) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_SetPlacementRequest *request = phalanx_v1_SetPlacementRequest_new(arena);
    const char *at = wish->places;
    upb_StringView name;
    size_t size = 0;
    CHECK(request != NULL);
    phalanx_v1_SetPlacementRequest_set_mode(request, mode_number(wish->mode));
    while (next_place(&at, &name))
        CHECK(phalanx_v1_SetPlacementRequest_add_places(request, name, arena));
    const char *data = phalanx_v1_SetPlacementRequest_serialize(request, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

static const char *take_wish(const phalanx_v1_SetPlacementRequest *request,
                             struct placement_wish *ret_wish) {
    size_t count = 0;
    if (request == NULL)
        return "the body is not a SetPlacementRequest";
    const upb_StringView *places = phalanx_v1_SetPlacementRequest_places(request, &count);
    if (!take_mode(phalanx_v1_SetPlacementRequest_mode(request), &ret_wish->mode))
        return "mode: must be AUTO, PINNED or OFF";
    if ((ret_wish->mode == PLACEMENT_PINNED) != (count > 0))
        return "places: needed if the leader is pinned, and only then";
    if (!join_places(places, count, ret_wish->places))
        return "places: regions or node names, at most 255 bytes in total";
    return NULL;
}

const char *rpc__wish_decode(struct bytes body, struct placement_wish *ret_wish) {
    upb_Arena *arena = upb_Arena_New();
    struct placement_wish wish = {0};
    const char *problem = take_wish(RPC__PARSE(phalanx_v1_SetPlacementRequest, body, arena), &wish);
    upb_Arena_Free(arena);
    if (problem == NULL)
        *ret_wish = wish;
    return problem;
}

/* ---- Where it is and should be, out ---------------------------------------------------------- */

static void fill_place(phalanx_v1_Place *to, const struct node_report *report,
                       const struct node_member *member) {
    const struct node_place *place = node_place_find(&report->placement, member->identity);
    phalanx_v1_Place_set_id(to, member->identity);
    phalanx_v1_Place_set_name(to, upb_StringView_FromString(member->name));
    phalanx_v1_Place_set_region(to, upb_StringView_FromString(member->digest.region));
    phalanx_v1_Place_set_is_leader(to, member->identity == report->members[0].digest.leader);
    if (place)
        phalanx_v1_Place_set_requests_per_1000s(to, place->requests_per_1000s);
    if (place && place->cost_us != NODE_UNKNOWN)
        phalanx_v1_Place_set_cost_us(to, place->cost_us);
}

static void fill_placement(phalanx_v1_GetPlacementResponse *to, const struct node_report *report,
                           upb_Arena *arena) {
    const struct node_placement *from = &report->placement;
    const char *at = from->wish.places;
    upb_StringView name;
    phalanx_v1_GetPlacementResponse_set_mode(to, mode_number(from->wish.mode));
    while (next_place(&at, &name))
        CHECK(phalanx_v1_GetPlacementResponse_add_places(to, name, arena));
    phalanx_v1_GetPlacementResponse_set_held(to, from->held);
    phalanx_v1_GetPlacementResponse_set_better(to, from->better);
    phalanx_v1_GetPlacementResponse_set_better_ms(to, from->better_ms);
    if (from->moves_in_ms != NODE_UNKNOWN)
        phalanx_v1_GetPlacementResponse_set_moves_in_ms(to, from->moves_in_ms);
}

grpc_slice rpc__placement_encode(const struct node_report *report) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetPlacementResponse *response = phalanx_v1_GetPlacementResponse_new(arena);
    size_t size = 0;
    CHECK(response != NULL && report->member_count <= MEMBERS_MAX + 1);
    fill_placement(response, report, arena);
    for (size_t i = 0; i < report->member_count; i++) {
        phalanx_v1_Place *place = phalanx_v1_GetPlacementResponse_add_members(response, arena);
        CHECK(place != NULL);
        fill_place(place, report, &report->members[i]);
    }
    const char *data = phalanx_v1_GetPlacementResponse_serialize(response, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

/* ---- In -------------------------------------------------------------------------------------- */

static bool take_place(const phalanx_v1_Place *from, struct node_member *to,
                       struct node_place *ret_place) {
    *to = (struct node_member){.identity = phalanx_v1_Place_id(from)};
    to->digest.role = phalanx_v1_Place_is_leader(from) ? NODE_LEADER : NODE_FOLLOWER;
    *ret_place = (struct node_place){
        .identity = to->identity,
        .requests_per_1000s = phalanx_v1_Place_requests_per_1000s(from),
        .cost_us =
            phalanx_v1_Place_has_cost_us(from) ? phalanx_v1_Place_cost_us(from) : NODE_UNKNOWN,
    };
    return rpc__take_text(phalanx_v1_Place_name(from), to->name, sizeof to->name) &&
           rpc__take_text(phalanx_v1_Place_region(from), to->digest.region,
                          sizeof to->digest.region);
}

static bool take_placement(const phalanx_v1_GetPlacementResponse *from, struct node_report *to) {
    size_t count = 0, place_count = 0;
    struct node_placement *placement = &to->placement;
    const phalanx_v1_Place *const *members = phalanx_v1_GetPlacementResponse_members(from, &count);
    const upb_StringView *places = phalanx_v1_GetPlacementResponse_places(from, &place_count);
    *placement = (struct node_placement){
        .held = phalanx_v1_GetPlacementResponse_held(from),
        .better = phalanx_v1_GetPlacementResponse_better(from),
        .better_ms = phalanx_v1_GetPlacementResponse_better_ms(from),
        .moves_in_ms = phalanx_v1_GetPlacementResponse_has_moves_in_ms(from)
                           ? phalanx_v1_GetPlacementResponse_moves_in_ms(from)
                           : NODE_UNKNOWN,
    };
    bool is_ok = count <= MEMBERS_MAX + 1 &&
                 take_mode(phalanx_v1_GetPlacementResponse_mode(from), &placement->wish.mode) &&
                 join_places(places, place_count, placement->wish.places);
    for (size_t i = 0; is_ok && i < count; i++)
        is_ok = take_place(members[i], &to->members[i], &placement->places[i]);
    to->member_count = placement->place_count = is_ok ? count : 0;
    return is_ok;
}

enum status rpc__placement_decode(struct bytes body, struct node_report *ret_report) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetPlacementResponse *response =
        RPC__PARSE(phalanx_v1_GetPlacementResponse, body, arena);
    bool is_taken = response != NULL && take_placement(response, ret_report);
    upb_Arena_Free(arena);
    return is_taken ? STATUS_OK : STATUS_CORRUPT;
}
