#include "phalanx/commands.h"

#include "phalanx/aliases.h"
#include "phalanx/client/login.h"
#include "phalanx/context.h"
#include "phalanx/import/export.h"
#include "phalanx/output/output.h"
#include "phalanx/suggest.h"

#include <stdlib.h>
#include <string.h>

#define BIT(flag) CLI_FLAG_BIT(CLI_FLAG_##flag)

#define ASKING CLI_CONNECTION_FLAGS
#define WRITING (ASKING | BIT(PREV_REVISION) | BIT(REQUEST_ID) | BIT(HEX) | BIT(BASE64))
/* Nodes and how to name them; shared by the commands that change the cluster. */
#define NODE_NAMES \
    "A node is named by its NODE_ID, or as id:HEX by the identity that `phalanx members` shows.\n" \
    "Any server takes it. Exits with 3 when there is no such node, with 6 when the cluster\n" \
    "refuses and says why, with 4 when nothing was begun, as while another change is under\n" \
    "way, and with 5 when it may have been done."

#define READING (ASKING | BIT(CONSISTENCY) | BIT(HEX) | BIT(BASE64))

#define POINT \
    (BIT(OUTPUT) | BIT(REVISION) | BIT(TIME) | BIT(BEFORE) | BIT(CLUSTER) | BIT(ALLOW_PLAINTEXT))
#define BACKUP_URL \
    "URL is the servers' BACKUP_URL. BACKUP_KEY or BACKUP_KEY_FILE, and the AWS_* variables,\n" \
    "are read as a server reads them."

/* Of commands that read snapshots and data directories, and of those that build one. */
#define OFFLINE (BIT(ACCEPT_LOSS) | BIT(WAL_DIR))
#define BUILDING \
    (OFFLINE | BIT(OUTPUT) | BIT(DATA_DIR) | BIT(NODE_ID) | BIT(BUMP_REVISION) | \
     BIT(MARK_COMPACTED))

