#include "auth/oauth/jwt_groups.h"

#include <jansson.h>

#include "base/name_list.h"

static const char malformed[] =
    "the token's groups claim is not a string or a list of strings";

/* A member's name may itself contain dots, as Keycloak's client ids do, so the
 * longest name that matches is taken at each step. Returns false if the path
 * leads through a value that is not an object. */
static bool find(const json_t *claims, const char *path, const json_t **value)
{
    for (*value = claims; json_is_object(*value);) {
        const json_t *object = *value;
        size_t n = strlen(path);
        while ((*value = json_object_getn(object, path, n)) == NULL) {
            const char *dot = memrchr(path, '.', n);
            if (dot == NULL) {
                return true;
            }
            n = (size_t)(dot - path);
        }
        if (path[n] == '\0') {
            return true;
        }
        path += n + 1;
    }
    return json_is_null(*value);
}

/* Entra ID replaces more than 200 groups with a reference to them (OpenID
 * Connect Core, 5.6.2), or with `hasgroups`. Treating that as no groups would
 * skip the denials of their roles. */
static bool is_left_out(const json_t *claims, const char *claim)
{
    const json_t *elsewhere = json_object_get(claims, "_claim_names");
    const json_t *has_groups = json_object_get(claims, "hasgroups");
    return json_object_get(elsewhere, claim) != NULL ||
           json_object_getn(elsewhere, claim, strcspn(claim, ".")) != NULL ||
           (strcmp(claim, "groups") == 0 && has_groups != NULL &&
            !json_is_false(has_groups));
}

static bool append(struct buffer *out, const json_t *group)
{
    const char *name = json_string_value(group);
    if (name == NULL || strlen(name) != json_string_length(group)) {
        return false;
    }
    name_list_append(out, name);
    return true;
}

const char *jwt_groups_read(const json_t *claims, const char *claim,
                            struct buffer *out)
{
    const json_t *value;
    if (is_left_out(claims, claim)) {
        return "the provider left the groups out of the token (_claim_names or "
               "hasgroups), usually because there are too many; configure it "
               "to send only the groups that are assigned to the application";
    }
    if (!find(claims, claim, &value)) {
        return malformed;
    }
    if (!json_is_array(value)) {
        bool absent = value == NULL || json_is_null(value);
        return absent || append(out, value) ? NULL : malformed;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        if (!append(out, json_array_get(value, i))) {
            return malformed;
        }
    }
    return NULL;
}
