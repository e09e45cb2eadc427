/* A libsasl2 shim for the portable binary. librdkafka needs libsasl2 only for
 * Kerberos, and its plug-ins cannot be linked statically. So the system's
 * library is loaded when Kerberos is first used. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Declarations that match <sasl/sasl.h>. */
enum { SASL_OK = 0, SASL_FAIL = -1 };
struct sasl_conn;
int sasl_client_init(const void *callbacks);
int sasl_client_new(const char *service, const char *host, const char *local,
                    const char *remote, const void *prompts, unsigned flags,
                    struct sasl_conn **out);
int sasl_client_start(struct sasl_conn *c, const char *mechanisms,
                      void **prompts, const char **out, unsigned *size,
                      const char **mechanism);
int sasl_client_step(struct sasl_conn *c, const char *in, unsigned in_size,
                     void **prompts, const char **out, unsigned *size);
void sasl_dispose(struct sasl_conn **c);
const char *sasl_errdetail(struct sasl_conn *c);
const char *sasl_errstring(int error, const char *languages,
                           const char **language);
int sasl_getprop(struct sasl_conn *c, int property, const void **value);
int sasl_listmech(struct sasl_conn *c, const char *user, const char *prefix,
                  const char *separator, const char *suffix, const char **out,
                  unsigned *size, int *n);

static struct {
    bool there;
    __typeof__(&sasl_client_init) client_init;
    __typeof__(&sasl_client_new) client_new;
    __typeof__(&sasl_client_start) client_start;
    __typeof__(&sasl_client_step) client_step;
    __typeof__(&sasl_dispose) dispose;
    __typeof__(&sasl_errdetail) errdetail;
    __typeof__(&sasl_errstring) errstring;
    __typeof__(&sasl_getprop) getprop;
    __typeof__(&sasl_listmech) listmech;
} real;

static void load(void)
{
    const struct {
        const char *name;
        void *to;
    } functions[] = {{"sasl_client_init", &real.client_init},
                     {"sasl_client_new", &real.client_new},
                     {"sasl_client_start", &real.client_start},
                     {"sasl_client_step", &real.client_step},
                     {"sasl_dispose", &real.dispose},
                     {"sasl_errdetail", &real.errdetail},
                     {"sasl_errstring", &real.errstring},
                     {"sasl_getprop", &real.getprop},
                     {"sasl_listmech", &real.listmech}};
    void *library = dlopen("libsasl2.so.2", RTLD_NOW | RTLD_LOCAL);
    bool all = library != NULL;
    for (size_t i = 0; all && i < sizeof functions / sizeof *functions; i++) {
        void *found = dlsym(library, functions[i].name);
        memcpy(functions[i].to, &found, sizeof found);
        all = found != NULL;
    }
    real.there = all && real.client_init(NULL) == SASL_OK;
}

/* Does not load libsasl2, because librdkafka calls this function at every
 * start, even without Kerberos. */
int sasl_client_init(const void *callbacks)
{
    (void)callbacks;
    return SASL_OK;
}

int sasl_client_new(const char *service, const char *host, const char *local,
                    const char *remote, const void *prompts, unsigned flags,
                    struct sasl_conn **out)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return real.there ? real.client_new(service, host, local, remote, prompts,
                                        flags, out)
                      : SASL_FAIL;
}

const char *sasl_errstring(int error, const char *languages,
                           const char **language)
{
    return real.there ? real.errstring(error, languages, language)
                      : "Kerberos requires libsasl2.so.2, which is not "
                        "installed (on Debian, install libsasl2-2)";
}

const char *sasl_errdetail(struct sasl_conn *c)
{
    return real.there ? real.errdetail(c)
                      : sasl_errstring(SASL_FAIL, NULL, NULL);
}

void sasl_dispose(struct sasl_conn **c)
{
    if (real.there) {
        real.dispose(c);
    }
}

/* ---- connections, which exist only if the library was loaded ------------- */
int sasl_client_start(struct sasl_conn *c, const char *mechanisms,
                      void **prompts, const char **out, unsigned *size,
                      const char **mechanism)
{
    return real.client_start(c, mechanisms, prompts, out, size, mechanism);
}

int sasl_client_step(struct sasl_conn *c, const char *in, unsigned in_size,
                     void **prompts, const char **out, unsigned *size)
{
    return real.client_step(c, in, in_size, prompts, out, size);
}

int sasl_getprop(struct sasl_conn *c, int property, const void **value)
{
    return real.getprop(c, property, value);
}

int sasl_listmech(struct sasl_conn *c, const char *user, const char *prefix,
                  const char *separator, const char *suffix, const char **out,
                  unsigned *size, int *n)
{
    return real.listmech(c, user, prefix, separator, suffix, out, size, n);
}
