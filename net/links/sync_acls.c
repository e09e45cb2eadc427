/* Copies the ACLs of mirrored topics, synced groups and transactional ids.
 * Permissions on the cluster itself are never copied. sync_roles.c adds the
 * members of the roles that these ACLs name. A round plans all its changes
 * first, and then makes them in the order of enum acl_phase.
 *
 * An ACL is removed only if this broker has seen it on the source before, so
 * local ACLs stay. So does an ACL that was revoked while another broker took
 * over the sync: a notice counts the ACLs that the source does not have. A
 * failback also removes the grants whose revocation is in the source's audit
 * log. */
#include <stdio.h>

#include "metadata/image/features.h"
#include "metadata/security/audit_acl.h"
#include "metadata/security/roles.h"
#include "net/front.h"
#include "net/links/sync_acls.h"
#include "schema/api_versions.h"

void acl_sync_free(struct acl_sync *acls)
{
    if (acls != NULL) {
        acls_clear(&acls->source);
        acls_clear(&acls->restrictions);
        acls_clear(&acls->grants);
        for (int i = 0; i < ACL_PHASES; i++) {
            acls_clear(&acls->changes[i]);
        }
        roles_free(acls);
    }
}

/* ---- the source's ACLs --------------------------------------------------- */
static void on_level(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct api_versions_response *r = call->response;
    if (r == NULL || r->error_code != KAFKA_NONE) {
        survey_notice(s, true, "acls", WIRE_NULL_STR,
                      "Cannot read the source's features before its ACLs: %s",
                      r == NULL ? call->why : kafka_error_name(r->error_code));
        return;
    }
    s->source_level.is_known = true;
    for (int i = 0; i < r->n_finalized_features; i++) {
        if (wire_str_is(r->finalized_features[i].name, FEATURE_LEVEL)) {
            s->source_level.value = r->finalized_features[i].max_version_level;
        }
    }
}

/* A feature level only rises. So if the source has roles before its ACLs are
 * read, the memberships among them are real. */
bool stage_read_source_level(struct round *round)
{
    const struct image_link *link = survey_link(survey_of(round));
    if (link != NULL && link_setting_bool(link, "sync.acls")) {
        survey_request_features(survey_of(round), on_level);
    }
    return false;
}

static void on_acls(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct describe_acls_response *r = call->response;
    int64_t n = 0;
    for (int i = 0; r != NULL && i < r->n_resources; i++) {
        n += r->resources[i].n_acls;
    }
    if (r != NULL && r->error_code == KAFKA_SECURITY_DISABLED) {
        survey_notice(s, false, "acls", WIRE_NULL_STR,
                      "The source has no authorizer, and so no ACLs to copy.");
    } else if (r == NULL || r->error_code != KAFKA_NONE) {
        survey_notice(s, true, "acls", WIRE_NULL_STR,
                      "Cannot read the source's ACLs, which needs Describe on "
                      "its cluster: %s",
                      r == NULL ? call->why : kafka_error_name(r->error_code));
    } else if (n > LIMIT_ACLS) {
        survey_notice(s, true, "acls", WIRE_NULL_STR,
                      "Not copied: the source has more than %d ACLs.",
                      LIMIT_ACLS);
    } else if (front_authorizer(s->round.shard->broker) == NULL) {
        survey_notice(s, true, "acls", WIRE_NULL_STR,
                      "Not copied: this cluster has no authorizer. Set "
                      "authorizer.class.name, or turn off sync.acls.");
    } else {
        s->acls = arena_zalloc(&s->round.arena, sizeof *s->acls);
        s->acls->response = r;
        s->acls->source_has_roles = s->source_level.value >= LEVEL_ACL_ROLES;
        s->acls->has_roles = image_level(survey_image(s)) >= LEVEL_ACL_ROLES;
    }
}

bool stage_read_acls(struct round *round)
{
    static const struct describe_acls_request all = {
        .resource_type_filter = ACL_RESOURCE_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = ACL_PATTERN_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = ACL_OPERATION_ANY,
        .permission_type = ACL_PERMISSION_ANY};
    if (survey_of(round)->source_level.is_known) {
        struct round_call *call = round_call_new(round, on_acls, NULL);
        call->keep = true;
        round_send_source(call, KAFKA_ANY_BROKER, API_DESCRIBE_ACLS, 1, 3,
                          &all);
    }
    return false;
}

