#include "base/env/http/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

static struct libcurl functions;
static bool loaded;

#ifdef LIBCURL_LINKED
static bool find_functions(void)
{
#define X(name) functions.name = curl_##name;
    LIBCURL_FUNCTIONS(X)
#undef X
    return true;
}
#else
static bool find(void *library, const char *name, void *function)
{
    void *found = dlsym(library, name);
    memcpy(function, &found, sizeof found);
    return found != NULL;
}

static bool find_functions(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    bool all = library != NULL;
#define X(name) all = all && find(library, "curl_" #name, &functions.name);
    LIBCURL_FUNCTIONS(X)
#undef X
    return all;
}
#endif

static void load(void)
{
    loaded = find_functions() &&
             functions.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

const struct libcurl *libcurl_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return loaded ? &functions : NULL;
}
