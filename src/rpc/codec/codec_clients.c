/* GetClientsResponse, as bytes. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static void map_row(struct rpc__map *m, phalanx_v1_ClientLoad *message,
                    struct node_client_row *row) {
    struct bytes user = bytes_of(row->user, row->user_len);
    RPC__MAP_TEXT(ClientLoad, address, row->address);
    RPC__MAP_BYTES(ClientLoad, user, user);
    RPC__MAP(ClientLoad, calls, row->measures[NODE_CALLS]);
    RPC__MAP(ClientLoad, messages, row->measures[NODE_MESSAGES]);
    RPC__MAP(ClientLoad, bytes, row->measures[NODE_BYTES]);
    RPC__MAP(ClientLoad, wait_us, row->measures[NODE_WAIT_US]);
    RPC__MAP(ClientLoad, streams, row->measures[NODE_STREAMS]);
    RPC__MAP(ClientLoad, watches, row->measures[NODE_WATCHES]);
    if (m->is_decoding && user.len > 0) {
        row->user_len = least(user.len, sizeof row->user);
        memcpy(row->user, user.data, row->user_len);
    }
}

static void map_certificate(struct rpc__map *m, phalanx_v1_ClientCertificate *message,
                            struct node_client_certificate *client) {
    RPC__MAP_TEXT(ClientCertificate, user, client->certificate.user);
    RPC__MAP_TEXT(ClientCertificate, issuer, client->certificate.issuer);
    RPC__MAP_TEXT(ClientCertificate, serial, client->certificate.serial);
    RPC__MAP(ClientCertificate, expires_at_s, client->certificate.expires_at_s);
    RPC__MAP_TEXT(ClientCertificate, address, client->address);
    RPC__MAP(ClientCertificate, connections, client->connections);
}

static void map_clients(struct rpc__map *m, phalanx_v1_GetClientsResponse *message,
                        struct node_clients *clients) {
    RPC__MAP(GetClientsResponse, member, clients->member);
    RPC__MAP_COUNT(GetClientsResponse, clients, clients->count, NODE_CLIENT_ROWS_MAX);
    for (size_t i = 0; i < clients->count; i++)
        map_row(m, RPC__MAP_ITEM(GetClientsResponse, clients, i), &clients->rows[i]);
    RPC__MAP_COUNT(GetClientsResponse, certificates, clients->certificate_count,
                   NODE_CLIENT_ROWS_MAX);
    for (size_t i = 0; i < clients->certificate_count; i++)
        map_certificate(m, RPC__MAP_ITEM(GetClientsResponse, certificates, i),
                        &clients->certificates[i]);
}

grpc_slice rpc__clients_encode(const struct node_clients *clients) {
    struct rpc__map m;
    map_clients(&m, RPC__MAP_NEW(&m, GetClientsResponse), (struct node_clients *)clients);
    return rpc__map_encode(&m);
}

bool rpc__clients_decode(struct bytes body, struct node_clients *ret_clients) {
    struct rpc__map m;
    memset(ret_clients, 0, sizeof *ret_clients);
    map_clients(&m, RPC__MAP_PARSE(&m, GetClientsResponse, body), ret_clients);
    return rpc__map_finish(&m) == NULL;
}
