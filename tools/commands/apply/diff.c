#include "tools/commands/apply/diff.h"

#include <stdlib.h>
#include <strings.h>

#include "auth/scram.h"
#include "base/assert.h"
#include "coordinator/coordinator.h"
#include "coordinator/txn/transactions.h"
#include "tools/commands/apply/access_order.h"

#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define DEAD_LETTER_ENABLE "errors.deadletterqueue.group.enable"

size_t diff_count(const struct diff *d, enum diff_action action)
{
    return d->steps[action].size / sizeof(struct diff_step);
}

struct diff_step *diff_at(const struct diff *d, enum diff_action action,
                          size_t i)
{
    struct diff_step *steps = (void *)d->steps[action].data;
    ASSERT(i < diff_count(d, action));
    return &steps[i];
}

void diff_free(struct diff *d)
{
    for (enum diff_action action = 0; action < DIFF_ACTIONS; action++) {
        buffer_free(&d->steps[action]);
    }
    arena_free(&d->arena);
}

static void add_step(struct diff *d, enum diff_action action,
                     struct diff_step step)
{
    if (step.current != NULL && step.current->unmanaged != NULL) {
        step.error =
            arena_printf(&d->arena, "The topic is %s. Remove it from the file.",
                         step.current->unmanaged);
    }
    buffer_append(&d->steps[action], &step, sizeof step);
}

