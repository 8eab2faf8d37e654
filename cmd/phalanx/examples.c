#include "phalanx/examples.h"

#include <string.h>

static const struct {
    const char *command;
    const char *rest;
} examples[] = {
    {"put", "config/color blue"},
    {"get", "config/color"},
    {"ls", "config/ -l"},
    {"edit", "config/app.json"},
    {"delete", "config/ -prefix -dry-run"},
    {"scan", "-prefix config/ -keys-only"},
    {"watch", "config/ -prefix"},
    {"history", "config/color -origin"},
    {"undo", "config/"},
    {"txn", "'version(owner) = 0' then 'put owner ann' else 'get owner'"},
    {"lock", "nightly-backup -- ./backup.sh"},
    {"push", "./config config/ -delete -wait 2m -hosts web-1,web-2"},
    {"mirror", "shop/ /etc/shop -report -exec 'systemctl restart shop && curl -fsS localhost'"},
    {"mirrors", "shop/ -hosts web-1,web-2"},
    {"register", "services/web/1 10.0.0.1:80 -check 'curl -fs 10.0.0.1' -- ./web"},
    {"locks", "nightly-"},
    {"du", "config/"},
    {"elect", "scheduler host-1 -- ./scheduler"},
    {"lease grant", "30s"},
    {"lease revoke", "694d7aa3b8f1c204"},
    {"lease keep-alive", "694d7aa3b8f1c204"},
    {"lease show", "694d7aa3b8f1c204"},
    {"compact", "1000"},
    {"defrag", "node-2"},
    {"export", "-o json > keys.json"},
    {"import", "keys.json"},
    {"health", "-strict"},
    {"ok-to-stop", "node-2 -wait 5m"},
    {"doctor", "-bundle report.tar.gz"},
    {"status", "-all"},
    {"member add", "node-4"},
    {"member promote", "node-4"},
    {"member remove", "node-1"},
    {"member replace", "node-1 node-4"},
    {"transfer-leader", "node-2"},
    {"leader pin", "lhr,fra"},
    {"reads set", "config/ everywhere"},
    {"reads remove", "config/"},
    {"snapshot save", "backup.snap"},
    {"snapshot inspect", "backup.snap"},
    {"snapshot restore", "backup.snap -data-dir /data -node-id node-1"},
    {"recover", "/data -data-dir /data"},
    {"backup list", "s3://bucket/prefix"},
    {"backup verify", "s3://bucket/prefix"},
    {"backup restore", "s3://bucket/prefix -time '10m ago' -data-dir /data"},
    {"backup export", "s3://bucket/prefix -prefix config/ -o json"},
    {"backup failover", "s3://bucket/prefix -cluster 72a59b3eddce3c44"},
    {"backup unseal", "s3://bucket/prefix 00000001c08c1ddc"},
    {"backup history", "s3://bucket/prefix config/color"},
    {"cert", "ann -ttl 90d"},
    {"cert revoke", "ann.pem"},
    {"login", "ann"},
    {"user add", "ann"},
    {"user password", "ann"},
    {"user delete", "ann"},
    {"user grant", "ann reader"},
    {"user revoke", "ann reader"},
    {"user show", "ann"},
    {"role add", "reader"},
    {"role delete", "reader"},
    {"role grant", "reader read config/ -prefix"},
    {"role revoke", "reader config/ -prefix"},
    {"role show", "reader"},
    {"context save", "prod -addr db.example.com:9000 -tls-ca ca.pem"},
    {"context use", "prod"},
    {"context delete", "prod"},
    {"completion", "bash"},
    {"help", "put"},
};

const char *cli_example_of(const char *command) {
    for (size_t i = 0; i < sizeof examples / sizeof examples[0]; i++)
        if (strcmp(examples[i].command, command) == 0)
            return examples[i].rest;
    return "";
}
