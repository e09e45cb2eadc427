/* Random operations against models: of the tree with its copies, and of the
 * registry, whose topic is compacted and replayed at random. */
#include "base/prng.h"
#include "registry/store/settings.h"
#include "registry/store/tree.h"
#include "tests/unit/registry/store_world.h"
#include "tests/unit/support/runner/test.h"

static struct prng prng;

static int below(int n)
{
    return (int)(prng_next(&prng) % (uint64_t)n);
}

/* ---- the tree ------------------------------------------------------------ */
#define KEYS 3000

struct number {
    struct tree_item item;
    int key, value;
};
struct copy {
    struct tree tree;
    int values[KEYS]; /* 0: absent */
};

static int compare_numbers(const void *a, const void *b)
{
    return ((const struct number *)a)->key - ((const struct number *)b)->key;
}

static bool count(void *arg, const void *item)
{
    (void)item;
    ++*(int *)arg;
    return true;
}

static void check_copy(const struct copy *c)
{
    const struct number *at = tree_after(&c->tree, &(struct number){.key = -1});
    const struct number *before = NULL;
    int n = 0, visited = 0;
    bool equal = true;
    for (struct number key = {0}; key.key < KEYS; key.key++) {
        if (c->values[key.key] != 0) {
            equal &= at != NULL && at->value == c->values[key.key];
            before = at;
            at = tree_after(&c->tree, &key);
            n += key.key <= KEYS / 2;
        }
        equal &= tree_at_or_before(&c->tree, &key) == before;
    }
    tree_visit_down(&c->tree, &(struct number){.key = KEYS / 2}, count,
                    &visited);
    ck_assert(equal && at == NULL && visited == n);
}

TEST_CASE("store_model", .timeout = 120, .setup = world_open,
          .teardown = world_close);

TEST(test_tree__copies_do_not_change)
{
    static struct copy tree = {.tree.compare = compare_numbers}, copies[4];
    prng_seed(&prng, 1);
    for (int step = 1; step <= 60000; step++) {
        struct number *n = tree_item_new(sizeof *n);
        bool growing = step / 15000 % 2 == 0;
        n->key = growing ? below(KEYS) : step % KEYS;
        n->value = tree.values[n->key] = growing && below(8) > 0 ? step : 0;
        if (n->value != 0) {
            tree_put(&tree.tree, n);
        } else {
            tree_remove(&tree.tree, n);
        }
        tree_item_release(n);
        if (step % 500 == 0) {
            struct copy *c = &copies[below(4)];
            check_copy(c);
            tree_free(&c->tree);
            *c = tree;
            c->tree = tree_copy(&tree.tree);
        }
    }
    tree_free(&tree.tree);
    for (int i = 0; i < 4; i++) {
        check_copy(&copies[i]);
        tree_free(&copies[i].tree);
    }
}

/* ---- the registry -------------------------------------------------------- */
#define SUBJECTS 4
#define SCHEMAS 6
#define STEPS 400

static const char *const subjects[SUBJECTS] = {"a", "ab", ":.x:a", ":.x:b"};

static struct {
    struct slot {
        int schema; /* 0: no such version */
        int id;
        bool deleted;
    } versions[SUBJECTS][STEPS + 1];
    int highest_id[2];
    bool read_only[SUBJECTS];
} model;

static int highest_version(int subject, bool deleted)
{
    int v = STEPS;
    while (v > 0 && (model.versions[subject][v].schema == 0 ||
                     (model.versions[subject][v].deleted && !deleted))) {
        v--;
    }
    return v;
}

/* The id that the schema has in the subject's context, or else a new one. */
static int id_for(int subject, int n)
{
    int context = subject / 2;
    for (int s = 2 * context; s < 2 * context + 2; s++) {
        for (int v = 1; v <= STEPS; v++) {
            if (model.versions[s][v].schema == n) {
                return model.versions[s][v].id;
            }
        }
    }
    return ++model.highest_id[context];
}

