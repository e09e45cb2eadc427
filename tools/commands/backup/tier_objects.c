#include "tools/commands/backup/tier_objects.h"

#include <inttypes.h>

#include "base/assert.h"
#include "partition/tier/tier_restored.h"

struct cached_page {
    char key[OBJECT_KEY_MAX];
    uint8_t data[TIER_PAGE_BYTES_MAX + 1];
};

/* A position in the objects of one partition. */
struct cursor {
    struct tier_objects *objects;
    const struct backup_manifest_topic *topic;
    int32_t partition;
    struct manifest_tier list;
    struct tier_entry entry; /* an object, or the page that was unreadable */
    char key[OBJECT_KEY_MAX];
    struct found_sources *found; /* of the entries visited; may be NULL */
};

bool tier_objects_open(struct tier_objects *t, const struct cli *cli,
                       const struct backup_manifest *manifest)
{
    char saved[2 * OBJECT_KEY_MAX];
    snprintf(saved, sizeof saved, "%.*s", STR_ARG(manifest->tier_url));
    const char *url = bucket_setting(cli, BUCKET_OF_TIER, "tier.url", saved);
    if (saved[0] == '\0' ||
        (t->bucket.store != NULL && strcmp(t->bucket.store->url, url) == 0)) {
        return true;
    }
    tier_objects_close(t);
    t->pages = mem_zalloc(TIER_CACHED_PAGES * sizeof *t->pages);
    return bucket_open(&t->bucket, cli, BUCKET_OF_TIER, url);
}

void tier_objects_close(struct tier_objects *t)
{
    bucket_close(&t->bucket);
    listing_free(&t->verified);
    mem_free(t->pages);
    mem_free(t->generations);
    *t = (struct tier_objects){0};
}

/* ---- finding an object --------------------------------------------------- */
static void cursor_init(struct cursor *c, struct tier_objects *t,
                        const struct backup_manifest_topic *topic,
                        int32_t partition)
{
    *c = (struct cursor){.objects = t, .topic = topic, .partition = partition};
    manifest_tier(&topic->partitions[partition], &c->list);
}

static bool report(const struct cursor *c)
{
    const struct bucket *b = &c->objects->bucket;
    bool shares_settings = b->rejected && cli_has(b->cli, "store");
    cli_fail(b->cli, EXIT_FAILED,
             "Cannot read %s/%s (%.*s/%d, offsets %" PRId64 " to %" PRId64
             "): %s.%s",
             b->store->url, c->key, STR_ARG(c->topic->name), (int)c->partition,
             c->entry.base.v, c->entry.end.v - 1, b->error,
             shares_settings ? " If the tier needs other settings than "
                               "--store, give them with --tier-store."
                             : "");
    return false;
}

static enum object_status corrupt(const struct cursor *c)
{
    struct bucket *b = &c->objects->bucket;
    snprintf(b->error, sizeof b->error, "it is corrupt");
    return OBJECT_REJECTED;
}

static enum object_status read_page(const struct cursor *c,
                                    struct tier_page *out)
{
    struct tier_objects *t = c->objects;
    struct cached_page *page = NULL;
    for (int i = 0; page == NULL && i < TIER_CACHED_PAGES; i++) {
        page = strcmp(t->pages[i].key, c->key) == 0 ? &t->pages[i] : NULL;
    }
    if (page == NULL) {
        page = &t->pages[t->next_page++ % TIER_CACHED_PAGES];
        page->key[0] = '\0';
        enum object_status status =
            bucket_read(&t->bucket, c->key, c->entry.footer_size, page->data);
        if (status != OBJECT_OK) {
            return status;
        }
        memcpy(page->key, c->key, sizeof page->key);
    }
    return tier_page_parse(&c->entry, page->data, out) == ERR_OK ? OBJECT_OK
                                                                 : corrupt(c);
}