static bool has_mirror_with_prefix(struct survey *s, const char *prefix)
{
    const struct image_topic *const *topics;
    int n = image_topics(survey_image(s), &topics);
    for (int i = image_topics_place(survey_image(s), prefix);
         i < n && strncmp(topics[i]->name, prefix, strlen(prefix)) == 0; i++) {
        s->round.work += i % 64 == 0;
        if (uuid_equal(&topics[i]->mirror.link, &s->task->id) &&
            mirror_follows_link(topics[i]->mirror.state)) {
            return true;
        }
    }
    return false;
}

bool acl_is_in_scope(struct survey *s, const struct acl *acl)
{
    bool prefixed = acl->pattern == ACL_PREFIXED;
    bool exact = !prefixed && strcmp(acl->name, "*") != 0;
    if (acl->resource == ACL_TOPIC && exact) {
        const struct sync_topic *t = survey_find(s, wire_str_of(acl->name));
        return t != NULL && uuid_equal(&t->mirror.link, &s->task->id);
    }
    if (acl->resource == ACL_TOPIC) {
        return has_mirror_with_prefix(s, prefixed ? acl->name : "");
    }
    if (acl->resource == ACL_GROUP) {
        return exact
                   ? survey_selects(s, &s->group_filter, wire_str_of(acl->name))
                   : s->group_filter.include != NULL;
    }
    return acl->resource == ACL_TRANSACTIONAL_ID;
}

/* Reads the next ACL of the response. Returns false if this step yields no
 * usable ACL. */
static bool read_next(struct survey *s, struct arena *arena, struct acl *out)
{
    const struct describe_acls_response_resource *resource =
        &s->acls->response->resources[s->round.cursor];
    if (s->acls->next >= resource->n_acls) {
        s->acls->next = 0;
        s->round.cursor++;
        return false;
    }
    const struct describe_acls_response_acl *acl =
        &resource->acls[s->acls->next++];
    *out = (struct acl){
        .resource = (uint8_t)resource->resource_type,
        .pattern = (uint8_t)resource->pattern_type,
        .operation = (uint8_t)acl->operation,
        .permission = (uint8_t)acl->permission_type,
        .name = checked_cstr(arena, resource->resource_name, ACL_TEXT_MAX),
        .principal = checked_cstr(arena, acl->principal, ACL_TEXT_MAX),
        .host = checked_cstr(arena, acl->host, ACL_TEXT_MAX)};
    if (!acl_is_whole(out) || out->name == NULL || out->principal == NULL ||
        out->host == NULL) {
        survey_notice(s, false, "acls", resource->resource_name,
                      "An ACL of this resource is not copied: it is too long, "
                      "or of an unknown kind.");
        return false;
    }
    return true;
}

bool stage_plan_added_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    struct arena texts = {0};
    int end = s->acls != NULL ? s->acls->response->n_resources : 0;
    for (int i = 0; i < LIMIT_METADATA_PART && round->cursor < end; i++) {
        struct acl acl;
        round->work++;
        if (!read_next(s, &texts, &acl) || !acls_add(&s->acls->source, &acl) ||
            !acl_is_in_scope(s, &acl)) {
            continue;
        }
        (void)acls_add(&s->task->copied_acls, &acl);
        roles_note_source_acl(s, &acl);
        if (!acls_have(image_acls(survey_image(s)), &acl)) {
            bool denies = acl.permission == ACL_DENY;
            (void)acls_add(&s->acls->changes[denies ? PHASE_ADD_DENIALS
                                                    : PHASE_ADD_GRANTS],
                           &acl);
        }
    }
    arena_free(&texts);
    return round->cursor < end;
}

static bool is_wanted(const struct acl_sync *acls, const struct acl *acl)
{
    return acls_have(&acls->source, acl) || acls_have(&acls->restrictions, acl);
}

/* Returns false if the ACL is gone, or no longer the link's to remove. */
static bool plan_removal(struct survey *s, const struct acl *acl)
{
    if (!acls_have(image_acls(survey_image(s)), acl)) {
        return false;
    }
    if (acl_is_membership(acl)) {
        return roles_remove_member(s, acl);
    }
    if (!acl_is_in_scope(s, acl)) {
        return false;
    }
    bool denies = acl->permission == ACL_DENY;
    (void)acls_add(
        &s->acls->changes[denies ? PHASE_REMOVE_DENIALS : PHASE_REMOVE_GRANTS],
        acl);
    return true;
}

/* Finds the copied ACLs that the source no longer has. An ACL stays in
 * copied_acls until it is gone here, so that a failed removal is retried. */
