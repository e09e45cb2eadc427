#include "net/usage/client_notes.h"

#include "net/usage/topic_clients.h"

#define PART_LIMIT 1000
#define VERSION(major, minor, patch) \
    (((major)*PART_LIMIT + (minor)) * PART_LIMIT + (patch))
#define JAVA "apache-kafka-java"
#define RDKAFKA "librdkafka"
#define WRONG_TOPIC "can write to the wrong topic (CVE-2026-35554)"

static const struct {
    enum client_flag flag;
    const char *text;
} flag_notes[] = {
    {CLIENT_ACKS_0, "acks=0"},
    {CLIENT_ACKS_1, "acks=1"},
    {CLIENT_NOT_IDEMPOTENT, "not idempotent"},
    {CLIENT_OTHER_RACK, "reads from another rack"},
    {CLIENT_DENIED_WRITE, "write"},
    {CLIENT_DENIED_READ, "read"},
    {CLIENT_DENIED_DESCRIBE, "describe"},
};

/* docs/topic-clients.md has the same table. */
static const struct problem {
    const char *library;
    int first, fixed;
    enum client_role role;
    int unless_flags;
    const char *text;
} problems[] = {
    {JAVA, VERSION(2, 8, 0), VERSION(3, 9, 2), ROLE_WRITES, 0, WRONG_TOPIC},
    {JAVA, VERSION(4, 0, 0), VERSION(4, 0, 2), ROLE_WRITES, 0, WRONG_TOPIC},
    {JAVA, VERSION(4, 1, 0), VERSION(4, 1, 2), ROLE_WRITES, 0, WRONG_TOPIC},
    {RDKAFKA, VERSION(2, 1, 0), VERSION(2, 1, 1), ROLE_READS, 0,
     "can deliver records twice (librdkafka issue 4249)"},
    {RDKAFKA, VERSION(2, 2, 0), VERSION(2, 5, 0), ROLE_WRITES,
     CLIENT_NOT_IDEMPOTENT,
     "a retry can stop the producer (librdkafka issue 4736)"},
};

static bool skip(struct wire_str *text, const char *prefix)
{
    int32_t n = (int32_t)strlen(prefix);
    if (text->n < n || memcmp(text->p, prefix, (size_t)n) != 0) {
        return false;
    }
    *text = (struct wire_str){text->p + n, text->n - n};
    return true;
}

/* Reads the first three numbers, as in "v2.1.0-RC1". Returns -1 for others. */
static int read_version(struct wire_str text)
{
    int version = 0;
    (void)skip(&text, "v");
    for (int i = 0; i < 3; i++) {
        int part = 0, n = 0;
        while (n < text.n && text.p[n] >= '0' && text.p[n] <= '9' &&
               part < PART_LIMIT) {
            part = part * 10 + (text.p[n++] - '0');
        }
        text = (struct wire_str){text.p + n, text.n - n};
        if (n == 0 || part >= PART_LIMIT || (i < 2 && !skip(&text, "."))) {
            return -1;
        }
        version = version * PART_LIMIT + part;
    }
    return version;
}

/* The version of `name` in `library`, or -1. Confluent's bindings report their
 * own name. Go's and .NET's give librdkafka's version as theirs, and others put
 * it after "-rdkafka-". */
static int version_of(struct wire_str library, const char *name)
{
    if (skip(&library, name) && skip(&library, " ")) {
        return read_version(library);
    }
    if (strcmp(name, RDKAFKA) == 0 && skip(&library, "confluent-kafka-")) {
        if (skip(&library, "go ") || skip(&library, "dotnet ")) {
            return read_version(library);
        }
        for (; library.n > 0; library.p++, library.n--) {
            if (skip(&library, "-rdkafka-")) {
                return read_version(library);
            }
        }
    }
    return -1;
}

int client_notes(struct wire_str role, int flags, struct wire_str library,
                 struct wire_str notes[CLIENT_NOTES_MAX])
{
    int n = 0;
    for (size_t i = 0; i < sizeof flag_notes / sizeof *flag_notes; i++) {
        if ((flags & (int)flag_notes[i].flag) != 0) {
            notes[n++] = wire_str_of(flag_notes[i].text);
        }
    }
    for (size_t i = 0; i < sizeof problems / sizeof *problems; i++) {
        const struct problem *p = &problems[i];
        int version = version_of(library, p->library);
        if (version >= p->first && version < p->fixed &&
            (flags & p->unless_flags) == 0 && n < CLIENT_NOTES_MAX &&
            wire_str_is(role, client_role_name(p->role))) {
            notes[n++] = wire_str_of(p->text);
        }
    }
    return n;
}
