/* The errors of the registry, with Confluent's codes. */
#ifndef REGISTRY_STORE_ERROR_H
#define REGISTRY_STORE_ERROR_H

#include <stdbool.h>

#include "base/arena.h"

/* The first three digits are the HTTP status. */
enum registry_code {
    REGISTRY_OK = 0,
    REGISTRY_INCOMPATIBLE = 409,
    REGISTRY_DENIED = 40301,
    REGISTRY_NO_SUBJECT = 40401,
    REGISTRY_NO_VERSION = 40402,
    REGISTRY_NO_SCHEMA = 40403,
    REGISTRY_SUBJECT_SOFT_DELETED = 40404,
    REGISTRY_SUBJECT_NOT_SOFT_DELETED = 40405,
    REGISTRY_VERSION_SOFT_DELETED = 40406,
    REGISTRY_VERSION_NOT_SOFT_DELETED = 40407,
    REGISTRY_NO_CONFIG = 40408,
    REGISTRY_NO_MODE = 40409,
    REGISTRY_INVALID_SCHEMA = 42201,
    REGISTRY_INVALID_VERSION = 42202,
    REGISTRY_INVALID_CONFIG = 42203,
    REGISTRY_INVALID_MODE = 42204,
    REGISTRY_NOT_PERMITTED = 42205,
    REGISTRY_REFERENCED = 42206,
    REGISTRY_ID_MISMATCH = 42207,
    REGISTRY_INVALID_SUBJECT = 42208,
    REGISTRY_TOO_LARGE = 42209,
    REGISTRY_CONTEXT_NOT_EMPTY = 42211,
    REGISTRY_STORE_ERROR = 50001,
    REGISTRY_TIMEOUT = 50002,
    REGISTRY_NO_LEADER = 50004,
};

struct registry_error {
    enum registry_code code;
    const char *message; /* one or more sentences */
};

/* Sets the error, with its message in the arena. Returns false. */
bool registry_fail(struct registry_error *error, struct arena *arena,
                   enum registry_code code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#endif
