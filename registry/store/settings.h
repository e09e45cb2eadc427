/* The configuration and the mode of a subject. Pure.
 *
 * A scope is a subject, a context such as ":.name:", "" for the top level, or
 * GLOBAL_CONTEXT. There are two ways to inherit a setting:
 *
 * - Nested: from the first of these four scopes that has the setting.
 * - Confluent's: from the first scope that has any setting. The top level
 *   counts only for the default context.
 *
 * Invariant: a new version passes the compatibility checks of both ways, so
 * neither an upgrade from 0.5.0, which knew only the nested way, nor a
 * migration lets a breaking change in. */
#ifndef REGISTRY_STORE_SETTINGS_H
#define REGISTRY_STORE_SETTINGS_H

#include "base/json/out.h"
#include "registry/store/key.h"
#include "registry/store/query.h"

#define REGISTRY_LEVELS                                                  \
    "NONE|BACKWARD|FORWARD|FULL|BACKWARD_TRANSITIVE|FORWARD_TRANSITIVE|" \
    "FULL_TRANSITIVE"
#define REGISTRY_MODES "READWRITE|READONLY|READONLY_OVERRIDE|IMPORT"
enum registry_mode {
    REGISTRY_READWRITE,
    REGISTRY_READONLY,
    REGISTRY_READONLY_OVERRIDE,
    REGISTRY_IMPORT,
};

extern const char *const registry_mode_names[];

/* The settings besides the level. */
#define SETTINGS_OF_ALL_RELEASES "normalize|alias|compatibilityGroup"
#define SETTINGS_OF_ANNOTATIONS \
    "defaultMetadata|overrideMetadata|defaultRuleSet|overrideRuleSet"
/* Release 0.5.0 rejects registrations under these. */
#define SETTINGS_SINCE_0_6 "validateNewSchemas|" SETTINGS_OF_ANNOTATIONS
/* Release 0.6.0 ignores this one. */
#define SETTINGS_SINCE_0_7 "validateFields"
#define SETTINGS_SUPPORTED \
    SETTINGS_OF_ALL_RELEASES "|" SETTINGS_SINCE_0_6 "|" SETTINGS_SINCE_0_7
/* Marks the record of GLOBAL_CONTEXT once its level was set through Flotilla.
 * Release 0.5.0 ignored that scope, so an adopted record can only tighten. */
#define SETTING_CONFIRMED "flotillaConfirmed"

struct registry_config {
    struct wire_str level; /* one of REGISTRY_LEVELS */
    bool backward, forward, transitive;
    bool normalize;
    /* Only versions that agree in this metadata property are compared. May be
     * null. */
    struct wire_str group;
    bool validates;        /* validateNewSchemas */
    bool validates_fields; /* validateFields */
    /* What is merged into each new version. Each may be absent. */
    struct json_in default_metadata, override_metadata;
    struct json_in default_rules, override_rules;
};

struct registry_config registry_config_of(const struct registry_state *state,
                                          struct wire_str scope,
                                          struct arena *arena);
enum registry_mode registry_mode_of(const struct registry_state *state,
                                    struct wire_str scope);
/* What Confluent's registry makes of the same records. */
struct registry_config confluent_config_of(const struct registry_state *state,
                                           struct wire_str scope,
                                           struct arena *arena);
enum registry_mode confluent_mode_of(const struct registry_state *state,
                                     struct wire_str scope);
/* Returns the subject that `subject` is an alias of, or else `subject`. */
struct wire_str registry_resolve_alias(const struct registry_state *state,
                                       struct wire_str subject,
                                       struct arena *arena);

/* Write the API's response. Unless `inherit` is set, they fail for a scope
 * that has no settings of its own. The whole registry always has them. */
bool registry_config_write(const struct registry_state *state,
                           struct wire_str scope, bool inherit,
                           struct json_out *out, struct arena *arena,
                           struct registry_error *error);
bool registry_mode_write(const struct registry_state *state,
                         struct wire_str scope, bool inherit,
                         struct json_out *out, struct arena *arena,
                         struct registry_error *error);

/* Whether a member of a configuration asks for something that we lack. */
bool setting_is_unsupported(struct json_in name, struct json_in value);
/* Checks the value of a KEY_CONFIG, KEY_MODE or KEY_CREATOR record. */
bool setting_is_readable(enum key_type type, struct json_in value);

#endif
