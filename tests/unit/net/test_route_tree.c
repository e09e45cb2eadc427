/* Splitting, merging and failing every version of every routed API. */
#include "net/route/rules.h"
#include "net/route/tree.h"
#include "schema/apis.h"
#include "tests/unit/support/runner/test.h"

#define ERROR 6
#define WIDTH 3

static struct arena arena;
static struct tree_shape in, out;

/* Gives each node WIDTH children, whose keys differ from their siblings'. */
static void fill(int depth, uint8_t *node)
{
    static const char names[] = "abc";
    const struct codec_field *list = in.levels[depth].children;
    const int32_t n = WIDTH;
    if (list == NULL || depth == TREE_DEPTH_MAX) {
        return;
    }
    const struct tree_level *level = &in.levels[depth + 1];
    uint8_t *child = arena_array(&arena, WIDTH, codec_element_size(list));
    memcpy(node + list->offset, &child, sizeof child);
    memcpy(node + list->count_offset, &n, sizeof n);
    for (int i = 0; i < WIDTH; i++, child += codec_element_size(list)) {
        struct wire_str name = {&names[i], 1};
        if (level->key_kind == CODEC_STRING) {
            memcpy(child + level->key_offset, &name, sizeof name);
        } else {
            child[level->key_offset] = (uint8_t)i;
        }
        fill(depth + 1, child);
    }
}

static const char *text_of(const struct codec_api *api, const void *response)
{
    char *text = arena_alloc(&arena, 16384);
    ck_assert_uint_lt(
        codec_print(api->response, response, in.version, text, 16384), 16384);
    return text;
}

/* Checks that the request has the fields by which relay.c routes it. */
static void check_keys(const struct route_rule *rule, const void *request)
{
    if (rule->owner == OWNER_LEADER) {
        enum codec_kind topic = in.levels[rule->depth - 1].key_kind;
        ck_assert(topic == CODEC_STRING || topic == CODEC_UUID);
        ck_assert_int_eq(in.levels[rule->depth].key_kind, CODEC_I32);
    } else if (rule->owner == OWNER_GROUP_COORDINATOR && rule->depth == 0) {
        ck_assert_ptr_nonnull(tree_field(&in, request, "group_id"));
    } else if (rule->owner != OWNER_EVERY_BROKER) {
        ck_assert_int_eq(in.levels[rule->depth].key_kind, CODEC_STRING);
    }
}

/* Deals the items to WIDTH brokers, fails each part, and merges the results. */
static const void *fail_in_parts(int depth, const void *request)
{
    struct tree_subset parts[WIDTH] = {0};
    struct tree_path path = {.nodes = {request}};
    struct tree_union all = {.shape = &out, .arena = &arena, .depth = depth};
    for (int i = 0; tree_next(&in, depth, &path); i++) {
        tree_subset_add(&parts[i % WIDTH], &in, depth, &path, &arena);
    }
    for (int i = 0; i < WIDTH; i++) {
        void *part =
            tree_failure(&in, &out, depth, parts[i].nodes[0], ERROR, &arena);
        path = (struct tree_path){.nodes = {part}};
        tree_union_begin(&all, part);
        while (tree_next(&out, depth, &path)) {
            tree_union_add(&all, &path);
        }
    }
    tree_union_end(&all);
    return all.message;
}

static void check_version(const struct codec_api *api,
                          const struct route_rule *rule, int version)
{
    void *request = arena_zalloc(&arena, api->request->body->size);
    tree_shape_of(api->request, version, &in);
    tree_shape_of(api->response, version, &out);
    fill(0, request);
    check_keys(rule, request);
    const char *whole = text_of(
        api, tree_failure(&in, &out, rule->depth, request, ERROR, &arena));
    ck_assert_msg(strstr(whole, "error_code\":6") != NULL, "%s %d", api->name,
                  version);
    if (rule->depth > 0) {
        ck_assert_msg(strcmp(whole, text_of(api, fail_in_parts(rule->depth,
                                                               request))) == 0,
                      "%s %d", api->name, version);
    }
    arena_free(&arena);
}

TEST_CASE("all");

TEST(test_parts__merge_to_the_response_of_the_whole)
{
    int checked = 0;
    for (int i = 0; i < codec_n_apis; i++) {
        const struct codec_api *api = &codec_apis[i];
        for (int16_t v = 0; v <= api->serve_max; v++) {
            const struct route_rule *rule = route_rule_find(api->key, v);
            if (rule != NULL && v >= api->serve_min) {
                check_version(api, rule, v);
                checked++;
            }
        }
    }
    ck_assert_int_gt(checked, 140);
}
