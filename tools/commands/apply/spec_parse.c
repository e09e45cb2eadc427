/* Turns a YAML tree into a spec. The document keeps the first error, so the
 * readers of single values return a harmless default after one. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "auth/scram.h"
#include "base/mem.h"
#include "config/edit_distance.h"
#include "config/listeners.h"
#include "metadata/limits.h"
#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "registry/store/settings.h"
#include "tools/commands/apply/spec.h"
#include "tools/cli/units.h"

#define SECTION_ITEMS_MAX 200000
#define NAME_BYTES_MAX INT16_MAX

static const char *const top_keys[] = {"topics", "groups", "quotas",  "acls",
                                       "roles",  "users",  "schemas", NULL};
static const char *const *const item_keys[SPEC_KINDS] = {
    [SPEC_TOPIC] = (const char *const[]){"name", "partitions",
                                         "replication-factor", "config", NULL},
    [SPEC_GROUP] = (const char *const[]){"name", "config", NULL},
    [SPEC_QUOTA] =
        (const char *const[]){"user", "client-id", "ip", "config", NULL},
    [SPEC_ACL] =
        (const char *const[]){"user", "role", "principal", "topic", "group",
                              "cluster", "transactional-id", "delegation-token",
                              "token-owner", "pattern", "operations",
                              "permission", "host", NULL},
    [SPEC_ROLE] = (const char *const[]){"name", "members", NULL},
    [SPEC_USER] = (const char *const[]){"name", "password-file", "password-env",
                                        "mechanisms", NULL},
    [SPEC_SCHEMA] = (const char *const[]){"subject", "file", "schema", "type",
                                          SPEC_COMPATIBILITY, "references",
                                          "import-paths", NULL}};
static const char *const reference_keys[] = {"name", "subject", "version",
                                             NULL};

static const struct acl_word patterns[] = {
    {"literal", ACL_LITERAL}, {"prefixed", ACL_PREFIXED}, {0}};
static const struct acl_word permissions[] = {
    {"allow", ACL_ALLOW}, {"deny", ACL_DENY}, {0}};
static const struct acl_word mechanisms[] = {
    {"SCRAM-SHA-256", SCRAM_SHA_256}, {"SCRAM-SHA-512", SCRAM_SHA_512}, {0}};
static const struct acl_word only_true[] = {{"true", 1}, {0}};

/* ---- values -------------------------------------------------------------- */
static bool expect(struct document *d, const struct element *e,
                   enum element_type type)
{
    static const char *const names[] = {"a single value",
                                        "a list, with \"- \" before each entry",
                                        "a mapping of \"key: value\" lines"};
    return e->type == type ||
           document_fail(d, e->line, "Expected %s%s%.100s.", names[type],
                         e->key != NULL ? ", as the value of " : "",
                         e->key != NULL ? e->key : "");
}

static const char *suggest_key(struct arena *a, const char *key,
                               const char *const *known)
{
    const char *nearest = known[0], *all = known[0];
    if (strcmp(key, "password") == 0) {
        return "Keep passwords out of the file: use password-file or "
               "password-env.";
    }
    if (config_key_find(CONFIG_TOPIC, key) != NULL ||
        config_key_find(CONFIG_GROUP, key) != NULL ||
        config_key_find(CONFIG_CLIENT, key) != NULL) {
        return "Indent settings below \"config:\".";
    }
    while (*++known != NULL) {
        all = arena_printf(a, "%s, %s", all, *known);
        if (edit_distance(key, *known) < edit_distance(key, nearest)) {
            nearest = *known;
        }
    }
    return edit_distance(key, nearest) <= 2
               ? arena_printf(a, "Did you mean %s?", nearest)
               : arena_printf(a, "Expected one of: %s.", all);
}

/* Keys that begin with x- are ignored, so that they can hold anchors and notes.
 */
