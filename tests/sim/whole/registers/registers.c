#include "tests/sim/whole/registers/registers.h"

#include <libgen.h>
#include <limits.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "jepsen/register/client.h"
#include "jepsen/support/random.h"

#define CLIENTS 5
#define FINAL_SWAPS 15 /* of each client, after the faults */

struct registers {
    struct actor {
        struct client client;
        struct register_client registers;
        struct env_timer timer;
        uint64_t swaps_in_chaos;
    } actors[CLIENTS];
    FILE *history;
    char history_path[PATH_MAX + 64], checker[PATH_MAX + 64];
};

static bool is_done(const struct actor *a)
{
    return a->registers.swaps >= a->swaps_in_chaos + FINAL_SWAPS;
}

static void on_response(void *arg, const struct answer *answer)
{
    struct actor *a = arg;
    struct world *w = a->client.world;
    unsigned pause_ms = register_client_take(&a->registers, answer->response,
                                             (int64_t)sim_now_ns(w->sim));
    if (a->registers.problem[0] != '\0') {
        sim_fail(w->sim, "%s: %s", a->client.name, a->registers.problem);
    }
    if (w->phase != PHASE_LIVENESS) {
        a->swaps_in_chaos = a->registers.swaps;
    }
    if (!is_done(a)) {
        env_timer_start(&a->timer, pause_ms);
    }
}

static void send_next(struct env_timer *timer)
{
    struct actor *a = timer->arg;
    struct client *c = &a->client;
    struct register_request request = register_client_next(
        &a->registers, (int64_t)sim_now_ns(c->world->sim), env_wall_ms(c->env));
    c->version[request.api_key] = request.version;
    client_ask(c,
               request.broker < 0 ? client_any_broker(c)
                                  : client_broker_of(request.broker),
               request.api_key, request.body, on_response, a);
}

static void boot(struct env *env, void *arg)
{
    struct actor *a = ((struct client *)arg)->actor;
    env_timer_init(env, &a->timer, send_next, a);
    env_timer_start(&a->timer, 1);
}

/* The history and the checker are in this program's folder. */
static void open_history(struct world *w, struct registers *r)
{
    char self[PATH_MAX];
    if (realpath("/proc/self/exe", self) == NULL) {
        sim_fail(w->sim, "cannot find this program's folder");
    }
    const char *folder = dirname(self);
    snprintf(r->checker, sizeof r->checker, "%s/jepsen-register-check", folder);
    snprintf(r->history_path, sizeof r->history_path, "%s/registers-%llu-%d",
             folder, (unsigned long long)w->options.seed, getpid());
    r->history = fopen(r->history_path, "w");
    if (r->history == NULL) {
        sim_fail(w->sim, "cannot create %s", r->history_path);
    }
}

void registers_add(struct world *w)
{
    if (!w->options.registers) {
        return;
    }
    w->registers = calloc(1, sizeof *w->registers);
    open_history(w, w->registers);
    for (int i = 0; i < CLIENTS; i++) {
        struct actor *a = &w->registers->actors[i];
        char name[16];
        snprintf(name, sizeof name, "register%d", i);
        client_add(w, &a->client, name, boot, a);
        client_draw_gateway(&a->client);
        /* Some retries overtake their first attempt. */
        a->client.request_ms = 300u << i;
        a->registers.number = i;
        a->registers.history = w->registers->history;
        a->registers.replication = 3;
        a->registers.deletes = w->options.seed % 4 != 0;
        prng_seed(&a->registers.prng, prng_next(&a->client.prng));
        register_client_init(&a->registers);
    }
}

int registers_actors(const struct world *w)
{
    return w->registers != NULL ? CLIENTS : 0;
}

struct sim_node *registers_node(const struct world *w, int n)
{
    return w->registers->actors[n].client.node;
}

bool registers_ready(void *world)
{
    const struct world *w = world;
    for (int i = 0; i < registers_actors(w); i++) {
        if (!w->registers->actors[i].registers.has_topic) {
            return false;
        }
    }
    return true;
}

void registers_draw_partition(struct prng *rng, char topic[16],
                              int32_t *partition)
{
    snprintf(topic, 16, REGISTER_TOPIC);
    *partition = (int32_t)prng_below(rng, REGISTER_PARTITIONS);
}

bool registers_done(const struct world *w)
{
    for (int i = 0; i < registers_actors(w); i++) {
        if (!is_done(&w->registers->actors[i])) {
            return false;
        }
    }
    return true;
}

void registers_finish(struct world *w)
{
    struct registers *r = w->registers;
    if (r == NULL) {
        return;
    }
    char *argv[] = {r->checker, r->history_path, NULL};
    pid_t pid = 0;
    int status = 0;
    fflush(stdout); /* the checker prints its totals there */
    if (fclose(r->history) != 0 ||
        posix_spawn(&pid, r->checker, NULL, NULL, argv, environ) != 0 ||
        waitpid(pid, &status, 0) != pid) {
        sim_fail(w->sim, "cannot run %s", r->checker);
    }
    if (status != 0) {
        sim_fail(w->sim, "the checker rejects %s", r->history_path);
    }
    unlink(r->history_path);
}

void registers_free(struct world *w)
{
    for (int i = 0; i < registers_actors(w); i++) {
        client_drop(&w->registers->actors[i].client);
    }
    free(w->registers);
}