bool stage_plan_removed_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    struct acls *copied = &s->task->copied_acls;
    if (s->acls == NULL || round->cursor >= copied->n) {
        return false;
    }
    const struct acl acl = copied->list[round->cursor];
    if (is_wanted(s->acls, &acl) || plan_removal(s, &acl)) {
        round->cursor++;
    } else {
        (void)acls_remove(copied, &acl);
    }
    return true;
}

/* ---- changes ------------------------------------------------------------- */
static const struct {
    bool adds, can_grant;
} phases[ACL_PHASES] = {
    [PHASE_ADD_DENIALS] = {.adds = true},
    [PHASE_ADD_DENIED_MEMBERS] = {.adds = true, .can_grant = true},
    [PHASE_ADD_GRANTS] = {.adds = true, .can_grant = true},
    [PHASE_ADD_MEMBERS] = {.adds = true, .can_grant = true},
    [PHASE_REMOVE_DENIED_MEMBERS] = {.can_grant = true},
    [PHASE_REMOVE_DENIALS] = {.can_grant = true}};

void acl_sync_defer(struct survey *s)
{
    s->incomplete = true;
    if (s->obstacle == NULL) {
        s->obstacle = "Changed ACLs and roles are being copied.";
    }
}

static void on_changed(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    for (int i = 0; i < call->n_items; i++) {
        const char *why = round_change_error(call, i);
        if (why != NULL) {
            survey_notice(s, true, "acls", WIRE_NULL_STR,
                          "Cannot change an ACL: %s", why);
            /* A later phase may rely on this change to limit what it grants. */
            s->acls->has_failed |= s->acls->phase != PHASE_ADD_GRANTS &&
                                   s->acls->phase != PHASE_ADD_MEMBERS;
            return;
        }
    }
}

/* Each step makes one change, and the next step waits for it. */
bool stage_change_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    struct acl_sync *acls = s->acls;
    if (acls == NULL || acls->phase == ACL_PHASES) {
        return false;
    }
    struct acls *planned = &acls->changes[acls->phase];
    bool can_grant = phases[acls->phase].can_grant;
    if (can_grant && acls->only_restricts) {
        acl_sync_defer(s);
    }
    if (round->cursor == planned->n ||
        (can_grant && (acls->only_restricts || acls->has_failed))) {
        acls_clear(planned);
        acls->phase++;
        round->cursor = 0;
        return true;
    }
    struct metadata_acl_change changes[LIMIT_METADATA_PART];
    struct round_call *call = round_call_new(round, on_changed, NULL);
    while (call->n_items < LIMIT_METADATA_PART && round->cursor < planned->n) {
        changes[call->n_items++] = (struct metadata_acl_change){
            phases[acls->phase].adds, planned->list[round->cursor++]};
    }
    round->work += LIMIT_METADATA_PART;
    metadata_alter_acls(survey_metadata(s), changes, call->n_items,
                        ROUND_CHANGE_TIMEOUT_MS, survey_copy_change(call));
    return true;
}

/* ---- ACLs that the source does not have ---------------------------------- */
/* An ACL as an audit event would name it. The buffers are longer than an
 * event's texts, so that a truncated event matches no ACL. */
struct grant_texts {
    char resource[LIMIT_AUDIT_TEXT + 2], detail[LIMIT_AUDIT_TEXT + 2];
};

static struct grant_texts texts_of(const struct acl *grant)
{
    struct grant_texts t = {0};
    snprintf(t.resource, sizeof t.resource, AUDIT_ACL_RESOURCE,
             acl_word(acl_resources, grant->resource), ":",
             (int)strlen(grant->name), grant->name,
             grant->pattern == ACL_PREFIXED ? "*" : "");
    snprintf(t.detail, sizeof t.detail, AUDIT_ACL_DETAIL, "allow",
             (int)strlen(grant->principal), grant->principal,
             acl_word(acl_operations, grant->operation),
             (int)strlen(grant->host), grant->host);
    return t;
}

static void add_local_only(struct survey *s, const struct acl *acl)
{
    bool is_member = acl_is_membership(acl);
    if (s->acls->n_local_only++ == 0) {
        s->acls->first_local_only =
            is_member ? survey_text(s, "%.60s in role %.60s", acl->principal,
                                    membership_role(acl))
                      : survey_text(s, "%.60s on %s:%.60s", acl->principal,
                                    acl_word(acl_resources, acl->resource),
                                    acl->name);
    }
    s->acls->has_local_member |= is_member;
    if (acl->permission == ACL_ALLOW && acls_add(&s->acls->grants, acl)) {
        struct grant_texts texts = texts_of(acl);
        s->acls->grants_fingerprint += fingerprint_add(1, &texts, sizeof texts);
    }
}

