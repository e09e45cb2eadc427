#include "tools/client/profile/profile.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "config/properties.h"
#include "tools/cli/aliases.h"
#include "tools/client/client.h"
#include "tools/client/command_config.h"
#include "tools/client/properties.h"

#define REGISTRY_KEY "schema.registry.url"
#define ADDRESS_VARIABLE "FLOTILLA_BOOTSTRAP_SERVER"
#define FILE_VARIABLE "FLOTILLA_PROFILE_FILE"

/* The profile of this process's command, or the default that it left out. */
static const char *used, *skipped;
/* Likewise for the file that FILE_VARIABLE names. */
static const char *used_file, *skipped_file;

/* NULL if the variable is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

bool profile_path(const char *name, const char *suffix, char out[LIMIT_PATH])
{
    const char *config = variable("XDG_CONFIG_HOME");
    /* The XDG specification says to ignore a relative path. */
    bool xdg = config != NULL && config[0] == '/';
    const char *base = xdg ? config : variable("HOME");
    return base != NULL &&
           snprintf(out, LIMIT_PATH, "%s%s/flotilla/profiles/%s%s", base,
                    xdg ? "" : "/.config", name, suffix) < LIMIT_PATH;
}

bool profile_name_is_valid(const char *name)
{
    size_t n = 0;
    while (isalnum((unsigned char)name[n]) ||
           (n > 0 && name[n] != '\0' && strchr("._-", name[n]) != NULL)) {
        n++;
    }
    return n > 0 && n <= PROFILE_NAME_MAX && name[n] == '\0' &&
           strcmp(name, PROFILE_NONE) != 0;
}

void profile_require(const struct cli *cli, const char *name,
                     char path[LIMIT_PATH])
{
    struct stat file;
    if (!profile_path(name, PROFILE_SUFFIX, path)) {
        exit(cli_fail(cli, EXIT_NOT_FOUND,
                      "Cannot find profile %s: neither XDG_CONFIG_HOME nor "
                      "HOME is set.",
                      name));
    }
    errno = ENOENT;
    if (!profile_name_is_valid(name) || stat(path, &file) != 0) {
        exit(errno == ENOENT
                 ? cli_fail(cli, EXIT_NOT_FOUND,
                            "Profile %s does not exist. Run `flotilla profile "
                            "list` to see the profiles.",
                            name)
                 : cli_fail(cli, EXIT_FAILED, "Cannot read %s: %s.", path,
                            strerror(errno)));
    }
    if ((file.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Profile %s is not private. Run `chmod 600 %s`.",
                 name, path);
    }
}

const char *profile_current(void)
{
    static char name[PROFILE_NAME_MAX + 2];
    char path[LIMIT_PATH];
    FILE *f =
        profile_path(PROFILE_CURRENT_FILE, "", path) ? fopen(path, "re") : NULL;
    if (f == NULL) {
        return NULL;
    }
    bool found = fgets(name, sizeof name, f) != NULL;
    fclose(f);
    name[strcspn(name, "\r\n")] = '\0';
    return found && name[0] != '\0' ? name : NULL;
}

static const char *unless_none(const char *name)
{
    return name != NULL && strcmp(name, PROFILE_NONE) != 0 ? name : NULL;
}

const char *profile_default(void)
{
    const char *name = variable(PROFILE_VARIABLE);
    if (name == NULL && variable(ADDRESS_VARIABLE) == NULL) {
        name = profile_current();
    }
    return unless_none(name);
}

/* `cluster health --local` and the completion scripts must work even if the
 * default profile is broken. */
static bool is_offline(const struct cli *cli)
{
    return cli_has(cli, "local") ||
           (strcmp(cli_command_name(cli), "completion") == 0 &&
            aliases_list_has("bash|zsh|fish", cli_argument(cli, 0)));
}

/* Such options may name another cluster, which must not get the credentials of
 * the default profile. */
static bool names_cluster(const struct cli *cli)
{
    return cli_has(cli, "bootstrap-server") || cli_has(cli, "command-config") ||
           client_property(cli, "bootstrap.servers", NULL) != NULL ||
           client_property(cli, "metadata.broker.list", NULL) != NULL;
}

static const char *named_registry(const struct cli *cli)
{
    return cli_value(cli, "registry", client_property(cli, REGISTRY_KEY, NULL));
}