const struct cli_command cli_commands[] = {
    {"put", "KEY VALUE", NULL, "set a key",
     "VALUE - takes the value from stdin, any bytes. Prints the new revision.\n"
     "Each put carries a request id, so that a retry takes effect once. With -request-id none\n"
     "it is repeated only while it has certainly not been applied.\n"
     "With -ttl the key is deleted after that time; `phalanx lease keep-alive` prolongs it.\n"
     "Puts with -ttl or -lease carry no request id.",
     2, 2, WRITING | BIT(TTL) | BIT(LEASE), cli_run_put},
    {"get", "KEY", NULL, "print a key's value",
     "Prints the value's bytes as they are, and a newline after them on a terminal.\n"
     "Exits with 3 when there is no such key.",
     1, 1, READING | BIT(REV) | BIT(TIME) | BIT(BEFORE), cli_run_get},
    {"delete", "KEY", NULL, "remove a key",
     "Prints the revision, and with -prefix how many keys it removed: all under one revision.\n"
     "During an upgrade from 2.1, or on a full disk, more than 131,072 are removed in parts;\n"
     "the user then has to be permitted to read them.\n"
     "Exits with 3 when there was no such key.",
     1, 1, WRITING | BIT(IS_PREFIX) | BIT(DRY_RUN), cli_run_delete},
    {"scan", "[START [END]]", NULL, "print keys and values in order",
     "From START, included, to END, excluded. One line each: the key, a tab, the value;\n"
     "what is not printable appears as \\xHH, a backslash as \\\\. The whole is read in\n"
     "pages: each is consistent, keys written meanwhile may or may not appear.",
     0, 2, READING | BIT(LIMIT) | BIT(PREFIX) | BIT(KEYS_ONLY) | BIT(REV) | BIT(TIME) | BIT(BEFORE),
     cli_run_scan},
    {"watch", "KEY", NULL, "print each change of a key as it happens",
     "One line each: the revision, put or delete, the key, and what was put, with tabs between;\n"
     "what is not printable as `scan` shows it. Goes on after a failure where it was, until\n"
     "Ctrl-C. Exits with 1 when the revision that it needs was compacted.\n"
     "CMD runs once for each change, one after the other. It gets the value on its stdin, and\n"
     "PHALANX_WATCH_REVISION, PHALANX_WATCH_EVENT (put or delete), PHALANX_WATCH_KEY and,\n"
     "with -origin, PHALANX_WATCH_ORIGIN.",
     1, 1, ASKING | BIT(HEX) | BIT(BASE64) | BIT(IS_PREFIX) | BIT(FROM) | BIT(EXEC) | BIT(ORIGIN),
     cli_run_watch},
    {"history", "KEY", NULL, "print what a key was, until now",
     "Each change since the last compaction, in order, as `phalanx watch` prints them; first what\n"
     "the key was then. Exits with 3 when nothing is known of it.",
     1, 1, ASKING | BIT(HEX) | BIT(BASE64) | BIT(ORIGIN), cli_run_history},
    {"du", "[PREFIX]", NULL, "show what fills the store, by folder and key",
     "Sums the keys that begin with PREFIX by folder, which ends at the next slash. LIVE counts\n"
     "the current keys and values, HISTORY the old versions and deleted keys that compaction\n"
     "discards. Lists the 50 largest folders and the 10 largest keys, or -limit of each, up to\n"
     "1000. It needs read permission for PREFIX. Without -timeout the scan may take 5 minutes.",
     0, 1, READING | BIT(LIMIT), cli_run_du},
    {"txn", "[LINE...]", NULL, "compare, then change several keys at once",
     "Compares, operations if all of them hold, operations if not: one a line, with an empty line\n"
     "after each of the three parts, from stdin as etcdctl takes it, or as arguments. `then` and\n"
     "`else` may stand in place of the empty lines:\n"
     "  phalanx txn 'mod(a) = 7' then 'put a new' 'delete b' else 'get a'\n"
     "Compares: value, version, create, mod or lease of (KEY), then = != < or >, and a value.\n"
     "Operations: put KEY VALUE [-lease=ID], get KEY [END], delete KEY [END], with -prefix or\n"
     "-from-key in place of END. Quote words with spaces: 'literally', or \"with \\n escapes\".\n"
     "Exits with 6 when a compare did not hold; what stands after `else` was then carried out.",
     0, SIZE_MAX, ASKING | BIT(HEX) | BIT(BASE64), cli_run_txn},
    {"lock", "NAME [-- CMD...]", NULL, "run a command while holding a lock",
     "Waits for the lock, runs CMD, and ends with its exit status; without CMD it prints the key\n"
     "and its revision and holds the lock until Ctrl-C. etcd's clients queue for the same locks.\n"
     "CMD gets PHALANX_LOCK_KEY and PHALANX_LOCK_REVISION. That revision grows with each holder:\n"
     "what CMD writes to should refuse lower ones, as a paused holder may outlive its lock. When\n"
     "the lock is lost, CMD gets SIGTERM. SIGINT and SIGTERM are passed on to it.\n"
     "-ttl (10s): how soon others get the lock after the holder's machine died.",
     1, SIZE_MAX, ASKING | BIT(TTL) | BIT(WAIT), cli_run_lock},
    {"locks", "[PREFIX]", NULL, "list locks and elections with their holders and queues",
     "Shows who holds each lock whose name begins with PREFIX, since when, the TTL of its lease,\n"
     "and who waits. This includes the locks and elections of etcd's clients. It needs read\n"
     "permission for PREFIX, and lists at most 1000 locks.",
     0, 1, READING | BIT(LIMIT), cli_run_locks},
    {"elect", "NAME [VALUE [-- CMD...]]", NULL, "take part in an election, or watch it",
     "As `phalanx lock`, but the leader's key has VALUE, for others to find it. Without VALUE it\n"
     "prints the leader's value, and the next one's whenever it changes.",
     1, SIZE_MAX, ASKING | BIT(TTL) | BIT(WAIT), cli_run_elect},
    {"lease grant", "TIME", NULL, "make a lease",
     "Keys that are put with -lease are deleted with it: after TIME, unless it is kept alive.", 1,
     1, ASKING, cli_run_lease_grant},
    {"lease revoke", "ID", NULL, "end a lease and delete its keys", NULL, 1, 1, ASKING,
     cli_run_lease_revoke},
    {"lease keep-alive", "ID", NULL, "renew a lease until Ctrl-C",
     "Exits with 3 when there is no such lease any more.", 1, 1, ASKING, cli_run_lease_keep_alive},
    {"lease list", "", NULL, "print all leases", NULL, 0, 0, ASKING, cli_run_lease_list},
    {"lease show", "ID", NULL, "print the time that a lease has left, and its keys", NULL, 1, 1,
     ASKING | BIT(HEX) | BIT(BASE64), cli_run_lease_show},
    {"compact", "REVISION", NULL, "discard the history before a revision",
     "Reads and watches of older revisions then fail. The servers do it by themselves, too.", 1, 1,
     ASKING, cli_run_compact},
    {"export", "", NULL, "print all keys as they are at one moment",
     "One line each, as `phalanx scan` prints them and `phalanx import` reads them. What a key "
     "has\n"
     "besides its value, such as a lease, is left out. -o json prints one object with all items.",
     0, 0, ASKING | BIT(HEX) | BIT(BASE64) | BIT(PREFIX) | BIT(REV) | BIT(TIME) | BIT(BEFORE),
     cli_run_export},
    {"import", "[FILE]", NULL, "put the keys of an etcd, or those that stdin lists",
     "FILE is a snapshot or a stopped member's data directory, of etcd or Phalanx. With -source\n"
     "the keys come from a living etcd, and with -follow each of its changes, too, until Ctrl-C:\n"
     "that is the moment to switch. Keys are put as they are at the newest revision, with their\n"
     "leases. If the cluster has other keys, that needs -merge or -replace. What was cut short "
     "can\n"
     "be run again. As both speak etcd's API, it works in either direction.\n"
     "FILE or stdin may also be the output of `phalanx export`: lines of key, tab and value, or\n"
     "JSON. After a failure, the keys before the line that it names are stored.\n"
     "A put may be repeated, so that nobody else should write the same keys meanwhile.",
     0, 1,
     ASKING | BIT(HEX) | BIT(BASE64) | BIT(SOURCE) | BIT(SOURCE_USER) | BIT(FOLLOW) | BIT(MERGE) |
         BIT(REPLACE) | OFFLINE,
     cli_run_import},
    {"health", "", NULL, "check that each server can serve requests",
     "Makes a linearizable read at every address given. Exits with 0 when all are healthy, with 4\n"
     "when one is unreachable or has no quorum, and with 1 for a full disk or an alarm.",
     0, 0, ASKING | BIT(STRICT), cli_run_health},
    {"doctor", "", NULL, "compare all members, and say what is wrong and what to do",
     "Checks versions, settings, clocks, certificates, the backup and the alerts. Needs no "
     "quorum.\n"
     "Exits with 1 if it finds a problem, and with 4 if no server responds.",
     0, 0, ASKING | BIT(BUNDLE), cli_run_doctor},
    {"status", "", NULL, "print what each server says of itself",
     "Asks every address given. JSON is one object for each, on a line of its own. With -all one\n"
     "server tells what is wrong in its cluster, the worst first, and what every node last said "
     "of\n"
     "itself; `!` stands behind what is out of its range.",
     0, 0, ASKING | BIT(ALL), cli_run_status},
    {"top", "", NULL, "show every node, once a second",
     "What `phalanx status -all` prints, until q or Ctrl-C; once when the output is no terminal.\n"
     "Latencies are milliseconds of the last ten seconds, RTT is from the asked server and back.",
     0, 0, ASKING, cli_run_top},
    {"clients", "", NULL, "show the load of each user and address, for the whole cluster",
     "Calls, stream messages, bytes and waiting time of the last five minutes, and the watches\n"
     "that are open now; the heaviest client first. It asks every member, at an address in -addr\n"
     "or else at its own, and warns of those that it has to leave out. Needs the role root.",
     0, 0, ASKING, cli_run_clients},
    {"dashboard", "[HOST:PORT]", NULL, "show the dashboard in a browser, with these credentials",
     "Serves the dashboard of the server on a loopback port (default 127.0.0.1:0) until Ctrl-C, "
     "and\n"
     "prints its URL, which contains a secret token. Pages travel over the client port, so it "
     "works\n"
     "with TLS, with authentication and with DEBUG_ADDR=off.",
     0, 1, ASKING, cli_run_dashboard},
    {"members", "", NULL, "list the cluster's members",
     "As the leader sees them: how far the log of each is known to equal the leader's, how many\n"
     "entries it lacks, and for how long nothing was heard of it. While there is no leader, any\n"
     "server tells what it knows.",
     0, 0, ASKING, cli_run_members},
    {"member add", "NODE", NULL, "take a node in as a learner",
     "A learner receives everything and does not vote. The node runs, and has met the "
     "cluster.\n" NODE_NAMES,
     1, 1, ASKING, cli_run_member_add},
    {"member promote", "NODE", NULL, "make a learner a voter",
     "Once it has caught up. A silent member of the same name leaves with the same "
     "change.\n" NODE_NAMES,
     1, 1, ASKING, cli_run_member_promote},
    {"member remove", "NODE", NULL, "remove a member",
     "The node then stops by itself.\n" NODE_NAMES, 1, 1, ASKING, cli_run_member_remove},
    {"member replace", "OLD NEW", NULL, "let a learner vote in a member's place",
     "Both in one change.\n" NODE_NAMES, 2, 2, ASKING, cli_run_member_replace},
    {"transfer-leader", "[NODE]", NULL, "transfer leadership",
     "To NODE, or to the best voter. Where clients wait for the leader, it stays there for an "
     "hour.\n"
     "`phalanx leader pin` moves it for good.\n" NODE_NAMES,
     0, 1, ASKING, cli_run_transfer_leader},
    {"leader pin", "PLACE[,PLACE...]", NULL, "keep the leader in a place",
     "A region, or the name of a node. Of several, the first one whose voter is well leads.", 1, 1,
     ASKING, cli_run_leader_pin},
    {"leader auto", "", NULL, "let the leader go where clients wait the least",
     "This is the default. It moves once another place has saved clients 15 % of their waiting "
     "for\n"
     "LEADER_MOVE_S, and never where all round trips are short.",
     0, 0, ASKING, cli_run_leader_auto},
    {"leader off", "", NULL, "let the leader stay where it is", NULL, 0, 0, ASKING,
     cli_run_leader_off},
    /* After its group, whose commands begin with the same word. */
    {"leader", "", NULL, "show where the leader is, and what other places would cost",
     "A star marks the leader. A place costs the mean time of all clients' requests for the "
     "leader,\n"
     "if it were there. Every node works this out once a second.",
     0, 0, ASKING, cli_run_leader},
    {"reads set", "[PREFIX] MODE", NULL, "say which members answer linearizable reads",
     "Of the keys that begin with PREFIX, or of all keys without a rule of their own. MODE:\n"
     "  near        the leader, and members that a write waits for in any case: the default\n"
     "  leader      the leader alone\n"
     "  everywhere  all members; a write then waits for the farthest\n"
     "  lhr,fra     the members in these regions, or with these names",
     1, 2, ASKING | BIT(HEX) | BIT(BASE64), cli_run_reads_set},
    {"reads remove", "PREFIX", NULL, "remove the rule for these keys",
     "Exits with 6 when there is none.", 1, 1, ASKING | BIT(HEX) | BIT(BASE64),
     cli_run_reads_remove},
    /* After its group, as above. */
    {"reads", "", NULL,
     "show where linearizable reads are answered without a question to the leader",
     "And how long a write waits for these members and for a majority.", 0, 0,
     ASKING | BIT(HEX) | BIT(BASE64), cli_run_reads},
    {"snapshot save", "FILE", NULL, "write the whole state of a server to a file",
     "The file appears only once it is complete, checked and synced. It replaces an older\n"
     "snapshot, and nothing else.\n"
     "FILE - is standard output. It reads from a server that is confirmed current. If there is\n"
     "none, it saves the newest state with a warning; -consistency linearizable exits with 4.\n"
     "-timeout is how long to wait for the confirmation, and for each next piece.",
     1, 1, ASKING | BIT(CONSISTENCY), cli_run_snapshot_save},
    {"snapshot inspect", "FILE | DIR...", NULL, "check a snapshot and print what it holds",
     "It takes the same sources as `snapshot restore`. All but a snapshot of Phalanx need space "
     "for\n"
     "a temporary copy in TMPDIR.",
     1, SIZE_MAX, BIT(OUTPUT) | OFFLINE, cli_run_snapshot_inspect},
    {"snapshot restore", "FILE | DIR...", NULL, "make a data directory of a snapshot",
     "The source is a snapshot, or the data directories of a majority of stopped members, of\n"
     "Phalanx since 1.0 or of etcd 3.4 to 3.7. History, leases and users are kept. If the old "
     "cluster\n"
     "went on after the snapshot, add -bump-revision 1000000000 -mark-compacted.\n"
     "Restore the same source on every member, or on one that the others then join.",
     1, SIZE_MAX, BUILDING, cli_run_snapshot_restore},
    {"recover", "DIR...", NULL, "make a new cluster from the survivors of a lost majority",
     "Reads the data directories of stopped members and applies the newest log to its end. Writes\n"
     "that only the lost members had are gone, so the revision is bumped and watchers list again.\n"
     "With BACKUP_URL set, the writes in the continuous backup are kept too.\n"
     "-data-dir is a new directory, or one of the DIRs, whose data is then set aside.",
     1, SIZE_MAX, BUILDING | BIT(NO_BUMP) | BIT(ALLOW_PLAINTEXT), cli_run_recover},
    {"backup now", "", NULL, "upload a new base of the backup, and wait for it",
     "It also confirms that a moved data directory, or an empty folder, may be used.", 0, 0, ASKING,
     cli_run_backup_now},
    {"backup list", "URL", NULL, "show the revisions and times that a backup can restore",
     BACKUP_URL, 1, 1, BIT(OUTPUT) | BIT(CLUSTER), cli_run_backup_list},
    {"backup verify", "URL", NULL, "read a whole backup, replay it and compare state hashes",
     "Exits with 1 if an object is missing or corrupt. Needs space for the state in "
     "TMPDIR.\n" BACKUP_URL,
     1, 1, BIT(OUTPUT) | BIT(CLUSTER) | BIT(ALLOW_PLAINTEXT), cli_run_backup_verify},
    {"backup restore", "URL", NULL, "make a data directory from a backup, at any point in it",
     "Restores the newest point unless -revision or -time is given. The revision is bumped, so\n"
     "watchers list again. Restore one node; the others join it with empty "
     "directories.\n" BACKUP_URL,
     1, 1, POINT | BIT(DATA_DIR) | BIT(NODE_ID) | BIT(NO_BUMP), cli_run_backup_restore},
    {"backup export", "URL", NULL, "print keys as they were at a point in a backup",
     "  phalanx backup export URL -prefix app/ -time '10m ago' | phalanx import\n"
     "Leases are left out. Needs space for the state in TMPDIR.\n" BACKUP_URL,
     1, 1, POINT | BIT(PREFIX) | BIT(HEX) | BIT(BASE64), cli_run_backup_export},
    {"backup history", "URL KEY", NULL, "show who changed a key and when, as far back as a backup",
     "Includes versions that the cluster has compacted. Exits with 3 if the backup has none.\n"
     "Needs space for the state in TMPDIR.\n" BACKUP_URL,
     2, 2, BIT(OUTPUT) | BIT(CLUSTER) | BIT(ALLOW_PLAINTEXT) | BIT(HEX) | BIT(BASE64),
     cli_run_backup_history},
    {"keygen", "", NULL, "print a new random key",
     "For CLUSTER_KEY, GOSSIP_KEY or BACKUP_KEY. Needs no server.", 0, 0, 0, cli_run_keygen},
    {"cert", "NAME", NULL, "issue a client certificate from the cluster key",
     "Writes ca.pem, NAME.pem and NAME.key, for etcdctl or any gRPC client. Needs no server, only\n"
     "PHALANX_CLUSTER_KEY or PHALANX_CLUSTER_KEY_FILE. NAME is the user once authentication is\n"
     "enabled. The certificate expires after -ttl, by default 365d.",
     1, 1, BIT(TTL) | BIT(DIR) | BIT(OUTPUT), cli_run_cert},
    {"login", "USER", NULL, "log in, and print a token for further commands",
     "  export PHALANX_TOKEN=$(phalanx login ann)\n"
     "Every server of the cluster takes the token, until 5 minutes after its last use there. "
     "Without\n"
     "a terminal, the password is the first line of stdin. Programs that run for longer are "
     "better\n"
     "off with PHALANX_USER=NAME:PASSWORD, as they then log in again by themselves.",
     1, 1, ASKING & ~BIT(USER), cli_run_login},
    {"auth enable", "", NULL, "require authentication",
     "Needs a user root with the role root, who may do everything:\n"
     "  phalanx user add root\n"
     "  phalanx user grant root root\n"
     "From then on each request needs a login, whichever API and node it comes to.",
     0, 0, ASKING, cli_run_auth_enable},
    {"auth disable", "", NULL, "stop requiring authentication",
     "Users, roles and permissions stay.", 0, 0, ASKING, cli_run_auth_disable},
    {"auth status", "", NULL, "print whether authentication is enabled", NULL, 0, 0, ASKING,
     cli_run_auth_status},
    {"user add", "USER[:PASSWORD]", NULL, "add a user",
     "Asks for the password unless it is given. Without a terminal, it is the first line of\n"
     "stdin. At most 72 bytes.",
     1, 1, ASKING | BIT(NO_PASSWORD), cli_run_user_add},
    {"user password", "USER", NULL, "give a user another password",
     "This ends all logins of the user.", 1, 1, ASKING, cli_run_user_password},
    {"user delete", "USER", NULL, "delete a user", NULL, 1, 1, ASKING, cli_run_user_delete},
    {"user grant", "USER ROLE", NULL, "give a user a role", "The role root permits everything.", 2,
     2, ASKING, cli_run_user_grant},
    {"user revoke", "USER ROLE", NULL, "take a role back from a user", NULL, 2, 2, ASKING,
     cli_run_user_revoke},
    {"user list", "", NULL, "list all users", NULL, 0, 0, ASKING, cli_run_user_list},
    {"user show", "USER", NULL, "list the roles of a user", NULL, 1, 1, ASKING, cli_run_user_show},
    {"role add", "ROLE", NULL, "add a role, which permits nothing yet", NULL, 1, 1, ASKING,
     cli_run_role_add},
    {"role delete", "ROLE", NULL, "delete a role, and take it back from all users", NULL, 1, 1,
     ASKING, cli_run_role_delete},
    {"role grant", "ROLE read|write|readwrite KEY [END]", NULL, "let a role read or write keys",
     "One key, those from KEY to END, excluded, or with -prefix all that begin with KEY:\n"
     "  phalanx role grant reader read config/ -prefix\n"
     "  phalanx role grant operator readwrite '' -prefix",
     3, 4, ASKING | BIT(HEX) | BIT(BASE64) | BIT(IS_PREFIX), cli_run_role_grant},
    {"role revoke", "ROLE KEY [END]", NULL, "take back what a role was granted",
     "KEY, END and -prefix as they were granted.", 2, 3,
     ASKING | BIT(HEX) | BIT(BASE64) | BIT(IS_PREFIX), cli_run_role_revoke},
    {"role list", "", NULL, "list all roles", NULL, 0, 0, ASKING, cli_run_role_list},
    {"role show", "ROLE", NULL, "list what a role permits", NULL, 1, 1,
     ASKING | BIT(HEX) | BIT(BASE64), cli_run_role_show},
    {"context save", "NAME", NULL, "save an address and its credentials under a name",
     "Saves -addr, -user and the -tls flags, or their variables, and PHALANX_CLUSTER_KEY or its\n"
     "_FILE, in a file that only you can read. -context NAME then stands for them.",
     1, 1, ASKING & ~(BIT(OUTPUT) | BIT(TIMEOUT)), cli_run_context_save},
    {"context use", "NAME", NULL, "use a context whenever no address is given",
     "The name none ends that.", 1, 1, 0, cli_run_context_use},
    {"context list", "", NULL, "list the contexts; a star marks the one in use", NULL, 0, 0, 0,
     cli_run_context_list},
    {"context delete", "NAME", NULL, "delete a context", NULL, 1, 1, 0, cli_run_context_delete},
    {"version", "", NULL, "print the program's version", NULL, 0, 0, BIT(OUTPUT), cli_run_version},
    {"completion", "SHELL", "bash zsh fish", "print a script that completes commands",
     "bash: source <(phalanx completion bash)\n"
     "zsh:  source <(phalanx completion zsh)\n"
     "fish: phalanx completion fish | source",
     1, 1, 0, cli_run_completion},
    {"help", "[COMMAND]", NULL, "print help, for one command or all", NULL, 0, 2, 0, cli_run_help},
    {.name = NULL},
};

