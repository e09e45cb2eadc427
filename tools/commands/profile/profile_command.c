#include "tools/commands/profile/profile_command.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "config/properties.h"
#include "tools/client/client.h"
#include "tools/client/command_config.h"
#include "tools/client/profile/profile.h"
#include "tools/client/properties.h"
#include "tools/commands/debug/secrets.h"
#include "tools/commands/profile/profile_file.h"
#include "tools/commands/security/user_command.h"

#define ADDRESS_KEY "bootstrap.servers"

static bool is_same(const char *name, const char *other)
{
    return other != NULL && strcmp(name, other) == 0;
}

static void require_home(const struct cli *cli, const char *name,
                         const char *suffix, char path[LIMIT_PATH])
{
    if (!profile_path(name, suffix, path)) {
        exit(cli_fail(cli, EXIT_FAILED,
                      "There is no place for profiles, because HOME is not "
                      "set. Set XDG_CONFIG_HOME to a writable directory."));
    }
}

static int write_failed(const struct cli *cli, const char *path)
{
    return cli_fail(cli, EXIT_FAILED,
                    "Cannot write %s: %s. To keep profiles in another "
                    "directory, set XDG_CONFIG_HOME.",
                    path, strerror(errno));
}

/* ---- use ----------------------------------------------------------------- */
const struct cli_option profile_use_options[] = {{0}};
const char profile_use_more[] =
    "The name none selects no profile.\n"
    "A command takes its cluster from the first of:\n"
    "  1. --profile. Options such as -b and -X override its settings.\n"
    "  2. -b, --command-config or -X bootstrap.servers, without any profile.\n"
    "  3. The profile in FLOTILLA_PROFILE.\n"
    "  4. FLOTILLA_BOOTSTRAP_SERVER, without any profile.\n"
    "  5. The current profile, which this command chooses.\n"
    "  6. localhost:9092.\n";

static int use(const struct cli *cli, const char *name)
{
    char path[LIMIT_PATH];
    struct buffer text = {0};
    bool none = strcmp(name, PROFILE_NONE) == 0;
    require_home(cli, PROFILE_CURRENT_FILE, "", path);
    buffer_append(&text, name, strlen(name));
    buffer_append(&text, "\n", 1);
    int status = (none ? unlink(path) == 0 || errno == ENOENT
                       : profile_file_write(path, &text, true))
                     ? EXIT_DONE
                     : write_failed(cli, path);
    buffer_free(&text);
    if (status != EXIT_DONE) {
        return status;
    }
    if (none) {
        printf("There is no current profile now.\n");
    } else {
        printf("The current profile is now %s.\n", name);
    }
    const char *effective = profile_default();
    const char *named = getenv(PROFILE_VARIABLE);
    if (!is_same(name, effective != NULL ? effective : PROFILE_NONE)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: %s overrides the current profile in this shell. "
                 "Unset that variable.",
                 named != NULL && named[0] != '\0'
                     ? PROFILE_VARIABLE
                     : "FLOTILLA_BOOTSTRAP_SERVER");
    }
    return EXIT_DONE;
}

int profile_use_run(struct cli *cli)
{
    char path[LIMIT_PATH];
    const char *name = cli_argument(cli, 0);
    if (strcmp(name, PROFILE_NONE) != 0) {
        profile_require(cli, name, path);
    }
    return use(cli, name);
}

/* ---- create -------------------------------------------------------------- */
const struct cli_option profile_create_options[] = {
    {"bootstrap-server", 'b', "HOST:PORT[,...]", "bootstrap brokers"},
    {"property", 'X', "KEY=VALUE", "save a librdkafka property"},
    {"command-config", 0, "FILE", "save a copy of this client properties file"},
    {"use", 0, NULL, "also make it the current profile"},
    {"replace", 0, NULL, "replace a profile with this name"},
    {0}};
const char profile_create_more[] =
    "With sasl.username and no sasl.password, the command prompts for the\n"
    "password, or reads it from standard input. It does not connect.\n"
    "The profile is a properties file that only you can read, in\n"
    "$XDG_CONFIG_HOME/flotilla/profiles or ~/.config/flotilla/profiles.\n"
    "Example:\n"
    "  flotilla profile create prod -b host1:9092 --command-config "
    "admin.conf --use\n";

static void add_setting(struct buffer *text, const char *key, const char *value)
{
    if (strcmp(key, ADDRESS_KEY) != 0 &&
        strcmp(key, "metadata.broker.list") != 0) {
        profile_file_add(text, key, value);
    }
}