/* Rewrites the last record's key as an old registry would have. */
static void respell(int subject, int version)
{
    struct logged *log = (void *)world.log.data;
    struct logged *last = &log[world.log.size / sizeof *log - 1];
    last->record.key =
        quoted(TEXT("{'subject':'%s','version':%d,'keytype':'SCHEMA'}",
                    subjects[subject], version));
    compact_before(0);
}

static void step_register(int subject)
{
    struct slot *versions = model.versions[subject], *old = NULL;
    int n = 1 + below(SCHEMAS), next = highest_version(subject, true) + 1;
    int id = post(subjects[subject], body(n));
    for (int v = 1; v < next; v++) {
        old = versions[v].schema == n ? &versions[v] : old;
    }
    if (old != NULL && !old->deleted) {
        ck_assert(id == old->id && world.last.n_records == 0);
    } else if (model.read_only[subject]) {
        ck_assert_int_eq(id, -42205);
    } else {
        versions[next] = (struct slot){n, id_for(subject, n), false};
        ck_assert(id == versions[next].id && world.last.version == next);
        if (old != NULL) {
            old->schema = 0;
        } else if (below(3) == 0) {
            respell(subject, next);
        }
    }
}

static void step_delete(int subject, int version, bool permanent)
{
    struct slot *versions = model.versions[subject];
    int highest = highest_version(subject, true);
    bool exists = version == 0 ? highest > 0 : versions[version].schema != 0;
    bool deleted = version == 0 ? highest_version(subject, false) == 0
                                : versions[version].deleted;
    bool allowed = exists && deleted == permanent && !model.read_only[subject];
    ck_assert((drop(subjects[subject], version, permanent) == REGISTRY_OK) ==
              allowed);
    for (int v = 1; allowed && v <= highest; v++) {
        if (version == 0 || v == version) {
            versions[v].deleted = true;
            versions[v].schema = permanent ? 0 : versions[v].schema;
        }
    }
}

static void step_mode(int subject)
{
    model.read_only[subject] = below(4) == 0;
    (void)send_body(
        model.read_only[subject] ? REGISTRY_SET_MODE : REGISTRY_DELETE_MODE,
        subjects[subject], "{'mode':'READONLY'}");
}

static bool has_slot(int subject, int version)
{
    const struct slot *slot = &model.versions[subject][version];
    const struct registry_version *v = version_of(subjects[subject], version);
    if (v == NULL || slot->schema == 0) {
        return v == NULL && slot->schema == 0;
    }
    const struct registry_version *by_id = registry_next_of_id(
        world.state, subject_context(v->subject), v->id, NULL);
    const char *text = TEXT("%.*s", REGISTRY_STR(by_id->schema->text));
    return v->id == slot->id && v->deleted == slot->deleted &&
           strstr(text, TEXT("f%d", slot->schema)) != NULL;
}

static void check_state(void)
{
    int64_t n = 0;
    bool equal = true;
    for (int s = 0; s < SUBJECTS; s++) {
        for (int v = highest_version(s, true); v > 0; v--) {
            equal &= has_slot(s, v);
            n += model.versions[s][v].schema != 0;
        }
        const struct registry_version *latest = registry_find(
            world.state, wire_str_of(subjects[s]), REGISTRY_LATEST, false);
        equal &= highest_version(s, false) == (latest ? latest->version : 0);
    }
    const struct registry_stats *stats = registry_state_stats(world.state);
    ck_assert(equal && stats->versions == n && stats->unreadable == 0 &&
              stats->id_conflicts == 0);
}

TEST(test_registry__equals_its_model_after_compaction, 0, 12)
{
    prng_seed(&prng, (uint64_t)_i);
    memset(&model, 0, sizeof model);
    for (int step = 0; step < STEPS; step++) {
        int subject = below(SUBJECTS), choice = below(20);
        if (choice < 7) {
            step_register(subject);
        } else if (choice < 17) {
            step_delete(subject,
                        below(2) * below(highest_version(subject, true) + 2),
                        below(2));
        } else if (choice < 18) {
            step_mode(subject);
        } else {
            compact_before(below((int)world.end + 1));
        }
        check_state();
    }
}
