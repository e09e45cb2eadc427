/* libcurl for the statically linked binary. Where librdkafka is built with
 * libcurl (Debian 13), it uses libcurl only to get OIDC tokens. libcurl cannot
 * be linked statically, so it is loaded at the first request, if it is
 * installed. Otherwise librdkafka reports that it cannot create a curl
 * handle. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Declarations that match <curl/curl.h>. */
enum { CURLE_OK = 0, CURL_GLOBAL_ALL = 3 };
int curl_global_init(long flags);
void *curl_easy_init(void);
int curl_easy_setopt(void *handle, int option, ...);
int curl_easy_perform(void *handle);
int curl_easy_getinfo(void *handle, int info, ...);
void curl_easy_cleanup(void *handle);
void *curl_slist_append(void *list, const char *text);
void curl_slist_free_all(void *list);

static struct {
    bool loaded;
    __typeof__(&curl_global_init) global_init;
    __typeof__(&curl_easy_init) easy_init;
    __typeof__(&curl_easy_setopt) easy_setopt;
    __typeof__(&curl_easy_perform) easy_perform;
    __typeof__(&curl_easy_getinfo) easy_getinfo;
    __typeof__(&curl_easy_cleanup) easy_cleanup;
    __typeof__(&curl_slist_append) slist_append;
    __typeof__(&curl_slist_free_all) slist_free_all;
} real;

static void load(void)
{
    const struct {
        const char *name;
        void *to;
    } functions[] = {{"curl_global_init", &real.global_init},
                     {"curl_easy_init", &real.easy_init},
                     {"curl_easy_setopt", &real.easy_setopt},
                     {"curl_easy_perform", &real.easy_perform},
                     {"curl_easy_getinfo", &real.easy_getinfo},
                     {"curl_easy_cleanup", &real.easy_cleanup},
                     {"curl_slist_append", &real.slist_append},
                     {"curl_slist_free_all", &real.slist_free_all}};
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    bool all = library != NULL;
    for (size_t i = 0; all && i < sizeof functions / sizeof *functions; i++) {
        void *found = dlsym(library, functions[i].name);
        memcpy(functions[i].to, &found, sizeof found);
        all = found != NULL;
    }
    real.loaded = all && real.global_init(CURL_GLOBAL_ALL) == CURLE_OK;
}

static bool available(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return real.loaded;
}

/* Does not load libcurl, because every client calls this function at
 * startup. */
int curl_global_init(long flags)
{
    (void)flags;
    return CURLE_OK;
}

void *curl_easy_init(void)
{
    return available() ? real.easy_init() : NULL;
}

/* The value is a long or a pointer; 64-bit Linux passes both the same way. */
int curl_easy_setopt(void *handle, int option, ...)
{
    va_list arguments;
    va_start(arguments, option);
    void *value = va_arg(arguments, void *);
    va_end(arguments);
    return real.easy_setopt(handle, option, value);
}

int curl_easy_perform(void *handle)
{
    return real.easy_perform(handle);
}

int curl_easy_getinfo(void *handle, int info, ...)
{
    va_list arguments;
    va_start(arguments, info);
    void *result = va_arg(arguments, void *);
    va_end(arguments);
    return real.easy_getinfo(handle, info, result);
}

void curl_easy_cleanup(void *handle)
{
    if (handle != NULL) {
        real.easy_cleanup(handle);
    }
}

void *curl_slist_append(void *list, const char *text)
{
    return available() ? real.slist_append(list, text) : NULL;
}

void curl_slist_free_all(void *list)
{
    if (list != NULL) {
        real.slist_free_all(list);
    }
}