static bool copy_line(void *text, const struct properties_line *line)
{
    if (line->problem == NULL) {
        add_setting(text, line->key, line->value);
    }
    return true;
}

static bool lacks_password(const struct cli *cli)
{
    const char *mechanism = client_mechanism(cli);
    return (strcasecmp(mechanism, "PLAIN") == 0 ||
            strncasecmp(mechanism, "SCRAM", 5) == 0) &&
           client_property(cli, "sasl.username", NULL) != NULL &&
           client_property(cli, "sasl.password", NULL) == NULL;
}

/* Copies the files as they are written, so that a reference to a config
 * provider is not replaced by its secret. */
static bool compose(const struct cli *cli, struct buffer *text)
{
    const struct buffer *file;
    const char *setting;
    char key[256], password[USER_PASSWORD_MAX];
    profile_file_add(text, ADDRESS_KEY, client_addresses(cli));
    for (int i = 0; (file = command_config_text(i)) != NULL; i++) {
        properties_read((const char *)file->data, file->size, "", copy_line,
                        text);
    }
    for (int i = command_config_properties();
         (setting = cli_value_at(cli, "property", i)) != NULL; i++) {
        const char *value =
            cli_key_value(cli, "property", setting, key, sizeof key);
        add_setting(text, key, value);
    }
    if (lacks_password(cli)) {
        if (!user_read_login(client_property(cli, "sasl.username", ""),
                             password)) {
            return false;
        }
        add_setting(text, "sasl.password", password);
    }
    return true;
}

static int exists(const struct cli *cli)
{
    return cli_fail(cli, EXIT_FAILED,
                    "Profile %s already exists. Add --replace to overwrite it.",
                    cli_argument(cli, 0));
}

static int save(const struct cli *cli, const char *path)
{
    struct buffer text = {0};
    int status = EXIT_DONE;
    if (!compose(cli, &text)) {
        status = cli_fail(cli, EXIT_FAILED,
                          "No password was given, so the profile was not "
                          "saved. Enter it, or set sasl.password.");
    } else if (!profile_file_write(path, &text, cli_has(cli, "replace"))) {
        status = errno == EEXIST ? exists(cli) : write_failed(cli, path);
    }
    buffer_free(&text);
    return status;
}

int profile_create_run(struct cli *cli)
{
    char path[LIMIT_PATH];
    const char *name = cli_argument(cli, 0);
    if (!profile_name_is_valid(name)) {
        cli_usage(cli,
                  "Invalid profile name \"%s\": use up to %d letters, digits, "
                  "'.', '_' and '-', and begin with a letter or a digit. The "
                  "name " PROFILE_NONE " is reserved.",
                  name, PROFILE_NAME_MAX);
    }
    require_home(cli, name, PROFILE_SUFFIX, path);
    if (cli_has(cli, "command-config")) {
        command_config_read(cli);
    }
    client_check_properties(cli);
    if (!cli_has(cli, "bootstrap-server") &&
        client_property(cli, ADDRESS_KEY, NULL) == NULL &&
        client_property(cli, "metadata.broker.list", NULL) == NULL) {
        cli_usage(cli, "Give the cluster's address with -b HOST:PORT.");
    }
    int status = !cli_has(cli, "replace") && access(path, F_OK) == 0
                     ? exists(cli)
                     : save(cli, path);
    if (status != EXIT_DONE) {
        return status;
    }
    printf("Saved profile %s in %s.\n", name, path);
    if (cli_has(cli, "use")) {
        return use(cli, name);
    }
    if (!is_same(name, profile_current())) {
        printf("To make it the default, run `flotilla profile use %s`.\n",
               name);
    }
    return EXIT_DONE;
}

/* ---- list, show ---------------------------------------------------------- */
const struct cli_option profile_read_options[] = {CLI_OUTPUT_OPTION, {0}};

static bool add_redacted(void *settings, const struct properties_line *line)
{
    struct secrets unused = {0};
    /* A key without a value may be a piece of a secret that lost its line. */
    if (line->problem == NULL && line->value[0] != '\0') {
        bool hidden = secrets_collect(&unused, line->key, line->value) ||
                      strstr(line->key, "user.info") != NULL ||
                      strncmp(line->key, "sasl.oauthbearer.config", 23) == 0 ||
                      strstr(line->key, "oauthbearer.extensions") != NULL;
        json_object_set_new(settings, line->key,
                            output_text(hidden ? SECRETS_HIDDEN : line->value));
    }
    secrets_free(&unused);
    return true;
}