static bool check_keys(struct document *d, const struct element *map,
                       const char *const *known)
{
    if (!expect(d, map, ELEMENT_MAP)) {
        return false;
    }
    for (const struct element *e = map->first; e != NULL; e = e->next) {
        const char *const *key = known;
        while (*key != NULL && strcmp(*key, e->key) != 0) {
            key++;
        }
        if (*key == NULL && strncmp(e->key, "x-", 2) != 0) {
            return document_fail(d, e->line, "Unknown key \"%.100s\". %s",
                                 e->key, suggest_key(d->arena, e->key, known));
        }
    }
    return true;
}

/* Returns NULL if the key is absent. */
static char *read_text(struct document *d, const struct element *map,
                       const char *key, size_t max)
{
    const struct element *e = element_member(map, key);
    if (e != NULL && expect(d, e, ELEMENT_TEXT) &&
        (e->text[0] == '\0' || strlen(e->text) > max)) {
        document_fail(d, e->line, "The value of %s must have 1 to %zu bytes.",
                      key, max);
    }
    return e != NULL ? e->text : NULL;
}

static const char *read_name(struct document *d, const struct element *map,
                             size_t max)
{
    const char *name = read_text(d, map, "name", max);
    if (name == NULL) {
        document_fail(d, map->line, "The entry has no name.");
    }
    return name != NULL ? name : "";
}

static int read_count(struct document *d, const struct element *map,
                      const char *key, int max)
{
    const struct element *e = element_member(map, key);
    char *end = NULL;
    long n = e != NULL ? strtol(e->text, &end, 10) : 0;
    if (e != NULL && (*end != '\0' || n < 1 || n > max)) {
        document_fail(d, e->line,
                      "Invalid value \"%.100s\" for %s: it must be a whole "
                      "number from 1 to %d.",
                      e->text, key, max);
        return 0;
    }
    return (int)n;
}

/* DescribeConfigs, DESCRIBE_CONFIGS and describe-configs are the same word. */
static bool same_word(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += *a == '-' || *a == '_';
        b += *b == '-';
        if (*a == '\0' ||
            tolower((unsigned char)*a) != tolower((unsigned char)*b)) {
            return *a == *b;
        }
    }
}

/* The first word is the default, which applies if `e` is NULL. */
static uint8_t read_word(struct document *d, const struct element *e,
                         const struct acl_word *words)
{
    const char *all = words->text;
    for (const struct acl_word *w = words; w->text != NULL; w++) {
        if (e == NULL || same_word(e->text, w->text)) {
            return (uint8_t)w->number;
        }
    }
    if (e != NULL && d->error_line == 0) {
        for (const struct acl_word *w = words + 1; w->text != NULL; w++) {
            all = arena_printf(d->arena, "%s, %s", all, w->text);
        }
        document_fail(d, e->line,
                      "Invalid value \"%.100s\". Expected one of: %s.", e->text,
                      all);
    }
    return (uint8_t)words->number;
}

/* Reads a word or a list of words, and returns one bit for each. */
static unsigned read_words(struct document *d, const struct element *list,
                           const struct acl_word *words)
{
    unsigned set = 0;
    if (list == NULL || list->type != ELEMENT_LIST) {
        return list == NULL ? 0 : 1U << read_word(d, list, words);
    }
    for (const struct element *e = list->first; e != NULL; e = e->next) {
        set |= 1U << read_word(d, e, words);
    }
    return set;
}

/* ---- settings ------------------------------------------------------------ */
static const char *join(struct document *d, const struct element *list)
{
    struct buffer joined = {0};
    for (const struct element *e = list->first;
         e != NULL && expect(d, e, ELEMENT_TEXT); e = e->next) {
        buffer_append(&joined, e->text, strlen(e->text));
        buffer_append(&joined, ",", e->next != NULL);
    }
    buffer_append(&joined, "", 1);
    const char *text = arena_copy(d->arena, joined.data, joined.size);
    buffer_free(&joined);
    return text;
}