bool stage_count_local_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acls *local = image_acls(survey_image(s));
    if (s->acls == NULL) {
        return false;
    }
    if (round->cursor < local->n) {
        const struct acl *acl = &local->list[round->cursor++];
        if (!is_wanted(s->acls, acl) &&
            (acl_is_in_scope(s, acl) || roles_membership_is_in_scope(s, acl))) {
            add_local_only(s, acl);
        }
        return true;
    }
    if (s->acls->n_local_only > 0) {
        survey_notice(
            s, false, "acls", WIRE_NULL_STR,
            "%d ACL(s) on synced resources%s exist only in this cluster. "
            "Delete any that were revoked on the source. The first is for %s.",
            s->acls->n_local_only,
            s->acls->has_local_member ? ", or members of their roles," : "",
            s->acls->first_local_only);
    }
    acls_clear(&s->acls->source);
    return false;
}

/* Keeps the source's audit log. If the log cannot be read, the local-only ACLs
 * stay, and so does the notice about them. */
static void on_audit(struct round_call *call)
{
    const struct describe_audit_response *r = call->response;
    if (r != NULL && r->error_code == KAFKA_NONE &&
        r->n_events <= LIMIT_AUDIT_EVENTS) {
        survey_of(call->round)->acls->audit = r;
    }
}

/* In a failback, reads the source's audit log to find the ACLs that were
 * revoked since the failover, while no link was syncing. */
bool stage_read_revocations(struct round *round)
{
    static const struct describe_audit_request all;
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    if (link != NULL && link_setting_bool(link, "failback") &&
        s->acls != NULL && s->acls->grants.n > 0 &&
        s->acls->grants_fingerprint != s->task->audited_grants) {
        struct round_call *call = round_call_new(round, on_audit, NULL);
        call->keep = true;
        round_send_source(call, KAFKA_ANY_BROKER, API_DESCRIBE_AUDIT, 0, 0,
                          &all);
    }
    return false;
}

/* When the source last revoked the grant; -1 if its audit log has no such
 * event. */
static int64_t revoked_at(const struct describe_audit_response *audit,
                          const struct grant_texts *grant)
{
    for (int i = audit->n_events - 1; i >= 0; i--) {
        const struct describe_audit_response_event *e = &audit->events[i];
        if (wire_str_is(e->action, AUDIT_ACL_REMOVED) &&
            wire_str_is(e->resource, grant->resource) &&
            wire_str_is(e->detail, grant->detail)) {
            return e->time_ms;
        }
    }
    return -1;
}

/* The latest time at which the ACL can have been granted here. A grant without
 * an event is older than the ACL events of the local audit log. */
static int64_t granted_at(const struct audit *audit,
                          const struct grant_texts *grant)
{
    int64_t at_ms = audit_acls_complete_since(audit);
    for (const struct audit_event *e = audit->list; e != NULL; e = e->next) {
        if (strcmp(e->texts.action, AUDIT_ACL_ADDED) == 0 &&
            strcmp(e->texts.resource, grant->resource) == 0 &&
            strcmp(e->texts.detail, grant->detail) == 0) {
            at_ms = e->at_ms;
        }
    }
    return at_ms;
}

/* Finds local grants that the source has since revoked. The next round removes
 * them, as if this broker had copied them. */
bool stage_find_revoked_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct audit *local = image_audit(survey_image(s));
    if (s->acls == NULL || s->acls->audit == NULL) {
        return false;
    }
    if (round->cursor == s->acls->grants.n) {
        s->task->audited_grants = s->acls->grants_fingerprint;
        return false;
    }
    const struct acl *grant = &s->acls->grants.list[round->cursor++];
    struct grant_texts texts = texts_of(grant);
    round->work += (s->acls->audit->n_events + local->n) / 64;
    if (revoked_at(s->acls->audit, &texts) > granted_at(local, &texts)) {
        (void)acls_add(&s->task->copied_acls, grant);
        survey_notice(s, true, "acls", WIRE_NULL_STR,
                      "Removing a grant on %s that the source has revoked: %s.",
                      texts.resource, texts.detail);
    }
    return true;
}
