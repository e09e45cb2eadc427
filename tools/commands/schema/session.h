/* A command's connection to a registry, with the requests that several
 * subcommands and `flotilla apply` share. */
#ifndef TOOLS_COMMANDS_SCHEMA_SESSION_H
#define TOOLS_COMMANDS_SCHEMA_SESSION_H

#include "base/json/out.h"
#include "tools/client/registry/registry_client.h"

#define SCHEMA_CLIENT_OPTIONS \
    CLI_CLIENT_OPTIONS, CLI_REGISTRY_OPTION, CLI_OUTPUT_OPTION, CLI_WAIT_OPTION

#define SCHEMA_LATEST 0 /* in place of a version */
#define SCHEMA_REFERENCED \
    42206 /* the error for deleting a referenced version */

struct schema_session {
    const struct cli *cli;
    struct registry_client *registry;
    struct arena arena; /* holds every response until the session ends */
    struct registry_response response; /* the latest one */
};

struct schema_draft;

struct schema_reference {
    const char *name, *subject;
    int32_t version;
    /* If not NULL, the reference is to whichever version this draft gets. */
    struct schema_draft *draft;
};

/* A version that a registry has. */
struct schema_version {
    const char *subject, *type, *text;
    int32_t version, id;
    struct schema_reference *references;
    int n_references;
    struct json_in body; /* the whole response */
};

/* Opens the command's registry, runs `run`, and returns an exit status. */
int session_run(const struct cli *cli, int (*run)(struct schema_session *s));
void session_close(struct schema_session *s);

/* Sends a request to "PREFIX/SUBJECT" followed by `suffix`, or without a
 * subject to `prefix` and `suffix`. These functions print nothing, and leave
 * the result or the error in s->response. */
bool session_send(struct schema_session *s, const char *method,
                  const char *prefix, const char *subject, const char *suffix,
                  const char *body);
/* A registry searches the other contexts for a version that a subject lacks.
 * If the latest response is such a version, makes it a failure, and returns
 * false. */
bool session_check_context(struct schema_session *s, const char *subject);
/* Whether the latest request failed because something does not exist. */
bool session_not_found(const struct schema_session *s);
/* Prints the latest error as "Cannot VERB subject SUBJECT: why", and returns an
 * exit status. Without a subject, `verb` has the object too. */
int session_fail(const struct schema_session *s, const char *verb,
                 const char *subject);

/* Lists the subjects in sorted order, ended by NULL. */
bool session_subjects(struct schema_session *s, bool deleted,
                      const char ***subjects);
/* Lists a subject's versions in ascending order, ended by 0. A subject that
 * does not exist has none. */
bool session_versions(struct schema_session *s, const char *subject,
                      bool deleted, int32_t **versions);
bool schema_versions_have(const int32_t *versions, int32_t version);
bool session_version(struct schema_session *s, const char *subject,
                     int32_t version, bool deleted, struct schema_version *out);
/* The id of a schema that refers to this version, or 0. */
bool session_referrer(struct schema_session *s, const char *subject,
                      int32_t version, int32_t *id);
/* Reads a schema or a version from the latest response. */
struct schema_version session_read_version(struct schema_session *s);

/* Reads a subject's compatibility level, or with NULL the global one. `*own` is
 * false if the subject inherits it. */
bool session_level(struct schema_session *s, const char *subject,
                   const char **level, bool *own);
/* A NULL level deletes the subject's configuration. */
bool session_set_level(struct schema_session *s, const char *subject,
                       const char *level);
/* The same for modes. */
bool session_mode(struct schema_session *s, const char *subject,
                  const char **mode, bool *own);
bool session_set_mode(struct schema_session *s, const char *subject,
                      const char *mode, bool force);
/* Deletes a version, or with SCHEMA_LATEST the whole subject. */
bool session_delete(struct schema_session *s, const char *subject,
                    int32_t version, bool permanent);

/* A member of an object: "" or 0 if it is missing. */
const char *session_text(struct schema_session *s, struct json_in object,
                         const char *name);
int32_t session_number(struct json_in object, const char *name);
/* Ends the JSON, and moves it to the session's arena. */
const char *session_body(struct schema_session *s, struct json_out *out);

/* The subject that `name` means in a reference of `parent`: a name without a
 * context is in the parent's. */
const char *schema_subject_in(struct arena *arena, const char *parent,
                              const char *name);

/* The only argument, or NULL. More end the process with EXIT_USAGE. */
const char *schema_optional_subject(const struct cli *cli);

#endif
