#include "broker/self_check.h"

#include <string.h>

#include "base/mem.h"
#include "broker/broker_impl.h"

struct self_check *self_check_new(void)
{
    struct self_check *check = mem_zalloc(sizeof *check);
    check->findings = (struct self_findings){"", ""};
    return check;
}

static const char *copy_text(struct self_check *to, const char *text)
{
    return text == NULL ? NULL : arena_strdup(&to->arena, text);
}

struct self_check *self_check_copy(const struct self_check *check)
{
    struct self_check *copy = self_check_new();
    copy->findings.restart_problem =
        copy_text(copy, check->findings.restart_problem);
    copy->findings.warnings = copy_text(copy, check->findings.warnings);
    copy->n_certificates = check->n_certificates;
    copy->certificates =
        arena_array(&copy->arena, (size_t)check->n_certificates,
                    sizeof *copy->certificates);
    for (int i = 0; i < check->n_certificates; i++) {
        const struct certificate_expiry *c = &check->certificates[i];
        copy->certificates[i] = (struct certificate_expiry){
            copy_text(copy, c->listener), copy_text(copy, c->store),
            c->expires_ms};
    }
    return copy;
}

void self_check_free(struct self_check *check)
{
    if (check != NULL) {
        arena_free(&check->arena);
        mem_free(check);
    }
}

void broker_set_self_check(struct broker *b, struct self_check *check)
{
    self_check_free(b->self_check);
    b->self_check = check;
}

const struct self_check *broker_self_check(const struct broker *b)
{
    return b->self_check;
}

/* ---- the warnings of cluster health -------------------------------------- */
struct finding {
    const char *kind, *verdict, *detail;
    const char *nodes; /* "1, 2, 3" */
    node_id last;
    struct finding *next;
};

struct findings {
    struct arena *arena;
    struct finding *first;
};

/* `kind` and `verdict` are literals, and `detail` is in the arena. */
static void add(struct findings *all, node_id node, const char *kind,
                const char *verdict, const char *detail)
{
    struct finding **at = &all->first;
    while (*at != NULL && (strcmp((*at)->kind, kind) != 0 ||
                           strcmp((*at)->detail, detail) != 0)) {
        at = &(*at)->next;
    }
    struct finding *f = *at;
    if (f == NULL) {
        const char *nodes = arena_printf(all->arena, "%d", (int)node);
        *at = arena_copy(
            all->arena,
            &(struct finding){kind, verdict, detail, nodes, node, NULL},
            sizeof **at);
    } else if (f->last != node) {
        f->nodes = arena_printf(all->arena, "%s, %d", f->nodes, (int)node);
        f->last = node;
    }
}

#define HIDDEN "A user with DescribeConfigs on the cluster sees the details."

static void add_certificates(struct findings *all,
                             const struct broker_findings *b, bool detailed)
{
    const char *at = b->findings.warnings;
    while (at != NULL && *at != '\0') {
        int n = (int)strcspn(at, "\n");
        add(all, b->node, "certificate", ": ",
            detailed ? arena_printf(all->arena, "%.*s", n, at)
                     : "A certificate or CA needs attention. " HIDDEN);
        at += n + (at[n] != '\0');
    }
}

struct self_warning *self_warnings_of(const struct broker_findings *brokers,
                                      int n, bool detailed, struct arena *arena)
{
    struct findings all = {.arena = arena};
    for (int i = 0; i < n; i++) {
        const struct self_findings f = brokers[i].findings;
        if (self_findings_block_restart(f)) {
            add(&all, brokers[i].node, "restart",
                " could not rejoin the cluster after a restart. ",
                detailed ? arena_strdup(arena, f.restart_problem) : HIDDEN);
        }
    }
    for (int i = 0; i < n; i++) {
        add_certificates(&all, &brokers[i], detailed);
    }
    for (int i = 0; i < n; i++) {
        if (brokers[i].findings.restart_problem == NULL) {
            add(&all, brokers[i].node, "unchecked", ": ", SELF_UNCHECKED);
        }
    }
    struct self_warning *first = NULL, **end = &first;
    for (const struct finding *f = all.first; f != NULL; f = f->next) {
        *end = arena_zalloc(arena, sizeof **end);
        (*end)->kind = f->kind;
        (*end)->reason = arena_printf(arena, "Broker%s %s%s%s",
                                      strchr(f->nodes, ',') != NULL ? "s" : "",
                                      f->nodes, f->verdict, f->detail);
        end = &(*end)->next;
    }
    return first;
}