static bool has_prefix(const char *name, const char *prefix)
{
    return name != NULL && strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool in_scope(struct diff *d, const struct spec_item *item)
{
    const char *prefix = d->prune->prefix, *names[SPEC_QUOTA_PARTS];
    if (prefix[0] == '\0') {
        return true;
    }
    if (item->kind == SPEC_ACL) {
        return item->acl.resource != ACL_CLUSTER &&
               has_prefix(item->acl.name, prefix);
    }
    if (item->kind == SPEC_ROLE) {
        return has_prefix(spec_role(item), prefix);
    }
    if (item->kind == SPEC_QUOTA) {
        spec_quota_names(item, &d->arena, names);
        return has_prefix(names[0] != NULL ? names[0] : names[1], prefix);
    }
    return has_prefix(item->name, prefix);
}

/* ---- settings ------------------------------------------------------------ */
static const char *value_of(const struct spec_item *item, const char *key)
{
    const struct spec_setting *s = spec_setting(item, key);
    return s != NULL ? s->value : "";
}

static void add_edit(struct diff_step *step, struct diff_edit e)
{
    step->edits[step->n_edits++] = e;
}

/* The protocol sends quotas as doubles, which rounds the largest values. */
static bool same_value(enum spec_kind kind, const char *a, const char *b)
{
    return kind == SPEC_QUOTA ? strtod(a, NULL) == strtod(b, NULL)
                              : strcmp(a, b) == 0;
}

static bool prunes_settings(struct diff *d, const struct diff_step *step)
{
    return step->wanted == NULL ||
           (d->prune->settings && in_scope(d, step->item));
}

static void compare_settings(struct diff *d, enum diff_action action,
                             struct diff_step step)
{
    int n_wanted = step.wanted != NULL ? step.wanted->n_settings : 0;
    int n_prunable = step.current != NULL && prunes_settings(d, &step)
                         ? step.current->n_settings
                         : 0;
    step.edits = arena_array(&d->arena, (size_t)n_wanted + (size_t)n_prunable,
                             sizeof *step.edits);
    for (int i = 0; i < n_wanted; i++) {
        const struct spec_setting *to = &step.wanted->settings[i];
        const struct spec_setting *from = spec_setting(step.current, to->key);
        if (from == NULL || from->inherited ||
            !same_value(step.item->kind, from->value, to->value)) {
            add_edit(&step, (struct diff_edit){
                                to->key, from != NULL ? from->value : NULL,
                                to->value});
        }
    }
    for (int i = 0; i < n_prunable; i++) {
        const struct spec_setting *from = &step.current->settings[i];
        if (!from->inherited && spec_setting(step.wanted, from->key) == NULL) {
            add_edit(&step, (struct diff_edit){from->key, from->value, NULL});
        }
    }
    if (step.n_edits > 0) {
        add_step(d, action, step);
    }
}

/* ---- topics -------------------------------------------------------------- */
static struct diff_edit count_edit(struct diff *d, const char *key, int from,
                                   int to)
{
    return (struct diff_edit){
        key, from > 0 ? arena_printf(&d->arena, "%d", from) : NULL,
        to > 0 ? arena_printf(&d->arena, "%d", to) : "(default)"};
}

static void create_topic(struct diff *d, struct diff_step step)
{
    const struct spec_item *t = step.item;
    step.edits =
        arena_array(&d->arena, (size_t)t->n_settings + 2, sizeof *step.edits);
    add_edit(&step, count_edit(d, "partitions", 0, t->partitions));
    add_edit(&step, count_edit(d, "replication-factor", 0, t->replicas));
    for (int i = 0; i < t->n_settings; i++) {
        add_edit(&step, (struct diff_edit){t->settings[i].key, NULL,
                                           t->settings[i].value});
    }
    if (strcmp(t->name, OFFSETS_TOPIC) == 0 ||
        strcmp(t->name, TRANSACTIONS_TOPIC) == 0) {
        step.error = "The topic is internal. Remove it from the file.";
    }
    add_step(d, DIFF_CREATE_TOPIC, step);
}

static bool checks_conditions(const struct spec_item *topic)
{
    const char *mode = value_of(topic, "append.conditions");
    return mode[0] != '\0' && strcasecmp(mode, "off") != 0;
}

static void compare_count(struct diff *d, enum diff_action action,
                          struct diff_step step, int from, int to)
{
    bool replicas = action == DIFF_SET_REPLICAS;
    bool uneven = replicas && step.current->uneven;
    if (to == 0 || (to == from && !uneven)) {
        return;
    }
    const struct diff_edit e =
        count_edit(d, replicas ? "replication-factor" : "partitions", from, to);
    step.edits = arena_copy(&d->arena, &e, sizeof e);
    step.n_edits = 1;
    if (uneven) {
        step.edits->from = arena_printf(&d->arena, "up to %d", from);
    }
    if (!replicas && to < from) {
        step.error = arena_printf(
            &d->arena,
            "The topic has %d partitions, and partitions cannot be removed. "
            "Correct the file, or create another topic.",
            from);
    } else if (!replicas && (checks_conditions(step.current) ||
                             checks_conditions(step.wanted))) {
        step.error =
            "Partitions can be added only while append.conditions is off, "
            "both before and after this run. Change the setting and the "
            "partitions in separate runs.";
    }
    add_step(d, action, step);
}

static bool is_dead_letter_topic(const struct spec *s, const char *name)
{
    for (size_t i = 0; i < spec_count(s, SPEC_GROUP); i++) {
        if (strcmp(value_of(spec_at(s, SPEC_GROUP, i), DEAD_LETTER_TOPIC),
                   name) == 0) {
            return true;
        }
    }
    return false;
}

/* Kafka Streams keeps an application's state in topics that begin with its id,
 * and so usually with its team's prefix. */
static bool is_streams_topic(const char *name)
{
    static const char *const suffixes[] = {"-changelog", "-repartition",
                                           "-subscription-registration-topic",
                                           "-subscription-response-topic"};
    size_t length = strlen(name);
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        size_t n = strlen(suffixes[i]);
        if (length > n && strcmp(name + length - n, suffixes[i]) == 0) {
            return true;
        }
    }
    return strstr(name, "-KTABLE-FK-JOIN-SUBSCRIPTION-") != NULL;
}

/* Brokers and other systems create these topics, so files rarely list them. */
static bool is_protected(const struct diff *d, const struct spec_item *topic)
{
    return topic->unmanaged != NULL || is_streams_topic(topic->name) ||
           (topic->name[0] == '_' && d->prune->prefix[0] != '_') ||
           strstr(topic->name, DIVERGED_INFIX) != NULL ||
           strcmp(value_of(topic, DEAD_LETTER_ENABLE), "true") == 0 ||
           is_dead_letter_topic(d->wanted, topic->name);
}