static bool read_setting(struct document *d, const struct element *e,
                         struct spec_item *item)
{
    const struct spec_section *section = &spec_sections[item->kind];
    const struct config_key *key = config_key_find(section->scope, e->key);
    char why[512];
    if (key == NULL) {
        const char *nearest = config_key_nearest(section->scope, e->key);
        return document_fail(
            d, e->line, "Unknown %s setting \"%.100s\".%s", section->noun,
            e->key,
            nearest != NULL
                ? arena_printf(d->arena, " Did you mean %s?", nearest)
                : "");
    }
    if (e->null) {
        return document_fail(d, e->line,
                             "%s has no value. To reset it, remove the line "
                             "and use --prune settings.",
                             key->name);
    }
    bool is_list = key->type == CONFIG_LIST && e->type == ELEMENT_LIST;
    if (!is_list && !expect(d, e, ELEMENT_TEXT)) {
        return false;
    }
    const char *text = is_list ? join(d, e) : e->text;
    int64_t number;
    if (units_convert(key->name, text, &number)) {
        text = arena_printf(d->arena, "%lld", (long long)number);
    }
    if (config_value_check(key, text, why, sizeof why) != ERR_OK) {
        return document_fail(d, e->line, "%s", why);
    }
    char *value = config_value_spell(key, text);
    item->settings[item->n_settings++] = (struct spec_setting){
        .key = key->name, .value = arena_strdup(d->arena, value)};
    mem_free(value);
    return true;
}

static void read_settings(struct document *d, const struct element *config,
                          struct spec_item *item)
{
    size_t n = 0;
    if (config == NULL || config->null || !expect(d, config, ELEMENT_MAP)) {
        return;
    }
    for (const struct element *e = config->first; e != NULL; e = e->next) {
        n++;
    }
    item->settings = arena_array(d->arena, n, sizeof *item->settings);
    const struct element *e = config->first;
    while (e != NULL && read_setting(d, e, item)) {
        e = e->next;
    }
}

/* ---- entries ------------------------------------------------------------- */
static void read_topic(struct document *d, const struct element *map,
                       struct spec_item *item)
{
    item->name = read_name(d, map, TOPIC_NAME_MAX);
    if (!topic_name_is_valid(item->name, strlen(item->name))) {
        document_fail(d, map->line,
                      "Invalid topic name \"%.250s\": use only a-z, A-Z, 0-9, "
                      "'.', '_' and '-'.",
                      item->name);
    }
    item->partitions = read_count(d, map, "partitions", LIMIT_TOPIC_PARTITIONS);
    item->replicas =
        read_count(d, map, "replication-factor", GROUP_REPLICAS_MAX);
}

static void read_quota(struct document *d, const struct element *map,
                       struct spec_item *item)
{
    struct quota_entity e = {0};
    bool *present[] = {&e.has_user, &e.has_client, &e.has_address};
    struct wire_str *parts[] = {&e.user, &e.client, &e.address};
    char name[QUOTA_ENTITY_TEXT] = "";
    for (int i = 0; i < SPEC_QUOTA_PARTS; i++) {
        const char *text =
            read_text(d, map, spec_quota_keys[i], QUOTA_NAME_MAX);
        *present[i] = text != NULL;
        *parts[i] = wire_str_of(
            text == NULL || strcmp(text, SPEC_QUOTA_DEFAULT) == 0 ? "" : text);
    }
    if (e.has_address == (e.has_user || e.has_client) ||
        !quota_entity_write(&e, name)) {
        document_fail(
            d, map->line,
            "A quota needs a user, a client-id, both of them, or only an ip.");
    } else if (e.address.n > 0 && !config_is_address(e.address.p)) {
        document_fail(
            d, map->line,
            "The ip of a quota must be an address, such as 10.0.0.7.");
    }
    item->name = arena_strdup(d->arena, name);
}