/* ---- Finding ------------------------------------------------------------------------------- */

size_t cli_words_matched(const char *name, const char *const *words, size_t count) {
    const char *space = strchr(name, ' ');
    if (space == NULL)
        return count >= 1 && strcmp(words[0], name) == 0 ? 1 : 0;
    size_t len = (size_t)(space - name);
    bool is_named = count >= 2 && strlen(words[0]) == len && memcmp(words[0], name, len) == 0 &&
                    strcmp(words[1], space + 1) == 0;
    return is_named ? 2 : 0;
}

const struct cli_command *cli_command_find(const char *const *words, size_t count,
                                           size_t *ret_words) {
    const char *alias = cli_alias_command(words, count, ret_words);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (alias != NULL && strcmp(command->name, alias) == 0)
            return command;
        size_t matched = alias == NULL ? cli_words_matched(command->name, words, count) : 0;
        if (matched == 0)
            continue;
        *ret_words = matched;
        return command;
    }
    return NULL;
}

bool cli_command_is_group(const char *word) {
    size_t len = strlen(word);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++)
        if (strncmp(command->name, word, len) == 0 && command->name[len] == ' ')
            return true;
    return false;
}

/* ---- Running ------------------------------------------------------------------------------- */

/* No command at all: -help and -version stand alone, too. */
static enum cli_exit run_bare(const struct cli_flags *flags) {
    if (flags->wants_help)
        cli_help_print(NULL, NULL);
    else if (flags->wants_version)
        return cli_run_version(&(struct cli_invocation){.flags = flags});
    else
        cli_error("which command? `phalanx help` lists them");
    return flags->wants_help ? CLI_EXIT_OK : CLI_EXIT_USAGE;
}

