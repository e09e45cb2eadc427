#include "tools/server/self_monitor.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "auth/certificates.h"
#include "base/env/env_clock.h"
#include "base/env/env_thread.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "net/front.h"
#include "net/store_settings.h"
#include "tools/server/certificate_survey.h"
#include "tools/server/restart_check.h"

#define OPEN_MS 50 /* how often it looks whether the broker has opened */
/* The pause after a check is PAUSE_FACTOR times as long as the check, because
 * large truststores and PKCS12 passwords take time. */
#define PAUSE_FACTOR 200
#define PAUSE_MIN_MS 5000
#define PAUSE_MAX_MS 60000
#define EXPIRY_MARGIN_MS 1000 /* certificates count in seconds */

struct self_monitor {
    struct env *env;
    struct broker *broker;
    struct env_timer timer;
    struct env_work work;
    bool again, stopped;
    bool logged; /* the current restart problem */
    /* The check in progress. `survey` is NULL between checks. */
    struct restart_check restart;
    struct broker_config *dynamic;
    struct certificate_survey *survey;
    struct self_check *result; /* NULL: the check could not be made */
    int64_t took_ms;
};

/* A restart frees the descriptors, so their lack is no problem for it. */
static bool lacks_descriptors(void)
{
    int fd = open("/", O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        close(fd);
    }
    return fd < 0 && (errno == EMFILE || errno == ENFILE);
}

static void check_run(struct env_work *work)
{
    struct self_monitor *m = work->arg;
    int64_t begun_ms = env_monotonic_ms(work->env);
    restart_check_run(&m->restart, work->env);
    struct self_check *result = certificate_survey_run(
        m->survey, work->env, m->restart.now_ms, m->restart.problem);
    if (lacks_descriptors()) {
        self_check_free(result);
    } else {
        m->result = result;
    }
    m->took_ms = env_monotonic_ms(work->env) - begun_ms;
}

static void end_check(struct self_monitor *m)
{
    if (m->survey != NULL) {
        certificate_survey_free(m->survey);
    }
    broker_config_free(m->dynamic);
    self_check_free(m->result);
    m->survey = NULL;
    m->dynamic = NULL;
    m->result = NULL;
}

/* A problem is logged when a second check finds it too, because a file may be
 * partly written. */
static void log_problem(struct self_monitor *m)
{
    const char *before = broker_self_check(m->broker)->findings.restart_problem;
    const char *problem = m->result->findings.restart_problem;
    if (m->logged && problem[0] == '\0') {
        log_info("server", "the broker could restart again");
    }
    if (strcmp(before, problem) != 0) {
        m->logged = false;
    } else if (problem[0] != '\0' && !m->logged) {
        m->logged = true;
        log_warn("server", "the broker could not rejoin after a restart: %s",
                 problem);
    }
}

static uint64_t pause_ms(const struct self_monitor *m)
{
    const struct self_check *check = broker_self_check(m->broker);
    int64_t ms = PAUSE_FACTOR * m->took_ms, now_ms = env_machine_ms(m->env);
    ms = ms < PAUSE_MIN_MS ? PAUSE_MIN_MS : ms;
    ms = ms > PAUSE_MAX_MS ? PAUSE_MAX_MS : ms;
    for (int i = 0; i < check->n_certificates; i++) {
        int64_t left =
            check->certificates[i].expires_ms + EXPIRY_MARGIN_MS - now_ms;
        ms = left > 0 && left < ms ? left : ms;
    }
    return (uint64_t)ms;
}

static void check_done(struct env_work *work)
{
    struct self_monitor *m = work->arg;
    if (!m->stopped && m->result != NULL) {
        log_problem(m);
        broker_set_self_check(m->broker, m->result);
        m->result = NULL;
    }
    end_check(m);
    if (!m->stopped) {
        env_timer_start(&m->timer, m->again ? 0 : pause_ms(m));
    }
}

static void on_certificate_change(void *arg)
{
    self_monitor_check(arg);
}

static void begin_check(struct env_timer *timer)
{
    struct self_monitor *m = timer->arg;
    const struct image_broker *const *brokers;
    if (!broker_is_open(m->broker)) {
        env_timer_start(timer, OPEN_MS);
        return;
    }
    const struct broker_shard *shard = broker_shard(m->broker, 0);
    certificates_on_change(front_certificates(m->broker), on_certificate_change,
                           m);
    m->again = false;
    m->restart.dynamic = m->dynamic = store_settings_apply(shard, NULL, 0);
    m->restart.has_peers = image_brokers(shard->image, &brokers) > 1;
    m->restart.now_ms = env_machine_ms(m->env);
    m->survey = certificate_survey_new(
        m->broker, m->dynamic != NULL ? m->dynamic : m->restart.running);
    m->work = (struct env_work){.run = check_run, .done = check_done, .arg = m};
    env_long_submit(m->env, &m->work);
}

struct self_monitor *self_monitor_new(const struct cli *cli, struct env *env,
                                      struct broker *broker)
{
    struct self_monitor *m = mem_zalloc(sizeof *m);
    m->env = env;
    m->broker = broker;
    m->restart.cli = cli;
    m->restart.running = broker_static_config(broker);
    /* The start itself is the first check. */
    broker_set_self_check(broker, self_check_new());
    env_timer_init(env, &m->timer, begin_check, m);
    env_timer_start(&m->timer, OPEN_MS);
    return m;
}

void self_monitor_check(struct self_monitor *m)
{
    m->again = true;
    if (m->survey == NULL && !m->stopped) {
        env_timer_start(&m->timer, 0);
    }
}

void self_monitor_stop(struct self_monitor *m)
{
    m->stopped = true;
    env_timer_stop(&m->timer);
}

void self_monitor_free(struct self_monitor *m)
{
    end_check(m);
    mem_free(m);
}
