#include "auth/oauth/jwt_groups.h"

#include <jansson.h>

#include "base/name_list.h"

static const char malformed[] =
    "the token's groups claim is not a string or a list of strings";

/* Returns false if the path leads through a value that is not an object. */
static bool find(const json_t *object, const char *path, const json_t **value)
{
    const char *dot;
    while ((*value = json_object_get(object, path)) == NULL &&
           (dot = strchr(path, '.')) != NULL) {
        object = json_object_getn(object, path, (size_t)(dot - path));
        if (!json_is_object(object)) {
            return object == NULL || json_is_null(object);
        }
        path = dot + 1;
    }
    return true;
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