static void choose(struct cursor *c, const struct tier_entry *entries,
                   int64_t offset)
{
    while (entries->end.v <= offset) {
        entries++;
    }
    c->entry = *entries;
    tier_entry_key(entries, c->key);
    if (c->found != NULL &&
        !tier_sources_add(&c->found->sources, &entries->origin.topic)) {
        c->found->too_many = true;
    }
}

/* Moves from a page to its entry that has this offset. */
static enum object_status descend(struct cursor *c, int64_t offset)
{
    struct tier_page page;
    enum object_status status = read_page(c, &page);
    if (status == OBJECT_OK) {
        choose(c, page.entries, offset);
    }
    return status;
}

/* Descends through the pages to the object that has this offset. */
static enum object_status seek(struct cursor *c, int64_t offset)
{
    enum object_status status = OBJECT_OK;
    ASSERT(c->list.count > 0 && offset < c->list.end);
    choose(c, c->list.entries, offset);
    while (status == OBJECT_OK && tier_entry_is_page(&c->entry)) {
        status = descend(c, offset);
    }
    return status;
}

/* ---- reading ------------------------------------------------------------- */
static enum object_status download(const struct cursor *c,
                                   struct buffer *batches)
{
    const struct tier_entry *e = &c->entry;
    struct tier_footer footer;
    size_t size = tier_entry_stored_bytes(e);
    buffer_clear(batches);
    uint8_t *data = buffer_reserve(batches, size + 1);
    enum object_status status =
        bucket_read(&c->objects->bucket, c->key, size, data);
    if (status != OBJECT_OK) {
        return status;
    }
    if (tier_footer_parse(e, data + e->bytes, &footer) != ERR_OK) {
        return corrupt(c);
    }
    bool intact = true;
    for (uint32_t i = 0; intact && i < footer.n_chunks; i++) {
        const struct tier_chunk *chunk = &footer.chunks[i];
        intact = tier_chunk_is_intact(chunk, data + chunk->position);
    }
    if (intact) {
        buffer_added(batches, restored_keep_committed(&footer, e->base, e->end,
                                                      data, e->bytes));
    }
    tier_footer_free(&footer);
    return intact ? OBJECT_OK : corrupt(c);
}

bool tier_objects_read(struct tier_objects *t,
                       const struct backup_manifest_topic *topic,
                       int32_t partition, int64_t offset,
                       struct buffer *batches, int64_t *end)
{
    struct cursor c;
    cursor_init(&c, t, topic, partition);
    bool ok =
        seek(&c, offset) == OBJECT_OK && download(&c, batches) == OBJECT_OK;
    *end = c.entry.end.v;
    return ok || report(&c);
}

/* ---- checking ------------------------------------------------------------ */
bool tier_objects_verify(struct tier_objects *t,
                         const struct backup_manifest_topic *topic,
                         int32_t partition, int64_t start, int64_t end,
                         bool *missing)
{
    struct cursor c;
    struct buffer scratch = {0};
    enum object_status status = OBJECT_OK;
    bool intact = true;
    cursor_init(&c, t, topic, partition);
    for (int64_t at = start;
         at < end && at < c.list.end && status != OBJECT_UNAVAILABLE;
         at = c.entry.end.v) {
        status = seek(&c, at);
        if (status == OBJECT_OK && listing_find(&t->verified, c.key) != NULL) {
            continue;
        }
        status = status == OBJECT_OK ? download(&c, &scratch) : status;
        if (status == OBJECT_OK) {
            listing_add(&t->verified, &(struct object_info){.key = c.key});
        } else if (status == OBJECT_MISSING && missing != NULL) {
            *missing = true;
        } else {
            intact = report(&c);
        }
    }
    buffer_free(&scratch);
    return intact;
}

