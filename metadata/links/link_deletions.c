/* Keeps a link from mirroring a topic again that was promoted or failed over,
 * and then deleted: the entry that deletes the topic also adds its name to the
 * link's LINK_DELETED_TOPICS. Pure, as all of decide.h. */
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/links/link_settings.h"

/* Stores LINK_DELETED_TOPICS. The link's version is not raised, because the
 * link need not reconnect. */
static void put_names(struct decide *d, struct image_link link, char *names)
{
    char key[] = LINK_DELETED_TOPICS;
    struct image_config configs[LIMIT_LINK_SETTINGS + 1];
    int n = 0;
    for (int i = 0; i < link.n_configs; i++) {
        if (strcmp(link.configs[i].name, key) != 0) {
            configs[n++] = link.configs[i];
        }
    }
    configs[n].name = key;
    configs[n].value = names;
    link.configs = configs;
    link.n_configs = n + 1;
    record_put_link(decide_records(d), &link);
}

static bool must_list(const struct image_link *link,
                      const struct image_topic *topic)
{
    return link->phase != LINK_PHASE_CLOSED &&
           uuid_equal(&topic->mirror.link, &link->id) &&
           mirror_is_released(topic->mirror.state) &&
           !link_topic_was_deleted(link, topic->name);
}

static bool add_name(struct buffer *names, const char *name)
{
    size_t comma = names->size > 0;
    if (names->size + comma + strlen(name) > LIMIT_LINK_VALUE) {
        return false;
    }
    buffer_append(names, ",", comma);
    buffer_append(names, name, strlen(name));
    return true;
}

void decide_unlink_topics(struct decide *d,
                          const struct image_topic *const *topics,
                          struct metadata_topic_result *results, int n)
{
    const struct image_link *links;
    int n_links = image_links(d->image, &links);
    for (int k = 0; k < n_links; k++) {
        const char *before = link_setting(&links[k], LINK_DELETED_TOPICS);
        struct buffer names = {0};
        buffer_append(&names, before, strlen(before));
        for (int i = 0; i < n; i++) {
            if (results[i].error == KAFKA_NONE &&
                must_list(&links[k], topics[i]) &&
                !add_name(&names, topics[i]->name)) {
                decide_refuse(
                    &results[i], KAFKA_POLICY_VIOLATION,
                    "Link '%s' could mirror the topic again, because its %s is "
                    "full. Cover those names with topics.exclude, then unset "
                    "it.",
                    links[k].name, LINK_DELETED_TOPICS);
            }
        }
        if (names.size > strlen(before)) {
            buffer_append(&names, "", 1);
            put_names(d, links[k], (char *)names.data);
        }
        buffer_free(&names);
    }
}
