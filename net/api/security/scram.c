/* Credentials of users for SCRAM. Clients send a password salted and hashed; of
 * that, what an exchange needs is kept in the metadata (auth/scram.h). */
#include "auth/scram.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/api/api.h"
#include "net/api/security/credentials.h"
#include "schema/alter_user_scram_credentials.h"
#include "schema/describe_user_scram_credentials.h"

static int name_order(struct wire_str x, struct wire_str y)
{
    int32_t n = x.n < y.n ? x.n : y.n;
    int r = n > 0 ? memcmp(x.p, y.p, (size_t)n) : 0;
    return r != 0 ? r : (x.n > y.n) - (x.n < y.n);
}

static int by_name(const void *a, const void *b)
{
    return name_order(*(const struct wire_str *)a, *(const struct wire_str *)b);
}

/* ---- describe ------------------------------------------------------------ */
static void add_credentials(
    struct request *rq, const char *user,
    struct describe_user_scram_credentials_response_result *to)
{
    to->credential_infos = api_alloc(rq, 2, sizeof *to->credential_infos);
    for (int m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        struct scram_credential c;
        const char *text = access_resource_config(
            rq, CONFIG_USER, user, scram_name((enum scram_mechanism)m));
        if (text != NULL &&
            scram_credential_read(&c, (enum scram_mechanism)m, text)) {
            to->credential_infos[to->n_credential_infos++] =
                (struct
                 describe_user_scram_credentials_response_credential_info){
                    .mechanism = (int8_t)m, .iterations = c.iterations};
        }
    }
}

static void describe_one(
    struct request *rq, struct wire_str user, bool twice,
    struct describe_user_scram_credentials_response_result *to)
{
    char why[160];
    to->user = user;
    to->error_message = WIRE_NULL_STR;
    if (!twice) {
        add_credentials(rq, api_cstr(rq, user), to);
    }
    if (to->n_credential_infos > 0) {
        return;
    }
    snprintf(why, sizeof why,
             twice
                 ? "Cannot describe SCRAM credentials for the same user twice "
                   "in a single request: %.*s"
                 : "Attempt to describe a user credential that does not "
                   "exist: %.*s",
             user.n > 64 ? 64 : (int)user.n, user.n > 0 ? user.p : "");
    to->error_code =
        twice ? KAFKA_DUPLICATE_RESOURCE : KAFKA_RESOURCE_NOT_FOUND;
    to->error_message = api_copy(rq, why);
}

/* Those that are asked for, or without any all that have credentials. */
static struct wire_str *names_asked(
    struct request *rq,
    const struct describe_user_scram_credentials_request *in, size_t *n)
{
    const struct image_resource *all = NULL;
    bool some = in->n_users > 0;
    *n = some ? (size_t)in->n_users
              : (size_t)access_resources(rq, CONFIG_USER, &all);
    struct wire_str *names = api_alloc(rq, *n, sizeof *names);
    for (size_t i = 0; i < *n; i++) {
        names[i] = some ? in->users[i].name : api_copy(rq, all[i].name);
    }
    qsort(names, *n, sizeof *names, by_name);
    return names;
}

/* Each is refused as the whole is. */
static void refuse_users(
    struct request *rq,
    const struct describe_user_scram_credentials_request *in,
    struct describe_user_scram_credentials_response *out)
{
    int n = in->n_users < 0 ? 0 : in->n_users;
    out->results = api_alloc(rq, (size_t)n, sizeof *out->results);
    out->n_results = n;
    for (int i = 0; i < n; i++) {
        out->results[i].user = in->users[i].name;
        out->results[i].error_code = out->error_code;
        out->results[i].error_message = WIRE_NULL_STR;
    }
}

void api_describe_user_scram_credentials(struct request *rq)
{
    struct describe_user_scram_credentials_request in;
    struct describe_user_scram_credentials_response out;
    if (!request_decode(rq, &describe_user_scram_credentials_request_message,
                        &in)) {
        return;
    }
    describe_user_scram_credentials_response_init(&out);
    out.error_message = WIRE_NULL_STR;
    out.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    size_t n = 0;
    struct wire_str *names =
        out.error_code == KAFKA_NONE ? names_asked(rq, &in, &n) : NULL;
    if (out.error_code != KAFKA_NONE) {
        refuse_users(rq, &in, &out);
    } else {
        out.results = api_alloc(rq, n, sizeof *out.results);
    }
    for (size_t i = 0; i < n; i++) {
        bool first = i == 0 || !wire_str_equal(names[i - 1], names[i]);
        bool twice = i + 1 < n && wire_str_equal(names[i], names[i + 1]);
        if (first) {
            describe_one(rq, names[i], twice, &out.results[out.n_results++]);
        }
    }
    request_respond(rq, &describe_user_scram_credentials_response_message,
                    &out);
}

