#include "node/client_sums.h"

#include <string.h>

int node_client_compare(const struct node_client *a, const struct node_client *b) {
    int order = strcmp(a->address, b->address);
    return order != 0 ? order : strcmp(a->user, b->user);
}

const struct node_client *node_load_find_client(const struct node_load *load,
                                                const struct node_client *client) {
    for (size_t i = 0; i < load->client_count; i++)
        if (node_client_compare(&load->clients[i], client) == 0)
            return &load->clients[i];
    return NULL;
}

size_t node_client_add(struct node_client *sums, size_t count, const struct node_client *client) {
    struct node_client *sum = sums;
    while (sum < sums + count && node_client_compare(sum, client) != 0)
        sum++;
    if (sum == sums + count) {
        *sum = *client;
        return count + 1;
    }
    sum->per_1000s += client->per_1000s;
    sum->bytes_per_s += client->bytes_per_s;
    sum->current_per_1000s += client->current_per_1000s;
    sum->current_bytes_per_s += client->current_bytes_per_s;
    sum->streams += client->streams;
    return count;
}

void node_load_merge_users(struct node_load *load) {
    size_t count = 0;
    for (size_t i = 0; i < load->client_count; i++) {
        struct node_client client = load->clients[i];
        client.user[0] = '\0';
        count = node_client_add(load->clients, count, &client);
    }
    load->client_count = count;
}
