#include "client/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "auth/oauth/extensions.h"
#include "auth/oauth/https_get.h"
#include "auth/settings/jaas.h"
#include "base/digest.h"
#include "base/env/env.h"
#include "base/mem.h"
#include "client/limits.h"

#define HOUR_MS 3600000
#define CLIENT_ID_MAX 255

enum key {
    BOOTSTRAP,
    CLIENT_ID,
    PROTOCOL,
    MECHANISM,
    JAAS,
    USERNAME,
    PASSWORD,
    TOKEN_URL,
    TOKEN_CLIENT,
    TOKEN_SECRET,
    TOKEN_SCOPE,
    TOKEN_TRUST,
    EXTENSIONS,
    PRINCIPAL,
    SERVICE,
    KEYTAB,
    TRUST,
    CHAIN,
    KEY,
    KEY_PASSWORD,
    IDENTIFICATION,
    TLS_VERSIONS,
    CIPHERS,
    REQUEST_TIMEOUT,
    CONNECT_TIMEOUT,
    BACKOFF,
    BACKOFF_MAX,
    FETCH_WAIT,
    FETCH_BYTES,
    FETCH_PARTITION_BYTES,
    N_KEYS
};

static const struct {
    const char *name, *fallback;

} keys[N_KEYS] = {
    [BOOTSTRAP] = {"bootstrap.servers", ""},
    [CLIENT_ID] = {"client.id", "flotilla-link"},
    [PROTOCOL] = {"security.protocol", "PLAINTEXT"},
    [MECHANISM] = {"sasl.mechanism", ""},
    [JAAS] = {"sasl.jaas.config", ""},
    [USERNAME] = {"sasl.username", ""},
    [PASSWORD] = {"sasl.password", ""},
    [TOKEN_URL] = {"sasl.oauthbearer.token.endpoint.url", ""},
    [TOKEN_CLIENT] = {"sasl.oauthbearer.client.id", ""},
    [TOKEN_SECRET] = {"sasl.oauthbearer.client.secret", ""},
    [TOKEN_SCOPE] = {"sasl.oauthbearer.scope", ""},
    [TOKEN_TRUST] = {"https.ca.pem", ""},
    [EXTENSIONS] = {"sasl.oauthbearer.extensions", ""},
    [PRINCIPAL] = {"sasl.kerberos.principal", ""},
    [SERVICE] = {"sasl.kerberos.service.name", "kafka"},
    [KEYTAB] = {"sasl.kerberos.keytab.base64", ""},
    [TRUST] = {"ssl.truststore.certificates", ""},
    [CHAIN] = {"ssl.keystore.certificate.chain", ""},
    [KEY] = {"ssl.keystore.key", ""},
    [KEY_PASSWORD] = {"ssl.key.password", ""},
    [IDENTIFICATION] = {"ssl.endpoint.identification.algorithm", "https"},
    [TLS_VERSIONS] = {"ssl.enabled.protocols", "TLSv1.2,TLSv1.3"},
    [CIPHERS] = {"ssl.cipher.suites", ""},
    [REQUEST_TIMEOUT] = {"request.timeout.ms", "30000"},
    [CONNECT_TIMEOUT] = {"socket.connection.setup.timeout.ms", "10000"},
    [BACKOFF] = {"reconnect.backoff.ms", "50"},
    [BACKOFF_MAX] = {"reconnect.backoff.max.ms", "1000"},
    [FETCH_WAIT] = {"fetch.max.wait.ms", "500"},
    [FETCH_BYTES] = {"fetch.max.bytes", "8388608"},
    [FETCH_PARTITION_BYTES] = {"max.partition.fetch.bytes", "4194304"},
};