static void compare_topic(struct diff *d, struct diff_step step)
{
    if (step.current == NULL) {
        create_topic(d, step);
    } else if (step.wanted != NULL) {
        compare_settings(d, DIFF_CONFIGURE_TOPIC, step);
        compare_count(d, DIFF_SET_REPLICAS, step, step.current->replicas,
                      step.wanted->replicas);
        compare_count(d, DIFF_ADD_PARTITIONS, step, step.current->partitions,
                      step.wanted->partitions);
    } else if (!is_protected(d, step.current)) {
        risk_of_topic_deletion(&step.risks);
        add_step(d, DIFF_DELETE_TOPIC, step);
    }
}

/* ---- users --------------------------------------------------------------- */
static bool password_matches(const char *password, enum scram_mechanism m,
                             const char *credential)
{
    struct scram_credential stored, derived;
    uint8_t salted[DIGEST_MAX];
    if (!scram_credential_read(&stored, m, credential)) {
        return false;
    }
    digest_password(scram_digest(m), password, strlen(password), stored.salt,
                    stored.salt_size, stored.iterations, salted);
    scram_credential_make(&derived, m, salted);
    return memcmp(stored.stored_key, derived.stored_key,
                  digest_size(scram_digest(m))) == 0;
}

/* A new password also replaces that of an unlisted mechanism, with which the
 * old password would otherwise stay valid. */
static void compare_credential(struct diff *d, struct diff_step *step,
                               enum scram_mechanism m)
{
    const char *key = scram_name(m), *password = step->item->password;
    const struct spec_setting *stored = spec_setting(step->current, key);
    bool listed = spec_setting(step->wanted, key) != NULL;
    if (step->wanted != NULL && step->wanted->n_settings == 0) {
        listed = step->current == NULL || stored != NULL;
    }
    if (stored == NULL && listed) {
        add_edit(step, (struct diff_edit){key, NULL, "(new password)"});
        if (password == NULL) {
            step->error =
                "A new user or mechanism needs a password. Add password-file "
                "or password-env, or use --password-dir, and omit "
                "--skip-passwords.";
        }
    } else if (stored != NULL && !listed && prunes_settings(d, step)) {
        add_edit(step, (struct diff_edit){key, "(password)", NULL});
        risk_add(&step->risks, RISK_ACCESS, NULL,
                 "A deleted password cannot be recovered.");
    } else if (stored != NULL && password != NULL &&
               !password_matches(password, m, stored->value)) {
        add_edit(step, (struct diff_edit){key, "(password)", "(new password)"});
    }
}

static void compare_user(struct diff *d, struct diff_step step)
{
    step.edits = arena_array(&d->arena, 2, sizeof *step.edits);
    compare_credential(d, &step, SCRAM_SHA_256);
    compare_credential(d, &step, SCRAM_SHA_512);
    if (step.current == NULL && has_prefix(step.item->name, "User:")) {
        step.error = "Specify the user name without the User: prefix.";
    }
    if (step.n_edits > 0) {
        add_step(d, DIFF_SET_USER, step);
    }
}

/* ---- schemas ------------------------------------------------------------- */
static void compare_level(struct diff *d, struct diff_step *step)
{
    const struct spec_setting *to =
        spec_setting(step->wanted, SPEC_COMPATIBILITY);
    const struct spec_setting *from =
        spec_setting(step->current, SPEC_COMPATIBILITY);
    bool own = from != NULL && !from->inherited;
    if (to != NULL ? !own || strcmp(from->value, to->value) != 0
                   : own && prunes_settings(d, step)) {
        add_edit(step, (struct diff_edit){SPEC_COMPATIBILITY,
                                          from != NULL ? from->value : NULL,
                                          to != NULL ? to->value : NULL});
    }
}

/* The registry has judged the wanted schema already. The level's edit comes
 * first. */