bool tier_objects_compare(struct tier_objects *t,
                          const struct backup_manifest_topic *older,
                          const struct backup_manifest_topic *newer,
                          int32_t partition, int64_t offset, int64_t *end,
                          bool *differs)
{
    struct cursor a, b, *larger = &a;
    enum object_status status = OBJECT_OK;
    int64_t start = newer->partitions[partition].start_offset;
    cursor_init(&a, t, older, partition);
    cursor_init(&b, t, newer, partition);
    *differs = true;
    if (offset < start || offset >= b.list.end) {
        *end = offset < start && start < a.list.end ? start : a.list.end;
        return true;
    }
    choose(&a, a.list.entries, offset);
    choose(&b, b.list.entries, offset);
    /* Only the larger entry can contain the other. */
    while (status == OBJECT_OK && strcmp(a.key, b.key) != 0 &&
           (tier_entry_is_page(&a.entry) || tier_entry_is_page(&b.entry))) {
        larger = a.entry.page_entries > b.entry.page_entries ? &a : &b;
        status = descend(larger, offset);
    }
    *end = a.entry.end.v < b.entry.end.v ? a.entry.end.v : b.entry.end.v;
    /* Without its page, the older snapshot cannot reach any object. */
    *differs = strcmp(a.key, b.key) != 0 &&
               !(status == OBJECT_MISSING && larger == &a);
    return status != OBJECT_UNAVAILABLE || report(larger);
}

static void note_generation(struct tier_objects *t, const struct uuid *id)
{
    for (int32_t i = 0; i < t->n_generations; i++) {
        if (uuid_equal(&t->generations[i], id)) {
            return;
        }
    }
    t->generations = mem_realloc(t->generations,
                                 (size_t)(t->n_generations + 1) * sizeof *id);
    t->generations[t->n_generations++] = *id;
}

/* The listing of the folder that was needed last. */
struct folder {
    char prefix[OBJECT_KEY_MAX];
    struct listing listing;
};

static enum object_status look_up(const struct cursor *c, struct folder *folder)
{
    char prefix[OBJECT_KEY_MAX];
    tier_origin_prefix(&c->entry.origin, prefix);
    if (strcmp(prefix, folder->prefix) != 0) {
        memcpy(folder->prefix, prefix, sizeof prefix);
        note_generation(c->objects, &c->entry.origin.generation);
        listing_free(&folder->listing);
        if (!bucket_list(&c->objects->bucket, prefix, &folder->listing)) {
            return OBJECT_UNAVAILABLE;
        }
    }
    const struct object_info *found = listing_find(&folder->listing, c->key);
    if (found == NULL) {
        return OBJECT_MISSING;
    }
    return found->size == tier_entry_stored_bytes(&c->entry) ? OBJECT_OK
                                                             : corrupt(c);
}

bool tier_objects_find_start(struct tier_objects *t,
                             const struct backup_manifest_topic *topic,
                             int32_t partition, int64_t *start,
                             struct found_sources *found)
{
    struct cursor c;
    struct folder folder = {0};
    int64_t first = *start;
    int64_t missing = 0;
    bool ok = true;
    cursor_init(&c, t, topic, partition);
    c.found = found;
    for (int64_t at = first; ok && at < c.list.end; at = c.entry.end.v) {
        enum object_status status = seek(&c, at);
        status = status == OBJECT_OK ? look_up(&c, &folder) : status;
        if (status == OBJECT_MISSING) {
            missing += c.entry.end.v - at;
            *start = c.entry.end.v;
        }
        ok = status == OBJECT_OK || status == OBJECT_MISSING || report(&c);
    }
    if (ok && missing > 0) {
        cli_fail(t->bucket.cli, EXIT_DONE,
                 "%.*s/%d: %s offsets %" PRId64 " to %" PRId64
                 " are missing from %s.",
                 STR_ARG(topic->name), (int)partition,
                 missing == *start - first ? "the" : "some of the", first,
                 *start - 1, t->bucket.store->url);
    }
    listing_free(&folder.listing);
    return ok;
}