const char *kafka_mechanism_name(enum kafka_mechanism mechanism)
{
    static const char *const names[] = {
        "", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"};
    return names[mechanism];
}

enum kafka_mechanism kafka_mechanism_find(const char *name)
{
    enum kafka_mechanism m = KAFKA_GSSAPI;
    while (m != KAFKA_NO_SASL &&
           strcasecmp(name, kafka_mechanism_name(m)) != 0) {
        m--;
    }
    return m;
}

bool kafka_address_is_valid(const char *address)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyz"
        "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]%";
    const char *colon = strrchr(address, ':');
    size_t size = strlen(address);
    if (colon == NULL || colon == address || size >= LIMIT_ADDRESS ||
        strspn(address, allowed) != size ||
        (address[0] == '[' ? colon[-1] != ']'
                           : strchr(address, ':') != colon)) {
        return false;
    }
    char *end;
    long port = strtol(colon + 1, &end, 10);
    return *end == '\0' && port > 0 && port <= UINT16_MAX;
}

/* ---- parsing: each function returns the problem, or NULL ----------------- */
static const char *parse_bootstrap(struct kafka_settings *s)
{
    char *rest = arena_strdup(&s->arena, s->values[BOOTSTRAP]);
    s->bootstrap =
        arena_array(&s->arena, LIMIT_CLIENT_BOOTSTRAP, sizeof(char *));
    while (rest != NULL) {
        const char *address = strsep(&rest, ", \t");
        const char *scheme = strstr(address, "://");
        if (address[0] == '\0') {
            continue;
        }
        address = scheme == NULL ? address : scheme + 3;
        if (s->n_bootstrap == LIMIT_CLIENT_BOOTSTRAP ||
            !kafka_address_is_valid(address)) {
            return arena_printf(&s->arena,
                                "bootstrap.servers must be a list of at most "
                                "%d addresses of the form HOST:PORT.",
                                LIMIT_CLIENT_BOOTSTRAP);
        }
        s->bootstrap[s->n_bootstrap++] = address;
    }
    return s->n_bootstrap > 0 ? NULL
                              : "bootstrap.servers is not set: give HOST:PORT "
                                "of a broker of the source cluster.";
}

static const char *parse_numbers(struct kafka_settings *s)
{
    const struct {
        enum key key;
        uint32_t max, *out;
    } numbers[] = {
        {REQUEST_TIMEOUT, HOUR_MS, &s->request_timeout_ms},
        {CONNECT_TIMEOUT, HOUR_MS, &s->connect_timeout_ms},
        {BACKOFF, HOUR_MS, &s->backoff_ms},
        {BACKOFF_MAX, HOUR_MS, &s->backoff_max_ms},
        {FETCH_WAIT, HOUR_MS, &s->fetch_wait_ms},
        {FETCH_BYTES, INT32_MAX, &s->fetch_bytes},
        {FETCH_PARTITION_BYTES, INT32_MAX, &s->fetch_partition_bytes},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        char *end;
        long long value = strtoll(s->values[numbers[i].key], &end, 10);
        if (*end != '\0' || value < 1 || value > numbers[i].max) {
            return arena_printf(&s->arena, "%s must be a number from 1 to %u.",
                                keys[numbers[i].key].name, numbers[i].max);
        }
        *numbers[i].out = (uint32_t)value;
    }
    if (s->fetch_bytes > LIMIT_CLIENT_RESPONSE / 2) {
        s->fetch_bytes = LIMIT_CLIENT_RESPONSE / 2;
    }
    return NULL;
}

static void take_jaas_option(void *arg, const char *name, const char *value)
{
    struct kafka_settings *s = arg;
    if (strcmp(name, "username") == 0) {
        s->user = arena_strdup(&s->arena, value);
    } else if (strcmp(name, "password") == 0) {
        s->password = arena_strdup(&s->arena, value);
    } else if (strcmp(name, "tokenauth") == 0) {
        s->by_token = strcasecmp(value, "true") == 0;
    }
}

static struct tls_store pem_store(const struct kafka_settings *s, enum key key)
{
    const char *text = s->values[key], *password = s->values[KEY_PASSWORD];
    if (text[0] == '\0') {
        return (struct tls_store){0};
    }
    return (struct tls_store){
        .name = keys[key].name,
        .format = TLS_PEM,
        .data = text,
        .size = strlen(text),
        .password = password[0] == '\0' ? NULL : password};
}

