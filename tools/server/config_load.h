/* From files, environment and command line to the broker's configuration. */
#ifndef TOOLS_SERVER_CONFIG_LOAD_H
#define TOOLS_SERVER_CONFIG_LOAD_H

#include "base/buffer.h"
#include "config/keys.h"
#include "tools/cli/cli.h"

/* Where packages have it. */
#define CONFIG_INSTALLED "/etc/flotilla/server.properties"

struct config_loaded {
    struct broker_config *config; /* NULL: `refusal` says why */
    /* Never NULL: what was asked for, before anything is filled in; as far as
     * it was read. */
    struct broker_config *asked;
    char refusal[1024];
    /* A part came from a pipe or a device, which cannot be read again. */
    bool read_a_stream;
    struct buffer told; /* for config_loaded_tell */
};

/* Reads --config, then KAFKA_… and FLOTILLA_… variables, then --seeds and -D
 * (later ones win), and checks it. What only the machine knows is filled in:
 * its name where listeners have no host; not when it is read `again`, while the
 * broker runs. Prints and logs nothing: any thread may do it. */
void config_load(const struct cli *cli, bool again, struct config_loaded *out);
/* Logs what there is to say besides a refusal. */
void config_loaded_tell(const struct config_loaded *l);
void config_loaded_free(struct config_loaded *l);
/* The same for people: prints a sentence for each problem and gives how many
 * there are, and what could be read. */
struct broker_config *config_check(const struct cli *cli, int *n_problems);

/* Where a broker keeps its data that is started with the same --config, -D and
 * environment; NULL: none of them says so. mem_free is the caller's. */
char *config_load_data(const struct cli *cli);

/* `path` made absolute; mem_free is the caller's. */
char *path_absolute(const char *path);
/* The directory of `path`; mem_free is the caller's. */
char *path_parent(const char *path);
/* mkdir -p; false: errno says why. */
bool path_make_directory(const char *path);
/* False: errno says why not. */
bool path_is_directory(const char *path);
/* Whether that is all that is in the file; errno stays as it is. */
bool file_has(const char *path, const char *text);
/* Replaces a small file atomically; false: errno says why. */
bool file_write_atomic(const char *path, const char *text);
/* The number in a pid file; 0: none. */
long pid_file_read(const char *path);

#endif