/* The words name no command. */
static enum cli_exit run_none(const struct cli_flags *flags, const char *const *words,
                              size_t count) {
    const char *meant = cli_suggest_command(words, count);
    bool is_group = cli_command_is_group(words[0]);
    const char *second = is_group && count > 1 ? words[1] : "";
    if (is_group && flags->wants_help) {
        cli_help_print(NULL, words[0]);
        return CLI_EXIT_OK;
    }
    int shown = (int)strcspn(words[0], ":"); /* a password may follow */
    if (meant != NULL)
        cli_error_hiding_secrets("%.*s%s%.*s: no such command; did you mean `phalanx %s`?", shown,
                                 words[0], second[0] == '\0' ? "" : " ", (int)strcspn(second, ":"),
                                 second, meant);
    else if (is_group)
        cli_error("%s: which one? `phalanx help %s` lists them", words[0], words[0]);
    else
        cli_error_hiding_secrets("%.*s: no such command; `phalanx help` lists them", shown,
                                 words[0]);
    return CLI_EXIT_USAGE;
}

/* The only command that takes a flag; NULL: several do. */
static const struct cli_command *only_taker(uint64_t flag) {
    const struct cli_command *taker = NULL;
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if ((command->flags & flag) == 0)
            continue;
        if (taker != NULL)
            return NULL;
        taker = command;
    }
    return taker;
}