/* The same holds for another schema registry. */
static void check_registry(const struct cli *cli)
{
    const char *named = named_registry(cli);
    bool has_login = false, is_own = named == NULL;
    for (int i = 0; i < command_config_properties(); i++) {
        char key[256];
        const char *value = cli_key_value(
            cli, "property", cli_value_at(cli, "property", i), key, sizeof key);
        if (strcmp(key, REGISTRY_KEY) == 0) {
            is_own = is_own || strcmp(value, named) == 0;
        } else {
            has_login |= client_is_registry_property(key);
        }
    }
    if (has_login && !is_own) {
        cli_usage(cli,
                  "Profile %s has credentials for another schema registry. Add "
                  "--profile %s to send them to this one, or --profile "
                  "none.",
                  used, used);
    }
}

static bool compare_addresses(void *arg, const struct properties_line *line)
{
    bool *same = arg;
    if (line->problem == NULL && strcmp(line->key, "bootstrap.servers") == 0) {
        const char *addresses = variable(ADDRESS_VARIABLE);
        *same = addresses != NULL && strcmp(line->value, addresses) == 0;
    }
    return true;
}

/* A script may point ADDRESS_VARIABLE at another cluster, which must not get
 * the file's credentials. */
static bool is_for_default_cluster(const struct cli *cli, const char *path)
{
    struct buffer text = {0};
    bool same = false;
    command_config_read_file(cli, path, &text);
    properties_read((const char *)text.data, text.size, path, compare_addresses,
                    &same);
    buffer_free(&text);
    return same;
}

/* The file applies only to a command with no connection settings of its own. */
static void choose_file(struct cli *cli)
{
    const char *path = variable(FILE_VARIABLE);
    if (path == NULL || is_offline(cli) || cli_has(cli, "profile") ||
        variable(PROFILE_VARIABLE) != NULL || cli_has(cli, "command-config") ||
        client_property(cli, "security.protocol", NULL) != NULL) {
        return;
    }
    if (names_cluster(cli) || named_registry(cli) != NULL ||
        !is_for_default_cluster(cli, path)) {
        skipped_file = path;
    } else {
        used_file = path;
        cli_insert(cli, 0, "command-config", path);
    }
}

void profile_configure(struct cli *cli)
{
    char path[LIMIT_PATH];
    bool chosen = cli_has(cli, "profile");
    cli_once(cli, "profile");
    if (is_offline(cli)) {
        used = NULL;
    } else if (chosen) {
        used = unless_none(cli_value(cli, "profile", NULL));
    } else if (names_cluster(cli)) {
        skipped = profile_default();
    } else {
        used = profile_default();
    }
    if (used != NULL) {
        profile_require(cli, used, path);
        cli_insert(cli, 0, "command-config", path);
    } else {
        choose_file(cli);
    }
    if (cli_has(cli, "command-config")) {
        command_config_read(cli);
    }
    if (used != NULL && !cli_has(cli, "bootstrap-server") &&
        client_property(cli, "bootstrap.servers", NULL) == NULL) {
        cli_usage(cli, "Profile %s has no bootstrap.servers. Add them to %s.",
                  used, path);
    }
    if (used != NULL && !chosen) {
        check_registry(cli);
    }
}

/* A URL may begin with user:password@. */
static const char *without_login(const char *urls)
{
    const char *at = strrchr(urls, '@');
    return at != NULL ? at + 1 : urls;
}

void profile_name_cluster(const struct cli *cli, char *text, size_t size)
{
    const char *command = cli_command_name(cli);
    const char *registry = named_registry(cli);
    bool only_registry =
        registry != NULL &&
        aliases_list_has("schema delete|schema register|schema skip-unreadable",
                         command);
    snprintf(text, size, "%s: %s%s%s%s",
             only_registry ? "Schema registry" : "Cluster",
             only_registry ? without_login(registry) : client_addresses(cli),
             used != NULL ? " (profile " : "", used != NULL ? used : "",
             used != NULL ? ")" : "");
}

void profile_explain(const struct cli *cli)
{
    if (used != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "The connection settings are from profile %s. Run `flotilla "
                 "profile show %s` to see them.",
                 used, used);
    } else if (skipped != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "Profile %s was not used, because the options name a cluster. "
                 "To use its credentials there, add --profile %s.",
                 skipped, skipped);
    } else if (used_file != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "The connection settings are from %s (" FILE_VARIABLE ").",
                 used_file);
    } else if (skipped_file != NULL) {
        cli_fail(cli, EXIT_DONE,
                 FILE_VARIABLE
                 " was not used, because the command has another address. To "
                 "use its credentials there, add --command-config %s and -b.",
                 skipped_file);
    }
}
