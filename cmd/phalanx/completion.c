/* completion: a script for each shell. The scripts only pass the line to the program, and show what
 * it offers (complete/complete.h). They never evaluate an offer. */
#include "phalanx/commands.h"
#include "phalanx/complete/complete.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Each script has two parts. Between them stands the program to ask if the line's first word is
 * none, as with an alias. */
static const struct {
    const char *name;
    const char *before;
    const char *after;
} shells[] = {
    {"bash",
     "_phalanx() {\n"
     "    local program=${COMP_WORDS[0]/#\\~/$HOME} line=${COMP_WORDS[*]:0:COMP_CWORD+1} lines\n"
     "    [[ -z ${COMP_LINE-} ]] || line=${COMP_LINE:0:COMP_POINT}\n"
     "    type -P -- \"$program\" >/dev/null || printf -v program %s",
     "\n"
     "    if [[ ${COMP_WORDS[COMP_CWORD-1]} == [\\<\\>]* ||\n"
     "          ${COMP_WORDS[COMP_CWORD]} == [\\<\\>]* ]]; then\n"
     "        compopt -o default 2>/dev/null # the file of a redirection\n"
     "        return 0\n"
     "    fi\n"
     "    mapfile -t lines < <(command \"$program\" " CLI_COMPLETE_WORD " bash \"$line\" \\\n"
     "        \"${2-${COMP_WORDS[COMP_CWORD]}}\" \"${COMP_TYPE-}\" 2>/dev/null)\n"
     "    COMPREPLY=(\"${lines[@]:1}\")\n"
     "    case ${lines[0]-} in\n"
     "    files) compopt -o default 2>/dev/null ;;\n"
     "    folders) compopt -o nospace 2>/dev/null ;;\n"
     "    esac\n"
     "    return 0\n"
     "}\n"
     "complete -F _phalanx phalanx\n"},
    {"zsh",
     "#compdef phalanx\n"
     "_phalanx() {\n"
     "    local program=${words[1]/#\\~/$HOME} offer label\n"
     "    local -a reply folders folder_labels others other_labels\n"
     "    whence -p -- \"$program\" >/dev/null || printf -v program %s",
     "\n"
     "    reply=(\"${(@0)\"$(command \"$program\" " CLI_COMPLETE_WORD " zsh \\\n"
     "        \"${words[1,CURRENT-1]} $QIPREFIX$PREFIX\" 2>/dev/null)\"}\")\n"
     "    if [[ $reply[1] == files ]]; then\n"
     "        compset -P 1 '-*='\n"
     "        _files\n"
     "        return\n"
     "    fi\n"
     "    for offer label in \"${(@)reply[2,-2]}\"; do\n"
     "        if [[ $offer == */ ]]; then\n"
     "            folders+=(\"$offer\") folder_labels+=(\"$label\")\n"
     "        else\n"
     "            others+=(\"$offer\") other_labels+=(\"$label\")\n"
     "        fi\n"
     "    done\n"
     "    compadd -S '' -d folder_labels -a folders\n"
     "    compadd -d other_labels -a others\n"
     "    (( compstate[nmatches] ))\n"
     "}\n"
     "if [[ ${funcstack[1]-} == _phalanx ]]; then # loaded from fpath, at the first Tab\n"
     "    _phalanx \"$@\"\n"
     "else\n"
     "    (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }\n"
     "    compdef _phalanx phalanx\n"
     "fi\n"},
    {"fish",
     "function __phalanx_offers_words\n"
     "    set -l words (commandline --current-process --cut-at-cursor --tokenize)\n"
     "    set -l current (commandline --current-token --cut-at-cursor | string unescape)\n"
     "    set -l program (string replace --regex '^~' -- $HOME $words[1])\n"
     "    command --query -- $program; or set program",
     "\n"
     "    set -g __phalanx_reply (command $program " CLI_COMPLETE_WORD
     " fish $words \"$current\" 2>/dev/null | string split0)\n"
     "    test \"$__phalanx_reply[1]\" != files\n"
     "end\n"
     "complete -c phalanx -e\n"
     "complete -c phalanx -f -n __phalanx_offers_words -a '$__phalanx_reply[2..]'\n"},
};

enum cli_exit cli_run_completion(const struct cli_invocation *invocation) {
    /* A relative path would name another file after a change of directory. */
    const char *program = program_invocation_name[0] == '/' ? program_invocation_name : "phalanx";
    for (size_t i = 0; i < sizeof shells / sizeof shells[0]; i++) {
        if (strcmp(invocation->arguments[0], shells[i].name) != 0)
            continue;
        fputs(shells[i].before, stdout);
        cli_print_shell_word(stdout, bytes_of_text(program));
        fputs(shells[i].after, stdout);
        return CLI_EXIT_OK;
    }
    return CLI_USAGE("completion: %s: must be bash, zsh or fish", invocation->arguments[0]);
}