static void refuse_flag(const struct cli_command *command, enum cli_flag flag) {
    const char *name = cli_flag_info(flag)->name;
    const struct cli_command *taker = only_taker(CLI_FLAG_BIT(flag));
    if (taker != NULL)
        cli_error("%s: takes no -%s; `phalanx %s` does", command->name, name, taker->name);
    else
        cli_error("%s: takes no -%s; see `phalanx help %s`", command->name, name, command->name);
}

/* A flag that the command does not take is an error, as it would be ignored in silence. */
static bool flags_fit(const struct cli_command *command, const struct cli_flags *flags) {
    uint64_t excess = flags->given & ~(command->flags | BIT(HELP));
    for (unsigned i = 0; i < CLI_FLAG_COUNT; i++) {
        if ((excess & CLI_FLAG_BIT(i)) == 0)
            continue;
        refuse_flag(command, (enum cli_flag)i);
        return false;
    }
    if ((flags->given & BIT(HEX)) == 0 || (flags->given & BIT(BASE64)) == 0)
        return true;
    cli_error("%s: either -hex or -base64", command->name);
    return false;
}

static bool arguments_fit(const struct cli_command *command, size_t count) {
    if (count >= command->arguments_min && count <= command->arguments_max)
        return true;
    cli_error("%s: too %s arguments; usage: phalanx %s%s%s [flags]", command->name,
              count < command->arguments_min ? "few" : "many", command->name,
              command->arguments[0] == '\0' ? "" : " ", command->arguments);
    return false;
}