static json_t *redacted_settings(const struct cli *cli, const char *path)
{
    struct buffer text = {0};
    json_t *settings = json_object();
    command_config_read_file(cli, path, &text);
    properties_read((const char *)text.data, text.size, path, add_redacted,
                    settings);
    buffer_free(&text);
    return settings;
}

static void add_row(const struct cli *cli, json_t *rows, const char *file)
{
    char name[PROFILE_NAME_MAX + 1], path[LIMIT_PATH];
    const char *suffix = strrchr(file, '.');
    if (suffix == NULL || strcmp(suffix, PROFILE_SUFFIX) != 0 ||
        suffix - file > PROFILE_NAME_MAX) {
        return;
    }
    snprintf(name, sizeof name, "%.*s", (int)(suffix - file), file);
    if (profile_name_is_valid(name) &&
        profile_path(name, PROFILE_SUFFIX, path)) {
        json_t *settings = redacted_settings(cli, path);
        json_array_append_new(
            rows,
            json_pack("{s:s, s:b, s:O?, s:O?}", "profile", name, "current",
                      is_same(name, profile_default()), "bootstrap_servers",
                      json_object_get(settings, ADDRESS_KEY),
                      "security_protocol",
                      json_object_get(settings, "security.protocol")));
        json_decref(settings);
    }
}

int profile_list_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"NAME", "profile", false, false},
        {"CURRENT", "current", false, false},
        {"BOOTSTRAP-SERVERS", "bootstrap_servers", false, false},
        {"PROTOCOL", "security_protocol", false, false},
        {0}};
    char path[LIMIT_PATH];
    errno = ENOENT;
    DIR *directory = profile_path("", "", path) ? opendir(path) : NULL;
    if (directory == NULL && errno != ENOENT) {
        return cli_fail(cli, EXIT_FAILED, "Cannot read %s: %s.", path,
                        strerror(errno));
    }
    json_t *rows = json_array();
    if (directory != NULL) {
        for (struct dirent *e; (e = readdir(directory)) != NULL;) {
            add_row(cli, rows, e->d_name);
        }
        closedir(directory);
    }
    rows = output_sorted(rows, "profile");
    output_rows_or(
        cli, rows, columns,
        "There are no profiles. Add one with `flotilla profile create`.\n");
    json_decref(rows);
    return EXIT_DONE;
}

int profile_show_run(struct cli *cli)
{
    char path[LIMIT_PATH];
    if (cli_n_arguments(cli) > 1) {
        cli_usage(cli, "Expected [NAME], but got %d argument(s).",
                  cli_n_arguments(cli));
    }
    const char *name =
        cli_n_arguments(cli) == 1 ? cli_argument(cli, 0) : profile_default();
    if (name == NULL) {
        return cli_fail(cli, EXIT_NOT_FOUND,
                        "No profile is in use. Name one, or run `flotilla "
                        "profile use NAME`.");
    }
    profile_require(cli, name, path);
    json_t *settings = redacted_settings(cli, path), *value;
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:s, s:o, s:O}", "profile", name, "file",
                                  output_text(path), "properties", settings));
    } else {
        const char *key;
        printf("# Profile %s, in %s\n", name, path);
        json_object_foreach(settings, key, value)
        {
            cli_print(stdout, "%s=%s", key, json_string_value(value));
            putchar('\n');
        }
    }
    json_decref(settings);
    return EXIT_DONE;
}

/* ---- delete -------------------------------------------------------------- */
const struct cli_option profile_delete_options[] = {CLI_CONFIRM_OPTIONS, {0}};

int profile_delete_run(struct cli *cli)
{
    char path[LIMIT_PATH];
    const char *name = cli_argument(cli, 0);
    profile_require(cli, name, path);
    if (!cli_confirmed(cli, "Delete profile %s and its saved credentials?",
                       name)) {
        return EXIT_REFUSED;
    }
    if (cli_has(cli, "dry-run")) {
        printf("Profile %s would be deleted.\n", name);
        return EXIT_DONE;
    }
    if (unlink(path) != 0) {
        return cli_fail(cli, EXIT_FAILED, "Cannot delete %s: %s.", path,
                        strerror(errno));
    }
    printf("Deleted profile %s.\n", name);
    return is_same(name, profile_current()) ? use(cli, PROFILE_NONE)
                                            : EXIT_DONE;
}