static void read_user(struct document *d, const struct element *map,
                      struct spec_item *item)
{
    unsigned set = read_words(d, element_member(map, "mechanisms"), mechanisms);
    item->name = read_name(d, map, SCRAM_USER_MAX);
    item->password_file = read_text(d, map, "password-file", PATH_MAX);
    item->password_env = read_text(d, map, "password-env", PATH_MAX);
    if (item->password_file != NULL && item->password_env != NULL) {
        document_fail(d, map->line,
                      "Specify password-file or password-env, not both.");
    }
    item->settings = arena_array(d->arena, 2, sizeof *item->settings);
    for (const struct acl_word *w = mechanisms; w->text != NULL; w++) {
        if (set >> w->number & 1) {
            item->settings[item->n_settings++] =
                (struct spec_setting){.key = w->text, .value = ""};
        }
    }
}

static bool read_resource(struct document *d, const struct element *map,
                          struct acl *acl)
{
    int n = 0;
    for (const struct acl_word *w = acl_resources; w->text != NULL; w++) {
        char *name =
            read_text(d, map, spec_resource_key(w->number), ACL_TEXT_MAX + 1);
        if (name != NULL) {
            acl->resource = (uint8_t)w->number;
            acl->name = w->number == ACL_CLUSTER ? ACL_CLUSTER_NAME : name;
            n++;
        }
    }
    (void)read_word(d, element_member(map, "cluster"), only_true);
    if (n != 1) {
        document_fail(d, map->line,
                      "An ACL needs exactly one resource, such as \"topic: "
                      "NAME\", \"group: NAME\" or \"cluster: true\".");
    }
    return n == 1;
}

/* With `user` or `role`, the rules of `flotilla acl` apply. With `principal`,
 * the ACL is taken exactly as written, like one from Kafka's tools. */
static bool read_acl(struct document *d, const struct element *map,
                     struct acl *acl)
{
    const struct element *pattern = element_member(map, "pattern");
    char *user = read_text(d, map, "user", ACL_TEXT_MAX);
    char *role = read_text(d, map, "role", ACL_TEXT_MAX);
    char *principal = read_text(d, map, "principal", ACL_TEXT_MAX);
    char *host = read_text(d, map, "host", ACL_TEXT_MAX);
    acl->principal = role != NULL ? arena_printf(d->arena, PRINCIPAL_ROLE "%s",
                                                 acl_input_role(role))
                     : user != NULL ? user
                                    : principal;
    acl->host = host != NULL ? host : "*";
    acl->pattern = read_word(d, pattern, patterns);
    acl->permission =
        read_word(d, element_member(map, "permission"), permissions);
    if ((user != NULL) + (role != NULL) + (principal != NULL) != 1) {
        return document_fail(
            d, map->line, "An ACL needs either a user, a role or a principal.");
    }
    if (!read_resource(d, map, acl)) {
        return false;
    }
    const char *why = principal == NULL ? acl_input_read(acl, d->arena) : NULL;
    if (principal != NULL &&
        (pattern == NULL || strchr(principal, ':') == NULL)) {
        why =
            "A principal must be TYPE:NAME, and needs a pattern. For an "
            "ordinary ACL, write \"user: NAME\".";
    } else if (pattern != NULL &&
               acl->pattern != read_word(d, pattern, patterns)) {
        why =
            "The * in the resource name contradicts the pattern. Remove one of "
            "them.";
    } else if (strlen(acl->name) > ACL_TEXT_MAX) {
        why = "The resource name is too long.";
    }
    return why == NULL || document_fail(d, map->line, "%s", why);
}

static void add_acls(struct spec *s, struct document *d,
                     const struct element *map, struct spec_item item)
{
    unsigned set =
        read_words(d, element_member(map, "operations"), acl_operations);
    if (set == 0) {
        document_fail(d, map->line,
                      "An ACL needs operations, such as [read, write].");
    }
    if (!read_acl(d, map, &item.acl) || d->error_line != 0) {
        return;
    }
    item.role_as_user =
        element_member(map, "user") != NULL && spec_role(&item) != NULL;
    for (const struct acl_word *w = acl_operations; w->text != NULL; w++) {
        item.acl.operation = (uint8_t)w->number;
        if ((set >> w->number & 1) == 0) {
            continue;
        }
        if (acl_is_membership(&item.acl)) {
            document_fail(d, map->line,
                          "This ACL would add a member to a role. List the "
                          "member below \"roles:\" instead.");
            return;
        }
        spec_add(s, item);
    }
}