/* A refused export must not look like an empty one to the `phalanx import` behind the pipe. */
static enum cli_exit refuse(const struct cli_command *command, const struct cli_flags *flags) {
    if (command != NULL &&
        (command->run == cli_run_export || command->run == cli_run_backup_export))
        cli_export_fail(flags);
    return CLI_EXIT_USAGE;
}

static enum cli_exit run_words(struct cli_flags *flags, const char *const *words, size_t count) {
    size_t named = 0;
    if (count == 0)
        return run_bare(flags);
    const struct cli_command *command = cli_command_find(words, count, &named);
    if (command == NULL)
        return run_none(flags, words, count);
    if (flags->wants_help) {
        cli_help_print(command, NULL);
        return CLI_EXIT_OK;
    }
    if (!flags_fit(command, flags) || !arguments_fit(command, count - named) ||
        ((command->flags & BIT(CONTEXT)) != 0 && !cli_context_apply(flags)) ||
        ((command->flags & BIT(USER)) != 0 && !cli_login_complete(flags)))
        return refuse(command, flags);
    struct cli_invocation invocation = {command, flags, words + named, count - named};
    return command->run(&invocation);
}

enum cli_exit cli_run(size_t count, const char *const *words) {
    const char **arguments = calloc(count + 1, sizeof *arguments);
    CHECK(arguments != NULL);
    struct cli_flags flags;
    size_t argument_count = 0;
    char error[256];
    enum cli_exit end;
    if (cli_flags_parse(count, words, &flags, arguments, &argument_count, error, sizeof error)) {
        end = run_words(&flags, arguments, argument_count);
    } else {
        size_t named = 0;
        cli_error_hiding_secrets("%s", error);
        end = refuse(cli_command_find(arguments, argument_count, &named), &flags);
    }
    free(arguments);
    if (!cli_output_finish() && end == CLI_EXIT_OK)
        end = CLI_EXIT_ERROR;
    return end;
}
