/* Reads etcd's configuration file, which is YAML or JSON, and names each key as its flag. */
#include "server/settings/etcd/internal.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

/* The most mappings to visit, because a YAML alias can make a mapping contain itself. */
#define MAPPINGS_MAX 256

/* Far above etcd's sample file with all its comments, which has 5 KiB. */
#define FILE_MB_MAX 1

struct reader {
    struct etcd__options *options;
    yaml_document_t document;
    unsigned mapping_count;
};

/* A key whose value is a mapping. Its keys become flags by a prefix. */
struct section {
    const char *key;
    const char *prefix;
    const char *allowed_prefix; /* replaces `prefix` for allowed-cn and allowed-hostname */
};

static const struct section top = {"", "", ""};
static const struct section sections[] = {
    {"client-transport-security", "", "client-cert-"},
    {"peer-transport-security", "peer-", "peer-cert-"},
    {"socket-options", "socket-", ""},
    {"discovery-config", "discovery-", ""},
    {"discovery-client", "discovery-", ""},
    {"discovery-secure", "discovery-", ""},
    {"discovery-auth", "discovery-", ""},
};

/* ---- Nodes --------------------------------------------------------------------------------- */

static size_t line_of(const yaml_node_t *node) {
    return node->start_mark.line + 1;
}

static void refuse(struct reader *r, size_t line, const char *subject, const char *problem) {
    etcd__refuse(r->options, "config-file", "=%s: line %zu: %s %s", r->options->path, line, subject,
                 problem);
}

static const yaml_node_t *node_at(struct reader *r, int index) {
    const yaml_node_t *node = yaml_document_get_node(&r->document, index);
    CHECK(node != NULL);
    return node;
}

/* Returns NULL if the node is a list or a mapping, or contains a zero byte. */
static const char *text_of(const yaml_node_t *node) {
    if (node->type != YAML_SCALAR_NODE)
        return NULL;
    const char *text = (const char *)node->data.scalar.value;
    return strlen(text) == node->data.scalar.length ? text : NULL;
}

static bool is_null(const yaml_node_t *node) {
    const char *text = text_of(node);
    return text && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           (text[0] == '\0' || strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0);
}

/* ---- Values -------------------------------------------------------------------------------- */

static void read_list(struct reader *r, const char *name, const yaml_node_t *list, size_t line) {
    char joined[SETTINGS_PEERS_BYTES_MAX];
    struct text_writer w = text_writer_of(joined, sizeof joined - 1);
    for (const int *at = list->data.sequence.items.start; at < list->data.sequence.items.top;
         at++) {
        const yaml_node_t *item = node_at(r, *at);
        const char *text = text_of(item);
        if (!text || strchr(text, ',')) {
            refuse(r, line_of(item), name, "must have one plain value in each item");
        } else if (!is_null(item)) {
            text_put(&w, w.len > 0 ? "," : "");
            text_put(&w, text);
        }
    }
    joined[w.len] = '\0';
    if (w.is_cut)
        refuse(r, line, name, "is too long");
    etcd__take(r->options, name, joined, line);
}

static void read_value(struct reader *r, const char *name, const yaml_node_t *value, size_t line) {
    struct etcd__options *o = r->options;
    const struct etcd__flag *flag = etcd__flag_find(name);
    const char *text = text_of(value);
    if (text && strcmp(name, "data-dir") == 0)
        snprintf(o->written_data_dir, sizeof o->written_data_dir, "%s", text);
    if (is_null(value) || flag == etcd__flag_find("config-file"))
        return;
    if (text)
        etcd__take(o, name, text, line);
    else if (flag->treatment == ETCD__IGNORED)
        etcd__take(o, name, "set", line);
    else if (value->type == YAML_SEQUENCE_NODE && flag->type == ETCD__LIST)
        read_list(r, name, value, line);
    else
        refuse(r, line, name, "must have a single value");
}

/* Messages name the key as the file has it, without the prefix of its section. */
static void read_unknown(struct reader *r, const char *key, const yaml_node_t *value, size_t line) {
    const char *text = text_of(value);
    bool is_empty_list = value->type == YAML_SEQUENCE_NODE &&
                         value->data.sequence.items.start == value->data.sequence.items.top;
    if (!is_null(value) && !is_empty_list)
        etcd__take_unknown(r->options, key, text ? text : "set", line);
}

/* ---- Mappings ------------------------------------------------------------------------------ */

static void read_mapping(struct reader *r, const struct section *section,
                         const yaml_node_t *mapping);

/* The value of "<<": a mapping, or a list of them in which the earlier ones win. */
static void read_merged(struct reader *r, const struct section *section, const yaml_node_t *value) {
    if (value->type != YAML_SEQUENCE_NODE) {
        read_mapping(r, section, value);
        return;
    }
    for (const int *at = value->data.sequence.items.top; at > value->data.sequence.items.start;
         at--)
        read_mapping(r, section, node_at(r, at[-1]));
}

/* Refuses settings below an unknown key, which would be lost unless an alias uses them. */
static void check_unread(struct reader *r, const char *name, const yaml_node_pair_t *pair) {
    size_t uses = 0;
    for (const yaml_node_t *node = r->document.nodes.start; node < r->document.nodes.top; node++) {
        if (node->type == YAML_MAPPING_NODE) {
            for (const yaml_node_pair_t *at = node->data.mapping.pairs.start;
                 at < node->data.mapping.pairs.top; at++)
                uses += at->value == pair->value;
        } else if (node->type == YAML_SEQUENCE_NODE) {
            for (const int *at = node->data.sequence.items.start;
                 at < node->data.sequence.items.top; at++)
                uses += *at == pair->value;
        }
    }
    if (uses == 1)
        refuse(r, line_of(node_at(r, pair->key)), name, "is not a section of etcd's configuration");
}

