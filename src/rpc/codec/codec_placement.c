/* Encodes and decodes the messages for leader placement. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

/* ---- SetPlacement ---------------------------------------------------------------------------- */

static const int32_t modes[] = {[PLACEMENT_AUTO] = phalanx_v1_PLACEMENT_MODE_AUTO,
                                [PLACEMENT_PINNED] = phalanx_v1_PLACEMENT_MODE_PINNED,
                                [PLACEMENT_OFF] = phalanx_v1_PLACEMENT_MODE_OFF};

/* Takes the next name from a comma-separated list. Returns false at the end. */
static bool next_place(const char **at, upb_StringView *ret_name) {
    size_t len = strcspn(*at, ",");
    *ret_name = upb_StringView_FromDataAndSize(*at, len);
    *at += len + ((*at)[len] == ',');
    return len > 0;
}

/* Joins the names with commas. Returns false if the list is too long or a name is invalid. */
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

static void map_wish(struct rpc__map *m, phalanx_v1_SetPlacementRequest *message,
                     struct placement_wish *wish) {
    RPC__MAP_ENUM(SetPlacementRequest, mode, wish->mode, modes);
    rpc__map_require(m, modes[wish->mode] == RPC__GET(SetPlacementRequest, mode),
                     "mode: must be AUTO, PINNED or OFF");
    upb_StringView name;
    for (const char *at = wish->places; !m->is_decoding && next_place(&at, &name);)
        CHECK(phalanx_v1_SetPlacementRequest_add_places(message, name, m->arena));
    size_t count = 0;
    const upb_StringView *places = phalanx_v1_SetPlacementRequest_places(message, &count);
    rpc__map_require(m, (wish->mode == PLACEMENT_PINNED) == (count > 0),
                     "places: needed if the leader is pinned, and only then");
    rpc__map_require(m, !m->is_decoding || join_places(places, count, wish->places),
                     "places: regions or node names, at most 255 bytes in total");
}

grpc_slice rpc__wish_encode(const struct placement_wish *wish) {
    struct rpc__map m;
    map_wish(&m, RPC__MAP_NEW(&m, SetPlacementRequest), (struct placement_wish *)wish);
    return rpc__map_encode(&m);
}

const char *rpc__wish_decode(struct bytes body, struct placement_wish *ret_wish) {
    struct rpc__map m;
    struct placement_wish wish = {0};
    map_wish(&m, RPC__MAP_PARSE(&m, SetPlacementRequest, body), &wish);
    if (m.problem == NULL)
        *ret_wish = wish;
    return rpc__map_finish(&m);
}

/* ---- GetPlacement ---------------------------------------------------------------------------- */

/* `place` is NULL when encoding a member that has no placement data. */
static void map_place(struct rpc__map *m, phalanx_v1_Place *message, struct node_member *member,
                      struct node_place *place) {
    RPC__MAP(Place, id, member->identity);
    RPC__MAP_TEXT(Place, name, member->name);
    RPC__MAP_TEXT(Place, region, member->digest.region);
    if (place == NULL)
        return;
    RPC__MAP(Place, id, place->identity);
    RPC__MAP(Place, requests_per_1000s, place->requests_per_1000s);
    RPC__MAP_KNOWN(Place, cost_us, place->cost_us);
}

static void map_placement(struct rpc__map *m, phalanx_v1_GetPlacementResponse *message,
                          struct node_report *report) {
    struct node_placement *placement = &report->placement;
    RPC__MAP_ENUM(GetPlacementResponse, mode, placement->wish.mode, modes);
    RPC__MAP(GetPlacementResponse, held, placement->held);
    RPC__MAP(GetPlacementResponse, better, placement->better);
    RPC__MAP(GetPlacementResponse, better_ms, placement->better_ms);
    RPC__MAP_KNOWN(GetPlacementResponse, moves_in_ms, placement->moves_in_ms);
    RPC__MAP_COUNT(GetPlacementResponse, members, report->member_count, MEMBERS_MAX + 1);
}

grpc_slice rpc__placement_encode(const struct node_report *report) {
    struct rpc__map m;
    phalanx_v1_GetPlacementResponse *message = RPC__MAP_NEW(&m, GetPlacementResponse);
    upb_StringView name;
    map_placement(&m, message, (struct node_report *)report);
    for (const char *at = report->placement.wish.places; next_place(&at, &name);)
        CHECK(phalanx_v1_GetPlacementResponse_add_places(message, name, m.arena));
    for (size_t i = 0; i < report->member_count; i++) {
        struct node_member *member = (struct node_member *)&report->members[i];
        phalanx_v1_Place *to =
            rpc__allocated(phalanx_v1_GetPlacementResponse_add_members(message, m.arena));
        map_place(&m, to, member,
                  (struct node_place *)node_place_find(&report->placement, member->identity));
        phalanx_v1_Place_set_is_leader(to, member->identity == report->members[0].digest.leader);
    }
    return rpc__map_encode(&m);
}

enum status rpc__placement_decode(struct bytes body, struct node_report *ret_report) {
    struct rpc__map m;
    phalanx_v1_GetPlacementResponse *message = RPC__MAP_PARSE(&m, GetPlacementResponse, body);
    struct node_placement *placement = &ret_report->placement;
    *ret_report = (struct node_report){0};
    map_placement(&m, message, ret_report);
    placement->place_count = ret_report->member_count;
    phalanx_v1_Place **members = phalanx_v1_GetPlacementResponse_mutable_members(message, NULL);
    for (size_t i = 0; i < ret_report->member_count; i++) {
        map_place(&m, members[i], &ret_report->members[i], &placement->places[i]);
        if (phalanx_v1_Place_is_leader(members[i]))
            ret_report->members[i].digest.role = NODE_LEADER;
    }
    size_t count = 0;
    const upb_StringView *places = phalanx_v1_GetPlacementResponse_places(message, &count);
    bool is_valid = modes[placement->wish.mode] == RPC__GET(GetPlacementResponse, mode) &&
                    join_places(places, count, placement->wish.places);
    return rpc__map_finish(&m) == NULL && is_valid ? STATUS_OK : STATUS_CORRUPT;
}