/* The token endpoint must use HTTPS. A file, or a plain HTTP service that
 * trusts the broker's machine, would give the link's author a token that is not
 * theirs. */
static const char *parse_oauth(struct kafka_settings *s)
{
    char address[LIMIT_ADDRESS];
    const char *path;
    char *extensions = arena_alloc(&s->arena, OAUTH_EXTENSIONS_SIZE);
    s->oauth = (struct token_endpoint){.url = s->values[TOKEN_URL],
                                       .client_id = s->values[TOKEN_CLIENT],
                                       .secret = s->values[TOKEN_SECRET],
                                       .scope = s->values[TOKEN_SCOPE]};
    s->token_tls = (struct tls_options){.trust = pem_store(s, TOKEN_TRUST),
                                        .client_auth = TLS_CLIENT_MUST,
                                        .v1_2 = true,
                                        .v1_3 = true,
                                        .ciphers = ""};
    s->extensions = extensions;
    if (!oauth_extensions_read(s->values[EXTENSIONS], extensions)) {
        return OAUTH_EXTENSIONS_RULE;
    }
    if (https_url_is_plain(s->oauth.url) ||
        !https_url_read(s->oauth.url, address, sizeof address, &path) ||
        !kafka_address_is_valid(address)) {
        return "sasl.oauthbearer.token.endpoint.url of a link must be an "
               "https:// URL.";
    }
    return s->oauth.client_id[0] != '\0' && s->oauth.secret[0] != '\0'
               ? NULL
               : "sasl.mechanism=OAUTHBEARER needs sasl.oauthbearer.client.id "
                 "and sasl.oauthbearer.client.secret.";
}

static const char *parse_kerberos(struct kafka_settings *s)
{
    size_t size = strlen(s->values[KEYTAB]);
    s->principal = s->values[PRINCIPAL];
    s->service = s->values[SERVICE];
    s->keytab = arena_alloc(&s->arena, size);
    return s->principal[0] != '\0' && s->service[0] != '\0' && size > 0 &&
                   base64_read(s->values[KEYTAB], size, s->keytab, size,
                               &s->keytab_size)
               ? NULL
               : "sasl.mechanism=GSSAPI needs sasl.kerberos.principal, and a "
                 "keytab's contents in sasl.kerberos.keytab.base64. A link "
                 "cannot use the broker's files or tickets.";
}

static const char *parse_sasl(struct kafka_settings *s)
{
    s->mechanism = kafka_mechanism_find(s->values[MECHANISM]);
    if (s->mechanism == KAFKA_NO_SASL) {
        return "sasl.mechanism of a link must be PLAIN, SCRAM-SHA-256, "
               "SCRAM-SHA-512, OAUTHBEARER or GSSAPI.";
    }
    if (s->mechanism >= KAFKA_OAUTHBEARER) {
        return s->mechanism == KAFKA_GSSAPI ? parse_kerberos(s)
                                            : parse_oauth(s);
    }
    char module[256];
    if (s->values[JAAS][0] != '\0' &&
        !jaas_read(s->values[JAAS], module, sizeof module, take_jaas_option,
                   s)) {
        return "sasl.jaas.config is malformed: expected MODULE required "
               "username=\"...\" password=\"...\";";
    }
    if (s->user == NULL || s->values[USERNAME][0] != '\0') {
        s->user = s->values[USERNAME];
    }
    if (s->password == NULL || s->values[PASSWORD][0] != '\0') {
        s->password = s->values[PASSWORD];
    }
    return s->user[0] != '\0' && s->password[0] != '\0'
               ? NULL
               : "SASL needs credentials: set sasl.jaas.config, or "
                 "sasl.username and sasl.password.";
}