static void read_pair(struct reader *r, const struct section *section, const char *key,
                      const yaml_node_pair_t *pair) {
    char name[ETCD__NAME_BYTES_MAX];
    const yaml_node_t *value = node_at(r, pair->value);
    bool is_allow_list = strncasecmp(key, "allowed-", strlen("allowed-")) == 0;
    const char *prefix = is_allow_list ? section->allowed_prefix : section->prefix;
    snprintf(name, sizeof name, "%s%s", prefix, key);
    for (char *at = name; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (strcmp(name, sections[i].key) == 0) {
            read_mapping(r, &sections[i], value);
            return;
        }
    }
    size_t line = line_of(node_at(r, pair->key));
    if (etcd__flag_find(name))
        read_value(r, name, value, line);
    else if (value->type == YAML_MAPPING_NODE)
        check_unread(r, name + strlen(prefix), pair);
    else
        read_unknown(r, name + strlen(prefix), value, line);
}

static void warn_if_repeated(struct reader *r, const yaml_node_pair_t *first,
                             const yaml_node_pair_t *pair, const char *key) {
    for (; first < pair; first++) {
        const yaml_node_t *earlier = node_at(r, first->key);
        const char *text = text_of(earlier);
        if (text && strcasecmp(text, key) == 0) {
            etcd__warn(r->options, key, " is set in lines %zu and %zu: the last value applies",
                       line_of(earlier), line_of(node_at(r, pair->key)));
            return;
        }
    }
}

static void read_mapping(struct reader *r, const struct section *section,
                         const yaml_node_t *mapping) {
    const char *subject = section == &top ? "the file" : section->key;
    if (is_null(mapping))
        return;
    if (mapping->type != YAML_MAPPING_NODE || ++r->mapping_count > MAPPINGS_MAX) {
        refuse(r, line_of(mapping), subject, "must consist of `name: value` pairs");
        return;
    }
    const yaml_node_pair_t *first = mapping->data.mapping.pairs.start;
    const yaml_node_pair_t *end = mapping->data.mapping.pairs.top;
    for (const yaml_node_pair_t *pair = first; pair < end; pair++) {
        const char *key = text_of(node_at(r, pair->key));
        if (!key)
            refuse(r, line_of(node_at(r, pair->key)), "a key", "must be a plain name");
        else if (strcmp(key, "<<") == 0)
            read_merged(r, section, node_at(r, pair->value));
    }
    for (const yaml_node_pair_t *pair = first; pair < end; pair++) {
        const char *key = text_of(node_at(r, pair->key));
        if (!key || strcmp(key, "<<") == 0)
            continue;
        warn_if_repeated(r, first, pair, key);
        read_pair(r, section, key, pair);
    }
}

/* ---- The file ------------------------------------------------------------------------------ */

/* For an encoding error, libyaml knows the offset but not the line. */
static size_t line_of_problem(const yaml_parser_t *parser, struct bytes text) {
    size_t line = parser->problem_mark.line + 1;
    if (parser->error != YAML_READER_ERROR)
        return line;
    for (size_t i = 0; i < least(parser->problem_offset, text.len); i++)
        line += text.data[i] == '\n';
    return line;
}

/* False: the parser has failed. */
static bool read_documents(struct reader *r, yaml_parser_t *parser) {
    while (yaml_parser_load(parser, &r->document)) {
        const yaml_node_t *root = yaml_document_get_root_node(&r->document);
        bool is_at_end = root == NULL;
        if (root && !is_null(root) && r->mapping_count > 0)
            refuse(r, line_of(root), "a second document", "begins: remove the --- before it");
        else if (root)
            read_mapping(r, &top, root);
        yaml_document_delete(&r->document);
        if (is_at_end)
            return true;
    }
    return false;
}

static void parse(struct etcd__options *o, struct bytes text) {
    struct reader r = {.options = o};
    yaml_parser_t parser;
    CHECK(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, text.data, text.len);
    if (!read_documents(&r, &parser))
        refuse(&r, line_of_problem(&parser, text),
               "invalid YAML:", parser.problem ? parser.problem : "out of memory");
    else if (r.mapping_count == 0)
        etcd__warn(o, "config-file", " names an empty file: all settings have their defaults");
    yaml_parser_delete(&parser);
}

void etcd__read_file(struct etcd__options *o) {
    FILE *file = fopen(o->path, "re");
    if (!file) {
        etcd__refuse(o, "config-file", "=%s: cannot be read: %s", o->path, strerror(errno));
        return;
    }
    uint8_t *data = malloc(FILE_MB_MAX * MIB + 1);
    CHECK(data != NULL);
    size_t len = fread(data, 1, FILE_MB_MAX * MIB + 1, file);
    if (ferror(file))
        etcd__refuse(o, "config-file", "=%s: cannot be read: %s", o->path, strerror(errno));
    else if (len > FILE_MB_MAX * MIB)
        etcd__refuse(o, "config-file", "=%s: is larger than the limit of %d MiB", o->path,
                     FILE_MB_MAX);
    else
        parse(o, bytes_of(data, len));
    free(data);
    (void)fclose(file); /* it was only read */
}