static void add_members(struct spec *s, struct document *d,
                        const struct element *map, struct spec_item item)
{
    const char *role = read_name(d, map, ACL_TEXT_MAX);
    const struct element *list = element_member(map, "members");
    if (list == NULL || list->null) {
        document_fail(d, map->line,
                      "A role needs a list of members, such as [alice, "
                      "Group:Finance], or [] for none.");
        return;
    }
    if (!expect(d, list, ELEMENT_LIST)) {
        return;
    }
    const char *name = acl_input_role(role);
    buffer_append(&s->roles, (const void *)&name, sizeof name);
    for (const struct element *e = list->first; e != NULL && d->error_line == 0;
         e = e->next) {
        const char *why =
            e->type == ELEMENT_TEXT
                ? acl_input_member(role, e->text, &item.acl, d->arena)
                : "A member is NAME, User:NAME or Group:NAME, without a space "
                  "after the colon.";
        item.line = e->line;
        if (why != NULL) {
            document_fail(d, e->line, "%s", why);
        } else {
            spec_add(s, item);
        }
    }
}

/* Returns NULL if the key is absent. */
static const char *read_choice(struct document *d, const struct element *map,
                               const char *key, const char *choices)
{
    const char *text = read_text(d, map, key, NAME_BYTES_MAX);
    const char *word =
        text != NULL ? schema_choice(d->arena, text, choices) : NULL;
    if (text != NULL && word == NULL) {
        document_fail(d, element_member(map, key)->line,
                      "Invalid value \"%.100s\". Expected one of: %s.", text,
                      choices);
    }
    return word;
}

static const char *read_subject(struct document *d, const struct element *map)
{
    const char *subject = read_text(d, map, "subject", NAME_BYTES_MAX);
    if (subject == NULL) {
        document_fail(d, map->line, "The entry has no subject.");
    }
    return subject != NULL ? subject : "";
}

/* Returns the first entry of the list, and in `*n` how many it has. */
static const struct element *read_list(struct document *d,
                                       const struct element *map,
                                       const char *key, size_t *n)
{
    const struct element *list = element_member(map, key);
    *n = 0;
    if (list == NULL || list->null || !expect(d, list, ELEMENT_LIST)) {
        return NULL;
    }
    for (const struct element *e = list->first; e != NULL; e = e->next) {
        ++*n;
    }
    return list->first;
}

static void read_references(struct document *d, const struct element *map,
                            struct schema_draft *draft)
{
    size_t n;
    const struct element *e = read_list(d, map, "references", &n);
    draft->references = arena_array(d->arena, n, sizeof *draft->references);
    for (; e != NULL && check_keys(d, e, reference_keys); e = e->next) {
        struct schema_reference *r = &draft->references[draft->n_references++];
        r->name = read_name(d, e, NAME_BYTES_MAX);
        r->subject = read_subject(d, e);
        r->version = read_count(d, e, "version", INT32_MAX);
    }
    e = read_list(d, map, "import-paths", &n);
    draft->import_paths =
        (const char **)arena_array(d->arena, n + 1, sizeof(char *));
    for (n = 0; e != NULL && expect(d, e, ELEMENT_TEXT); e = e->next) {
        draft->import_paths[n++] = e->text;
    }
}