static void compare_schema(struct diff *d, struct diff_step step)
{
    if (step.wanted == NULL) {
        risk_of_schema_deletion(&step.risks, false);
        if (!step.current->referenced) {
            add_step(d, DIFF_DELETE_SCHEMA, step);
        }
        return;
    }
    enum draft_state state = step.wanted->draft->state;
    step.edits = arena_array(&d->arena, 2, sizeof *step.edits);
    compare_level(d, &step);
    if (state == DRAFT_COMPATIBLE || state == DRAFT_INCOMPATIBLE) {
        struct diff_edit e = count_edit(
            d, "version",
            step.current != NULL ? step.current->draft->version : 0, 0);
        e.to = "(new)";
        add_edit(&step, e);
    }
    if (state == DRAFT_INCOMPATIBLE) {
        step.error = "The schema is incompatible with the subject:";
    }
    if (step.n_edits > 0) {
        add_step(d, DIFF_SET_SCHEMA, step);
    }
}

/* ---- ACLs and roles ------------------------------------------------------ */
/* Up to 0.5.0, "user: Role:NAME" meant a user of that name. Applying such a
 * file must not move the user's ACLs to a role. */
static bool may_mean_user(struct diff *d, const struct spec_item *item)
{
    struct acl of_user = item->acl;
    if (!item->role_as_user) {
        return false;
    }
    of_user.principal = arena_printf(&d->arena, "User:%s", of_user.principal);
    const char *name = spec_acl_name(&of_user, &d->arena);
    return spec_find(d->current, SPEC_ACL, name) != NULL &&
           spec_find(d->wanted, SPEC_ACL, name) == NULL;
}

static void create_acl(struct diff *d, struct diff_step step)
{
    if (!d->current->has_section[SPEC_ACL]) {
        step.error =
            "The cluster has no authorizer. Set authorizer.class.name on "
            "the brokers.";
    } else if (step.item->kind == SPEC_ROLE) {
        step.error = d->current->no_roles;
    } else if (may_mean_user(d, step.item)) {
        step.error = arena_printf(
            &d->arena,
            "The cluster has this ACL for a user named %s. Write \"user: "
            "User:%s\" for that user, or \"role: %s\" for the role.",
            step.item->acl.principal, step.item->acl.principal,
            spec_role(step.item));
    }
    add_step(d, DIFF_CREATE_ACL, step);
}

/* ---- all kinds ----------------------------------------------------------- */
static void compare(struct diff *d, struct diff_step step)
{
    enum spec_kind kind = step.item->kind;
    step.risks.arena = &d->arena;
    if (kind == SPEC_TOPIC) {
        compare_topic(d, step);
    } else if (kind == SPEC_USER) {
        compare_user(d, step);
    } else if (kind == SPEC_SCHEMA) {
        compare_schema(d, step);
    } else if (!spec_is_acl(step.item)) {
        compare_settings(
            d, kind == SPEC_GROUP ? DIFF_CONFIGURE_GROUP : DIFF_SET_QUOTA,
            step);
    } else if (step.wanted == NULL) {
        add_step(d, DIFF_DELETE_ACL, step);
    } else if (step.current == NULL) {
        create_acl(d, step);
    }
}

static bool is_pruned(struct diff *d, const struct spec_item *item)
{
    return d->prune->kinds[item->kind] &&
           spec_find(d->wanted, item->kind, item->name) == NULL &&
           in_scope(d, item) && spec_is_writable(item, &d->arena);
}

bool diff_keeps_member(struct diff *d, const struct spec_item *member)
{
    return spec_lists_role(d->wanted, spec_role(member)) &&
           spec_find(d->wanted, SPEC_ROLE, member->name) == NULL &&
           !is_pruned(d, member);
}

void diff_compute(struct diff *d)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        for (size_t i = 0; i < spec_count(d->wanted, kind); i++) {
            const struct spec_item *item = spec_at(d->wanted, kind, i);
            compare(d, (struct diff_step){
                           .item = item,
                           .wanted = item,
                           .current = spec_find(d->current, kind, item->name)});
        }
        size_t n = d->prune->kinds[kind] ? spec_count(d->current, kind) : 0;
        for (size_t i = 0; i < n; i++) {
            /* ACLs are deleted in reverse, so that no grant outlives the denial
             * that limits it. */
            const struct spec_item *item =
                spec_at(d->current, kind, kind == SPEC_ACL ? n - 1 - i : i);
            if (is_pruned(d, item)) {
                compare(d, (struct diff_step){.item = item, .current = item});
            }
        }
    }
    access_order_steps(d);
}