/* ---- alter --------------------------------------------------------------- */
/* One credential that is to be set, or removed. */
struct alteration {
    struct wire_str user;
    int8_t mechanism;
    const struct alter_user_scram_credentials_request_upsertion *set;
};
struct alter_call {
    struct request *rq;
    struct api_metadata_step step;
    struct alteration *list; /* sorted by user and mechanism */
    size_t n;
    struct api_item *each; /* of each user */
    struct wire_str *users;
    int n_users;
    struct metadata_config_change *changes;
    int n_changes;
};

static int by_user(const void *a, const void *b)
{
    const struct alteration *x = a, *y = b;
    int r = name_order(x->user, y->user);
    return r != 0
               ? r
               : (x->mechanism > y->mechanism) - (x->mechanism < y->mechanism);
}

static enum kafka_error check_set(
    const struct alter_user_scram_credentials_request_upsertion *set,
    const char **message)
{
    enum digest d = scram_digest((enum scram_mechanism)set->mechanism);
    if (set->iterations < SCRAM_ITERATIONS_MIN) {
        *message = "Too few iterations";
    } else if (set->iterations > SCRAM_ITERATIONS_MAX) {
        *message = "Too many iterations";
    } else if (set->salt.n <= 0 || set->salt.n > SCRAM_SALT_MAX) {
        *message = "The salt is empty or longer than 256 bytes";
    } else if (set->salted_password.n != (int32_t)digest_size(d)) {
        *message =
            "The salted password has the wrong length for the SCRAM mechanism";
    } else {
        return KAFKA_NONE;
    }
    return KAFKA_UNACCEPTABLE_CREDENTIAL;
}

static enum kafka_error check_one(const struct request *rq,
                                  const struct alteration *a, const char *user,
                                  const char **message)
{
    const char *mechanism = scram_name((enum scram_mechanism)a->mechanism);
    if (a->user.n <= 0) {
        *message = "Username must not be empty";
        return KAFKA_UNACCEPTABLE_CREDENTIAL;
    }
    if (a->user.n > SCRAM_USER_MAX ||
        memchr(a->user.p, '\0', (size_t)a->user.n) != NULL) {
        *message =
            "The username is longer than 1024 bytes, or contains a NUL "
            "character";
        return KAFKA_UNACCEPTABLE_CREDENTIAL;
    }
    if (mechanism == NULL) {
        *message = "Unknown SCRAM mechanism";
        return KAFKA_UNSUPPORTED_SASL_MECHANISM;
    }
    if (a->set != NULL) {
        return check_set(a->set, message);
    }
    if (access_resource_config(rq, CONFIG_USER, user, mechanism) == NULL) {
        *message = "Attempt to delete a user credential that does not exist";
        return KAFKA_RESOURCE_NOT_FOUND;
    }
    return KAFKA_NONE;
}

static char *credential_text(struct request *rq, const struct alteration *a)
{
    enum scram_mechanism m = (enum scram_mechanism)a->mechanism;
    struct scram_credential c = {.iterations = a->set->iterations,
                                 .salt_size = (size_t)a->set->salt.n};
    char text[SCRAM_TEXT_MAX];
    memcpy(c.salt, a->set->salt.p, c.salt_size);
    scram_credential_make(&c, m, a->set->salted_password.p);
    scram_credential_write(&c, m, text);
    return arena_strdup(&rq->arena, text);
}