static void read_schema(struct document *d, const struct element *map,
                        struct spec_item *item)
{
    struct schema_draft *draft = arena_zalloc(d->arena, sizeof *draft);
    item->draft = draft;
    item->name = draft->subject = read_subject(d, map);
    draft->file = read_text(d, map, "file", PATH_MAX);
    draft->text = read_text(d, map, "schema", DOCUMENT_BYTES_MAX);
    draft->type = read_choice(d, map, "type", SCHEMA_TYPES);
    if ((draft->file == NULL) == (draft->text == NULL)) {
        document_fail(
            d, map->line,
            "A schema needs either a file, or its text after \"schema: |\".");
    }
    read_references(d, map, draft);
    const struct spec_setting level = {
        .key = SPEC_COMPATIBILITY,
        .value = read_choice(d, map, SPEC_COMPATIBILITY, REGISTRY_LEVELS)};
    item->settings = arena_copy(d->arena, &level, sizeof level);
    item->n_settings = level.value != NULL;
}

static void add_entry(struct spec *s, struct document *d, enum spec_kind kind,
                      const struct element *map)
{
    struct spec_item item = {.kind = kind, .file = d->file, .line = map->line};
    if (spec_is_acl(&item)) {
        (kind == SPEC_ACL ? add_acls : add_members)(s, d, map, item);
        return;
    }
    if (kind == SPEC_TOPIC) {
        read_topic(d, map, &item);
    } else if (kind == SPEC_QUOTA) {
        read_quota(d, map, &item);
    } else if (kind == SPEC_USER) {
        read_user(d, map, &item);
    } else if (kind == SPEC_SCHEMA) {
        read_schema(d, map, &item);
    } else {
        item.name = read_name(d, map, NAME_BYTES_MAX);
    }
    read_settings(d, element_member(map, "config"), &item);
    spec_add(s, item);
}

static void add_section(struct spec *s, struct document *d, enum spec_kind kind)
{
    const struct element *list =
        element_member(d->root, spec_sections[kind].key);
    size_t max =
        kind == SPEC_ACL || kind == SPEC_ROLE ? LIMIT_ACLS : SECTION_ITEMS_MAX;
    if (list == NULL || list->null || !expect(d, list, ELEMENT_LIST)) {
        return;
    }
    s->has_section[kind] = true;
    for (const struct element *e = list->first;
         e != NULL && d->error_line == 0 && check_keys(d, e, item_keys[kind]);
         e = e->next) {
        add_entry(s, d, kind, e);
        if (spec_count(s, kind) > max) {
            document_fail(d, e->line, "The file has more than %zu %s.", max,
                          kind == SPEC_ROLE ? "members" : list->key);
        }
    }
}

/* Orders two items of the files as they were read. The files before `d` agree
 * with each other, so the later item is in `d`. */
static void order_items(const struct document *d,
                        const struct spec_item **earlier,
                        const struct spec_item **later)
{
    const struct spec_item *a = *earlier, *b = *later;
    if (a->file == b->file ? a->line > b->line : a->file == d->file) {
        *earlier = b;
        *later = a;
    }
}

static const char *place_of(const struct document *d,
                            const struct spec_item *item)
{
    return item->file == d->file ? arena_printf(d->arena, "line %d", item->line)
                                 : arena_printf(d->arena, "line %d of %.200s",
                                                item->line, item->file);
}

/* Overlapping entries of ACLs and roles are harmless. Any other repeated entry
 * is an error. */
static void remove_duplicates(struct spec *s, struct document *d,
                              enum spec_kind kind)
{
    size_t kept = 0;
    for (size_t i = 0; i < spec_count(s, kind) && d->error_line == 0; i++) {
        const struct spec_item *item = spec_at(s, kind, i);
        const struct spec_item *last =
            kept > 0 ? spec_at(s, kind, kept - 1) : NULL;
        if (last == NULL || strcmp(last->name, item->name) != 0) {
            *spec_at(s, kind, kept++) = *item;
        } else if (!spec_is_acl(item)) {
            order_items(d, &last, &item);
            document_fail(d, item->line,
                          "Duplicate %s %.250s: it is already on %s.",
                          spec_sections[kind].noun, spec_label(item, d->arena),
                          place_of(d, last));
        }
    }
    s->items[kind].size = kept * sizeof(struct spec_item);
}

