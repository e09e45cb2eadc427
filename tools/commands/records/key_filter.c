#include "tools/commands/records/key_filter.h"

#include <stdlib.h>
#include <string.h>

#include "tools/cli/output.h"

struct key_filter key_filter_read(const struct cli *cli)
{
    struct key_filter filter = {0};
    const char *given = cli_value(cli, "key", NULL);
    if (given == NULL) {
        return filter;
    }
    cli_once(cli, "key");
    if (cli_has(cli, "group")) {
        cli_usage(cli,
                  "--key and --group cannot be used together: the group would "
                  "commit offsets past the records with other keys.");
    }
    json_t *text = json_string_nocheck(given);
    bool valid = output_bytes_read(text, &filter.key, &filter.size);
    json_decref(text);
    if (!valid) {
        key_filter_free(&filter);
        cli_usage(cli, "--key %s: expected base64 after \"base64:\".", given);
    }
    return filter;
}

bool key_filter_matches(const struct key_filter *filter,
                        const rd_kafka_message_t *m)
{
    return filter->key == NULL ||
           (m->key != NULL && m->key_len == filter->size &&
            memcmp(m->key, filter->key, filter->size) == 0);
}

void key_filter_free(struct key_filter *filter)
{
    free(filter->key);
    filter->key = NULL;
}