/* All that is asked for one user, or nothing. */
static void alter_user(struct alter_call *call, const struct alteration *a,
                       int n)
{
    struct request *rq = call->rq;
    struct api_item *item = &call->each[call->n_users];
    call->users[call->n_users++] = a->user;
    item->sent = -1;
    item->error = access_cluster(rq, ACCESS_ALTER);
    if (item->error == KAFKA_NONE &&
        image_level(rq->shard->image) < LEVEL_SECURITY) {
        item->error = KAFKA_UNSUPPORTED_VERSION;
        item->message =
            "SCRAM credentials are not available until the cluster upgrade is "
            "finalized (flotilla cluster finalize).";
    }
    char *user = api_cstr(rq, a->user);
    for (int i = 0; item->error == KAFKA_NONE && i < n; i++) {
        if (i > 0 && a[i - 1].mechanism == a[i].mechanism) {
            item->error = KAFKA_DUPLICATE_RESOURCE;
            item->message =
                "A user credential cannot be altered twice in the same request";
        } else {
            item->error = check_one(rq, &a[i], user, &item->message);
        }
    }
    if (item->error != KAFKA_NONE) {
        return;
    }
    struct image_config *configs = api_alloc(rq, (size_t)n, sizeof *configs);
    for (int i = 0; i < n; i++) {
        configs[i].name = arena_strdup(
            &rq->arena, scram_name((enum scram_mechanism)a[i].mechanism));
        configs[i].value = a[i].set == NULL ? NULL : credential_text(rq, &a[i]);
    }
    item->sent = call->n_changes;
    call->changes[call->n_changes++] =
        (struct metadata_config_change){.resource = user,
                                        .scope = CONFIG_USER,
                                        .n_configs = n,
                                        .configs = configs};
}

static void alter_respond(struct alter_call *call)
{
    struct request *rq = call->rq;
    struct alter_user_scram_credentials_response out;
    alter_user_scram_credentials_response_init(&out);
    out.n_results = call->n_users;
    out.results = api_alloc(rq, (size_t)call->n_users, sizeof *out.results);
    for (int i = 0; i < call->n_users; i++) {
        out.results[i].user = call->users[i];
        out.results[i].error_code = api_item_result(
            &call->step, &call->each[i], &out.results[i].error_message);
    }
    request_respond(rq, &alter_user_scram_credentials_response_message, &out);
}

static void alter_back(struct api_metadata_step *step)
{
    alter_respond(step->rq->handler_data);
}

static void alter_start(struct api_metadata_step *step, struct metadata *m)
{
    struct alter_call *call = step->rq->handler_data;
    metadata_alter_configs(m, call->changes, call->n_changes, false, 30000,
                           &step->call);
}

static void gather(struct alter_call *call,
                   const struct alter_user_scram_credentials_request *in)
{
    struct request *rq = call->rq;
    size_t n = (size_t)in->n_deletions + (size_t)in->n_upsertions;
    call->list = api_alloc(rq, n, sizeof *call->list);
    for (int i = 0; i < in->n_deletions; i++) {
        call->list[call->n++] =
            (struct alteration){.user = in->deletions[i].name,
                                .mechanism = in->deletions[i].mechanism};
    }
    for (int i = 0; i < in->n_upsertions; i++) {
        call->list[call->n++] =
            (struct alteration){.user = in->upsertions[i].name,
                                .mechanism = in->upsertions[i].mechanism,
                                .set = &in->upsertions[i]};
    }
    qsort(call->list, n, sizeof *call->list, by_user);
    call->each = api_alloc(rq, n, sizeof *call->each);
    call->users = api_alloc(rq, n, sizeof *call->users);
    call->changes = api_alloc(rq, n + 1, sizeof *call->changes);
}

bool credentials_need_secret(struct request *rq,
                             struct metadata_config_change *change)
{
    char text[SCRAM_SECRET_TEXT];
    if (access_resource_config(rq, CONFIG_USER, "", CONFIG_SECRET) != NULL) {
        return false;
    }
    scram_secret_new(text);
    struct image_config *config = api_alloc(rq, 1, sizeof *config);
    config->name = arena_strdup(&rq->arena, CONFIG_SECRET);
    config->value = arena_strdup(&rq->arena, text);
    *change = (struct metadata_config_change){.resource = "",
                                              .scope = CONFIG_USER,
                                              .n_configs = 1,
                                              .configs = config};
    return true;
}

void api_alter_user_scram_credentials(struct request *rq)
{
    struct alter_user_scram_credentials_request in;
    struct alter_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    rq->handler_data = call;
    if (!request_decode(rq, &alter_user_scram_credentials_request_message,
                        &in)) {
        return;
    }
    gather(call, &in);
    for (size_t i = 0, n; i < call->n; i += n) {
        for (n = 1; i + n < call->n &&
                    wire_str_equal(call->list[i + n].user, call->list[i].user);
             n++) {
        }
        alter_user(call, &call->list[i], (int)n);
    }
    if (call->n_changes == 0) {
        alter_respond(call);
        return;
    }
    if (credentials_need_secret(rq, &call->changes[call->n_changes])) {
        call->n_changes++;
    }
    call->step.then = alter_start;
    call->step.back = alter_back;
    api_metadata_begin(rq, &call->step);
}