/* As in Kafka, topic names must differ in more than '.' and '_'. Brokers
 * validate each batch alone, and would miss a collision between batches. */
static void check_collisions(const struct spec *s, struct document *d)
{
    struct spec folded = {0};
    for (size_t i = 0; i < spec_count(s, SPEC_TOPIC); i++) {
        const struct spec_item *topic = spec_at(s, SPEC_TOPIC, i);
        char *name = arena_strdup(&folded.arena, topic->name);
        for (char *dot = name; (dot = strchr(dot, '.')) != NULL;) {
            *dot = '_';
        }
        spec_add(&folded, (struct spec_item){.kind = SPEC_TOPIC,
                                             .name = name,
                                             .file = topic->file,
                                             .line = topic->line});
    }
    spec_sort(&folded);
    for (size_t i = 1; i < spec_count(&folded, SPEC_TOPIC); i++) {
        const struct spec_item *a = spec_at(&folded, SPEC_TOPIC, i - 1),
                               *b = a + 1;
        if (strcmp(a->name, b->name) == 0) {
            order_items(d, &a, &b);
            document_fail(d, b->line,
                          "The topic collides with the one on %s: names must "
                          "differ in more than '.' and '_'.",
                          place_of(d, a));
        }
    }
    spec_free(&folded);
}

bool spec_parse(struct spec *s, const char *file, const char *text, size_t size,
                struct document *d)
{
    *d = (struct document){.arena = &s->arena, .file = file};
    if (document_parse(d, text, size) && d->root != NULL &&
        check_keys(d, d->root, top_keys)) {
        for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
            add_section(s, d, kind);
        }
        spec_sort(s);
        for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
            remove_duplicates(s, d, kind);
        }
        check_collisions(s, d);
    }
    return d->error_line == 0;
}

/* ---- recognizing a file -------------------------------------------------- */
/* Other tools' files have `roles` and `rules` too, so roles count only with
 * members. */
static bool has_members(const struct element *list)
{
    for (const struct element *e = list->first; e != NULL; e = e->next) {
        if (e->type == ELEMENT_MAP && element_member(e, "members") != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_roles_key(const char *key)
{
    return strcmp(key, spec_sections[SPEC_ROLE].key) == 0;
}

static bool resembles_section(const struct element *e)
{
    bool has_entries = e->type == ELEMENT_LIST && e->first != NULL &&
                       e->first->type == ELEMENT_MAP;
    for (const char *const *key = top_keys; *key != NULL; key++) {
        if ((strcasecmp(e->key, *key) == 0 ||
             (has_entries && edit_distance(e->key, *key) <= 2)) &&
            (!is_roles_key(*key) || has_members(e))) {
            return true;
        }
    }
    return false;
}

static bool has_section(const struct element *map)
{
    for (const struct element *e = map->first;
         map->type == ELEMENT_MAP && e != NULL; e = e->next) {
        if (resembles_section(e)) {
            return true;
        }
    }
    return false;
}

enum spec_likeness spec_likeness(const char *text, size_t size)
{
    struct arena a = {0};
    struct document d = {.arena = &a, .file = ""};
    enum spec_likeness result = SPEC_UNLIKELY;
    if (!document_parse(&d, text, size)) {
        for (const char *const *key = top_keys; *key != NULL; key++) {
            if (memmem(text, size, *key, strlen(*key)) != NULL &&
                (!is_roles_key(*key) ||
                 memmem(text, size, "members", strlen("members")) != NULL)) {
                result = SPEC_POSSIBLE;
            }
        }
    } else if (d.root != NULL && d.root->type == ELEMENT_LIST) {
        for (const struct element *e = d.root->first; e != NULL; e = e->next) {
            result = has_section(e) ? SPEC_LIKELY : result;
        }
    } else if (d.root != NULL && has_section(d.root)) {
        result = SPEC_LIKELY;
    }
    arena_free(&a);
    return result;
}
