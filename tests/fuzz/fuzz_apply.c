/* Files of `flotilla apply`. The input is the YAML text. */
#include "tests/fuzz/fuzz.h"
#include "tools/commands/apply/diff.h"

static void check_round_trip(const struct spec *s)
{
    const struct diff_prune all = {
        {true, true, true, true, true, true, true}, true, ""};
    struct spec again = {0};
    struct buffer text = {0};
    struct document document;
    struct diff d = {.wanted = &again, .current = s, .prune = &all};
    spec_write(s, &text);
    FUZZ_CHECK(spec_parse(&again, "export", (const char *)text.data, text.size,
                          &document));
    diff_compute(&d);
    for (enum diff_action action = 0; action < DIFF_ACTIONS; action++) {
        FUZZ_CHECK(diff_count(&d, action) == 0);
    }
    diff_free(&d);
    buffer_free(&text);
    spec_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct spec s = {0};
    struct document d;
    if (spec_parse(&s, "input", (const char *)data, size, &d)) {
        check_round_trip(&s);
    } else {
        FUZZ_CHECK(d.error_line > 0 && d.error[0] != '\0');
    }
    spec_free(&s);
    return 0;
}

void fuzz_seeds(void)
{
    static const char topics[] =
        "x-base: &base {partitions: 3, replication-factor: 3}\n"
        "topics:\n"
        "- <<: [*base]\n"
        "  name: orders\n"
        "  config: {cleanup.policy: [compact], retention.ms: -1}\n"
        "groups: [{name: g, config: {share.delivery.time.header: at}}]\n";
    static const char security[] =
        "users: [{name: a, password-env: A, mechanisms: SCRAM-SHA-512}]\n"
        "quotas: [{user: <default>, config: {request_percentage: .5}}]\n"
        "acls:\n"
        "- {user: a, group: g*, operations: [read], host: 10.0.0.0/8}\n"
        "- {principal: 'G:b', cluster: true, pattern: literal,\n"
        "   operations: all, permission: deny}\n";
    static const char schemas[] =
        "schemas:\n"
        "- {subject: a, file: a.proto, import-paths: [p], compatibility: "
        "full}\n"
        "- subject: b\n"
        "  references: [{name: a.proto, subject: a, version: 2}]\n"
        "  schema: |\n"
        "    import 'a.proto';\n";
    static const char roles[] =
        "roles:\n"
        "- {name: a, members: [b, 'User:Role:c', 'Group:/d e']}\n"
        "- {name: 'Role:User:f', members: [b]}\n"
        "acls:\n"
        "- {role: a, topic: t, operations: read}\n"
        "- {user: 'User:Role:a', topic: t, operations: read}\n";
    fuzz_seed("roles", roles, sizeof roles - 1);
    fuzz_seed("schemas", schemas, sizeof schemas - 1);
    fuzz_seed("topics", topics, sizeof topics - 1);
    fuzz_seed("security", security, sizeof security - 1);
}
