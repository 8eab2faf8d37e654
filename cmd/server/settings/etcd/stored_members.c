#include "server/settings/etcd/stored_members.h"

#include "base/text.h"
#include "base/url.h"
#include "etcd_data/database.h"
#include "os/mapped_file.h"
#include "recovery/etcd_check.h"
#include "server/settings/peer_list.h"

#include <limits.h>
#include <yaml.h>

/* ---- One member: a JSON object, which is also YAML ------------------------------------------- */

static const char *text_of(const yaml_node_t *node) {
    return node && node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

static const yaml_node_t *field_of(yaml_document_t *member, const char *name) {
    const yaml_node_t *root = yaml_document_get_root_node(member);
    if (!root || root->type != YAML_MAPPING_NODE)
        return NULL;
    for (const yaml_node_pair_t *pair = root->data.mapping.pairs.start;
         pair < root->data.mapping.pairs.top; pair++)
        if (strcmp(text_of(yaml_document_get_node(member, pair->key)), name) == 0)
            return yaml_document_get_node(member, pair->value);
    return NULL;
}

static bool join_peer_urls(yaml_document_t *member, char urls[static SETTINGS_LIST_BYTES_MAX]) {
    const yaml_node_t *list = field_of(member, "peerURLs");
    struct text_writer w = text_writer_of(urls, SETTINGS_LIST_BYTES_MAX - 1);
    if (!list || list->type != YAML_SEQUENCE_NODE)
        return false;
    for (const yaml_node_item_t *item = list->data.sequence.items.start;
         item < list->data.sequence.items.top; item++) {
        text_put(&w, w.len > 0 ? "," : "");
        text_put(&w, text_of(yaml_document_get_node(member, *item)));
    }
    urls[w.len] = '\0';
    return !w.is_cut;
}

/* Unstarted members are left out. */
static bool add_member(struct settings *settings, yaml_document_t *member) {
    const char *name = text_of(field_of(member, "name"));
    char urls[SETTINGS_LIST_BYTES_MAX] = "";
    const char *rest = urls;
    struct url first;
    if (name[0] == '\0')
        return true;
    if (settings->peer_count == MEMBERS_MAX || strlen(name) >= NAME_BYTES_MAX ||
        settings__peer_find(settings, name) || !join_peer_urls(member, urls) ||
        !url_take(&rest, &first))
        return false;
    struct settings_peer *peer = &settings->peers_list[settings->peer_count++];
    memcpy(peer->name, name, strlen(name) + 1);
    memcpy(peer->address, first.address, sizeof peer->address);
    if (strcmp(name, settings->node_id) == 0) {
        memcpy(settings->advertise_peer_urls, urls, sizeof urls);
        memcpy(settings->advertise_peer_address, first.address, sizeof first.address);
    }
    return true;
}

/* After success, the caller deletes `ret_member`. */
static bool parse(struct bytes json, yaml_document_t *ret_member) {
    yaml_parser_t parser;
    if (json.len == 0 || !yaml_parser_initialize(&parser))
        return false;
    yaml_parser_set_input_string(&parser, json.data, json.len);
    bool is_parsed = yaml_parser_load(&parser, ret_member);
    yaml_parser_delete(&parser);
    return is_parsed;
}

static enum status take_member(void *settings, uint64_t id, struct bytes json) {
    yaml_document_t member;
    (void)id;
    if (!parse(json, &member))
        return STATUS_CORRUPT;
    bool is_taken = add_member(settings, &member);
    yaml_document_delete(&member);
    return is_taken ? STATUS_OK : STATUS_CORRUPT;
}

bool etcd__read_stored_member(struct bytes json, char ret_name[static NAME_BYTES_MAX],
                              struct url *ret_url) {
    yaml_document_t member;
    char urls[SETTINGS_LIST_BYTES_MAX] = "";
    const char *rest = urls;
    if (!parse(json, &member))
        return false;
    const char *name = text_of(field_of(&member, "name"));
    bool is_read = name[0] != '\0' && join_peer_urls(&member, urls) && url_take(&rest, ret_url);
    if (is_read)
        snprintf(ret_name, NAME_BYTES_MAX, "%s", name);
    yaml_document_delete(&member);
    return is_read;
}

void etcd__print_stored_member(struct bytes json, FILE *out) {
    yaml_document_t member;
    char urls[SETTINGS_LIST_BYTES_MAX] = "";
    if (!parse(json, &member))
        return;
    const char *name = text_of(field_of(&member, "name"));
    (void)join_peer_urls(&member, urls); /* a truncated list is still informative */
    fprintf(out, "%s %s", name[0] != '\0' ? name : "(never started)", urls);
    yaml_document_delete(&member);
}

/* ---- The member list ------------------------------------------------------------------------- */

static bool names_a_part_of(const struct settings *given, const struct settings *stored) {
    for (size_t i = 0; i < given->peer_count; i++)
        if (!settings__peer_find(stored, given->peers_list[i].name))
            return false;
    return given->peer_count < stored->peer_count;
}

/* A member whose host was renamed is recognized by its peer URL, and takes its new name. */
static void rename_self(struct settings *stored) {
    for (size_t i = 0; i < stored->peer_count && !settings__peer_find(stored, stored->node_id); i++)
        if (strcmp(stored->peers_list[i].address, stored->advertise_peer_address) == 0)
            memcpy(stored->peers_list[i].name, stored->node_id, NAME_BYTES_MAX);
}

void etcd__take_members(struct settings *settings, const struct etcd_database *database,
                        bool is_converting) {
    size_t voters = node_conversion_count(&database->members, NODE_ETCD_VOTER);
    struct settings stored = *settings;
    stored.peer_count = 0;
    bool is_read = etcd_database_each_member(database, take_member, &stored) == STATUS_OK;
    if (!stored.has_cluster) /* before a rename, which the other members do not know */
        settings__label(&stored, stored.cluster);
    if (is_converting || settings->is_rejoining) /* a restore needs the names that etcdutl got */
        rename_self(&stored);
    bool is_usable = is_read && settings__peer_find(&stored, stored.node_id);
    bool has_moved = strcmp(stored.advertise_peer_address, settings->advertise_peer_address) != 0;
    if (is_usable && ((is_converting && !has_moved) || names_a_part_of(settings, &stored))) {
        *settings = stored;
        settings->bootstrap_expect = least(settings->peer_count, voters);
        settings->bootstrap_problem[0] = '\0';
    } else if (!is_usable && settings_is_alone(settings) && voters > 1) {
        settings->bootstrap_expect = voters;
        snprintf(settings->bootstrap_problem, sizeof settings->bootstrap_problem,
                 "the data of etcd has %zu voters: give this member's --name, and all of them in "
                 "--initial-cluster",
                 voters);
    }
}

void settings_take_stored_members(struct settings *settings, bool is_converting) {
    char path[PATH_MAX];
    struct mapped_file file = {0};
    struct etcd_database database;
    struct failure failure = {0};
    snprintf(path, sizeof path, "%s/member/snap/db", settings->data_dir);
    if (settings_has_gossip(settings) || mapped_file_open(path, &file) != STATUS_OK)
        return;
    bool is_valid = etcd_database_open(file.bytes, &database, &failure) == STATUS_OK;
    /* Without a readable WAL, the database's own list is all that is known. */
    (void)recovery_etcd_members(settings->data_dir,
                                *settings->etcd_wal_dir ? settings->etcd_wal_dir : NULL,
                                &database.members);
    if (is_valid && (is_converting || database.members.count > 1))
        etcd__take_members(settings, &database, is_converting);
    else if (!is_valid && settings_is_alone(settings))
        snprintf(settings->bootstrap_problem, sizeof settings->bootstrap_problem,
                 "the members in etcd's data cannot be read: give all of them in "
                 "--initial-cluster, or move member/ away to start empty");
    mapped_file_close(&file);
}
