/* A file of its own, because json-c's names clash with those of base/json.h. */
#include "phalanx/undo/backup_url.h"

#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>

void cli_backup_url_ask(void *url, struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_outcome *ret_outcome) {
    struct bytes response;
    rpc_client_page(client, bytes_of_text("GET /debug/status HTTP/1.1\r\n\r\n"), timeout_ms,
                    &response, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    char *text = strndup((const char *)response.data, response.len);
    const char *body = text != NULL ? strstr(text, "\r\n\r\n") : NULL;
    json_object *page = body != NULL ? json_tokener_parse(body) : NULL;
    const char *told = json_object_get_string(
        json_object_object_get(json_object_object_get(page, "backup"), "url"));
    (void)snprintf(url, BACKUP_URL_BYTES_MAX, "%s", told != NULL ? told : "");
    json_object_put(page);
    free(text);
}
