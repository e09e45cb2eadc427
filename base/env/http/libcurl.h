/* The functions of libcurl. A distribution's libcurl needs dozens of other
 * libraries, so it is loaded at its first use. A static build defines
 * LIBCURL_LINKED instead. */
#ifndef BASE_ENV_HTTP_LIBCURL_H
#define BASE_ENV_HTTP_LIBCURL_H

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

#define LIBCURL_FUNCTIONS(X) \
    X(global_init)           \
    X(multi_init)            \
    X(multi_add_handle)      \
    X(multi_perform)         \
    X(multi_poll)            \
    X(multi_info_read)       \
    X(multi_remove_handle)   \
    X(multi_cleanup)         \
    X(easy_init)             \
    X(easy_setopt)           \
    X(easy_getinfo)          \
    X(easy_strerror)         \
    X(easy_cleanup)          \
    X(slist_append)          \
    X(slist_free_all)

struct libcurl {
#define X(name) __typeof__ (&curl_##name)(name);
    LIBCURL_FUNCTIONS(X)
#undef X
};

/* Returns NULL if libcurl is not installed. Callable from any thread. */
const struct libcurl *libcurl_load(void);

#endif
