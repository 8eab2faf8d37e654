/* Turns keys into the environment variables of a program. Every command that starts a program with
 * keys, or prints them as variables, gets them here, so all agree.
 *
 * A key's last part is the variable's name, and subfolders are left out. A value of one line loses
 * its line ending. Of several arguments, a later one wins. */
#ifndef PHALANX_CLI_VARIABLES_H
#define PHALANX_CLI_VARIABLES_H

#include "base/failure.h"
#include "phalanx/shared/folder/folder.h"

/* The caller sets the first fields, zeroes the others, and calls cli_variables_close(). */
struct cli_variables {
    const char *command;      /* for messages */
    const char *const *names; /* the arguments X */
    size_t name_count;
    int64_t revision;        /* at which to read; 0: the newest */
    bool expects_compaction; /* RPC_OUT_OF_RANGE is not logged */

    char **items; /* each is NAME=value. Those of the last argument come first */
    size_t count;
    /* Why the keys cannot be variables, for the caller to print. It never has a value. A request
     * that fails prints its own line, and leaves this empty. */
    struct failure refusal;

    struct bytes *controlling; /* the keys that only need to be named as arguments */
    size_t controlling_count;
    size_t controlling_capacity;
    size_t added_count; /* of the arguments */
    size_t capacity;
    void *by_name; /* a tree of `items`, for tsearch() */
    struct arena arena;
};

/* Reads all arguments at one revision, and adds their keys. The newest revision includes every
 * acknowledged write to any of them, also under a read rule. Fails as cli_folder_find() and as
 * cli_variables_add(). */
enum cli_exit cli_variables_read(struct cli_variables *variables, struct cli_caller *caller);

/* Only reads, into one zeroed folder for each argument. The caller closes their arenas. */
enum cli_exit cli_variables_find(struct cli_variables *variables, struct cli_caller *caller,
                                 struct cli_folder *folders);

/* The name that an item would have as a variable. It borrows from the place or the item. */
struct bytes cli_variable_name(const struct cli_place *place, const struct cli_folder_item *item);

/* Adds the keys of one argument, except for names that are set already: so add the last argument
 * first. Warns on stderr of keys that are not named like a variable.
 *
 * CLI_EXIT_NOT_FOUND  no key is named like a variable.
 * CLI_EXIT_ERROR      no variable can hold a value, or env_gives_control() objects to a key that is
 *                     not itself one of `names`. Only the call for the first argument returns
 *                     this, so that `refusal` names such keys of all arguments. */
enum cli_exit cli_variables_add(struct cli_variables *variables, const struct cli_folder *folder);

/* Prints the `outcome` and the refusal on stderr. If naming keys helps, the line ends with the
 * `phalanx env` command that names them all, and starts `program`, which ends with nullptr. */
void cli_variables_explain(const struct cli_variables *variables, const char *outcome,
                           const struct cli_flags *flags, const char *const *program);

void cli_variables_close(struct cli_variables *variables);

#endif
