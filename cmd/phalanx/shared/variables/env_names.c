#include "phalanx/shared/variables/env_names.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

/* Patterns for fnmatch(), in which | separates alternatives. The list prevents accidents, and is
 * not extended: whoever writes a program's variables controls it. */
static const char *const controlling[] = {
    /* The loader and the C library */
    "LD_!(SDK_KEY|MOBILE_KEY|CLIENT_*|API_*|ACCESS_TOKEN|PROJ*|ENV*)", /* LaunchDarkly's pass */
    "@(DYLD|GCONV|GLIBC)_*",
    "@(LOCPATH|NLSPATH|HOSTALIASES|LOCALDOMAIN|RES_OPTIONS|RESOLV_HOST_CONF|MALLOC_TRACE)",
    /* Shells, and where programs look for their own configuration */
    "@(PATH|HOME|SHELL|IFS|CDPATH|FPATH|ZDOTDIR|SHELLOPTS|BASHOPTS|GLOBIGNORE|PROMPT_COMMAND)",
    "@(BASH_*|PS[0-4]|XDG_CONFIG_*|XDG_DATA_*|TERMINFO*)",
    /* Helpers that programs start */
    "@(EDITOR|VISUAL|BROWSER|PAGER|MANPAGER|SYSTEMD_PAGER|LESSOPEN|LESSCLOSE|*_ASKPASS)",
    "@(TAR_OPTIONS|RSYNC_RSH|RSYNC_CONNECT_PROG|MAKEFLAGS|MAKEFILES|GOFLAGS|RUSTC_WRAPPER)",
    "GIT_@(SSH*|*EDITOR|PAGER|EXEC_PATH|EXTERNAL_DIFF|PROXY_COMMAND)",
    "GIT_@(CONFIG*|DIR|TEMPLATE_DIR|SSL_*)",
    /* Runtimes and their package managers */
    "PYTHON!(_*|UNBUFFERED|DONTWRITEBYTECODE|HASHSEED|FAULTHANDLER|IOENCODING|UTF8)",
    "@(PIP_*|GUNICORN_CMD_ARGS|PERL5*|PERLLIB|RUBYOPT|RUBYLIB|GEM_HOME|GEM_PATH|BUNDLE_GEMFILE)",
    "@(NODE_OPTIONS|NODE_PATH|PHPRC|PHP_INI_SCAN_DIR|LUA_*)",
    "@(*JAVA_OPTIONS|*JAVA_OPTS|JAVA_TOOL_OPTIONS|JAVA_HOME|CLASSPATH|ERL_*FLAGS|ERL_LIBS)",
    "@(DOTNET_STARTUP_HOOKS|DOTNET_ADDITIONAL_DEPS|CORECLR_*)",
    /* Whom the program connects to, and whom it trusts */
    "@(OPENSSL_*|SSL_CERT_FILE|SSL_CERT_DIR|SSLKEYLOGFILE|CURL_CA_BUNDLE|REQUESTS_CA_BUNDLE)",
    "@(NODE_EXTRA_CA_CERTS|NODE_TLS_REJECT_UNAUTHORIZED|KUBECONFIG|DOCKER_HOST|PHALANX_*)",
};

/* npm and Python read these in any mixture of cases. */
#define CONTROLLING_IN_ANY_CASE "@(npm_config_*|@(http|https|all|grpc)_proxy)"

static bool has_only_word_characters(struct bytes text, const char *others) {
    for (size_t i = 0; i < text.len; i++)
        if (!isalnum(text.data[i]) && (text.data[i] == '\0' || !strchr(others, text.data[i])))
            return false;
    return true;
}

bool env_is_name(struct bytes name) {
    return name.len > 0 && !isdigit(name.data[0]) && has_only_word_characters(name, "_");
}

bool env_gives_control(const char *name, struct bytes value) {
    /* A shell expands ENV, and runs that file. But ENV=production is a common setting. */
    if (strcmp(name, "ENV") == 0)
        return !has_only_word_characters(value, "_-");
    for (size_t i = 0; i < sizeof controlling / sizeof controlling[0]; i++)
        if (fnmatch(controlling[i], name, FNM_EXTMATCH) == 0)
            return true;
    return fnmatch(CONTROLLING_IN_ANY_CASE, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}