static const char *parse_tls(struct kafka_settings *s)
{
    const char *algorithm = s->values[IDENTIFICATION];
    s->tls = (struct tls_options){
        .chain = pem_store(s, CHAIN),
        .key = pem_store(s, KEY),
        .trust = pem_store(s, TRUST),
        .client_auth = TLS_CLIENT_MUST, /* verify the server's certificate */
        .any_host = algorithm[0] == '\0' || strcasecmp(algorithm, "none") == 0,
        .v1_2 = strstr(s->values[TLS_VERSIONS], "TLSv1.2") != NULL,
        .v1_3 = strstr(s->values[TLS_VERSIONS], "TLSv1.3") != NULL,
        .ciphers = s->values[CIPHERS],
    };
    if (!s->tls.any_host && strcasecmp(algorithm, "https") != 0) {
        return "ssl.endpoint.identification.algorithm must be https, none or "
               "empty.";
    }
    if (!s->tls.v1_2 && !s->tls.v1_3) {
        return "ssl.enabled.protocols must include TLSv1.2 or TLSv1.3.";
    }
    return (s->tls.chain.data == NULL) == (s->tls.key.data == NULL)
               ? NULL
               : "A client certificate needs both "
                 "ssl.keystore.certificate.chain and ssl.keystore.key.";
}

static const char *parse(struct kafka_settings *s)
{
    const char *protocol = s->values[PROTOCOL];
    bool sasl = strncasecmp(protocol, "SASL_", 5) == 0;
    const char *transport = sasl ? protocol + 5 : protocol;
    s->uses_tls = strcasecmp(transport, "SSL") == 0;
    if (!s->uses_tls && strcasecmp(transport, "PLAINTEXT") != 0) {
        return "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or "
               "SASL_SSL.";
    }
    s->client_id = s->values[CLIENT_ID];
    if (strlen(s->client_id) > CLIENT_ID_MAX) {
        return arena_printf(&s->arena, "client.id is longer than %d bytes.",
                            CLIENT_ID_MAX);
    }
    const char *problem = parse_bootstrap(s);
    problem = problem == NULL ? parse_numbers(s) : problem;
    problem = problem == NULL && sasl ? parse_sasl(s) : problem;
    return problem == NULL && s->uses_tls ? parse_tls(s) : problem;
}

static const char *value_of(kafka_property_fn get, const void *arg, int key)
{
    const char *value = get(arg, keys[key].name);
    return value != NULL ? value : keys[key].fallback;
}

struct kafka_settings *kafka_settings_new(kafka_property_fn get,
                                          const void *arg, char *why,
                                          size_t why_size)
{
    struct kafka_settings *s = mem_zalloc(sizeof *s);
    s->values = arena_array(&s->arena, N_KEYS, sizeof(char *));
    for (int key = 0; key < N_KEYS; key++) {
        s->values[key] = arena_strdup(&s->arena, value_of(get, arg, key));
    }
    const char *problem = parse(s);
    if (problem != NULL) {
        snprintf(why, why_size, "%s", problem);
        kafka_settings_free(s);
        return NULL;
    }
    return s;
}

void kafka_settings_free(struct kafka_settings *s)
{
    if (s != NULL) {
        arena_free(&s->arena);
        mem_free(s);
    }
}

bool kafka_settings_match(const struct kafka_settings *s, kafka_property_fn get,
                          const void *arg)
{
    for (int key = 0; key < N_KEYS; key++) {
        if (strcmp(s->values[key], value_of(get, arg, key)) != 0) {
            return false;
        }
    }
    return true;
}

enum err kafka_settings_load_tls(struct tls_options options, struct env *env,
                                 struct tls_context **out, char *why,
                                 size_t why_size)
{
    void *system = NULL;
    if (options.trust.data == NULL) {
        if (https_system_trust_read(env, &system, &options.trust.size) !=
            ERR_OK) {
            snprintf(why, why_size,
                     "The broker's machine has no CA certificates to verify "
                     "the source with: set ssl.truststore.certificates, and "
                     "https.ca.pem for OAuth.");
            return ERR_INVALID;
        }
        options.trust.name = "the system's CA certificates";
        options.trust.data = system;
    }
    enum err e = tls_context_new(&options, out, why, why_size);
    mem_free(system);
    return e;
}
