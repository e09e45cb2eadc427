#include "broker/peers/fitness_monitor.h"

#include <strings.h>

#include "base/env/scheduler/env_device.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/clock/clock_monitor.h"
#include "broker/disk/data_dirs.h"
#include "broker/peers/fitness_text.h"
#include "broker/peers/fitness/fitness_waits.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/image/config_effective.h"
#include "raft/host/broker_status.h"

/* How long the two parts of a report stay valid. Measurements expire quickly,
 * so that old values do not contradict new values. Findings (detected faults)
 * last longer, because reports arrive rarely over a lossy link. */
#define MEASUREMENTS_MS 800
#define FINDINGS_MS 3000
/* Waits are measured over seconds, and matter most on a congested link. */
#define WAITS_MS 1500
/* A longer gap between two ticks means that this process was not running. */
#define PAUSE_MS 500
/* For this long after its own pause, a broker counts no failures of its peers:
 * they are probably as overloaded as it is. */
#define OVERLOADED_MS 10000
/* The longest WAL write that holding producers back counts as. It delays the
 * demotion of a peer with a hung disk by OUTLIER_FACTOR times as long. */
#define HELD_WRITE_MS_MAX 750
/* A saturated disk's writes take seconds, so its rate is averaged for longer.
 */
#define WRITTEN_MS 15000
/* The padding of a report that tests a link with large packets. Too large for
 * one jumbo frame. */
#define PROBE_BYTES 9000

/* The state kept for each registered broker and for the local broker. */
struct member {
    node_id node;
    bool controller_only;
    struct link_meter link;
    struct fitness_report report;
    uint64_t report_ms; /* when `report` arrived; 0: no report */
    struct fitness_backoff backoff;
    struct fitness verdict;
    /* a bit for each cause that was logged since the broker was last fit */
    unsigned logged;
};

struct fitness_monitor {
    struct broker *broker;
    struct disk_meter disks[BROKER_SHARDS_MAX];
    struct shard_input *waits; /* one for each shard */
    struct wait_judge wait_judge;
    struct device_meter device, device_writes; /* the WAL's */
    /* Each shard's newest env_writes_counted, and the increase in this tick. */
    uint64_t writes_counted[BROKER_SHARDS_MAX], new_writes;
    uint64_t filled[BROKER_SHARDS_MAX], newly_filled; /* bytes of WAL files */
    /* The same for the bytes written to segments and to the WAL. */
    uint64_t bytes_counted[BROKER_SHARDS_MAX], new_bytes;
    uint64_t recent_bytes;   /* fades over WRITTEN_MS */
    uint32_t overload_ticks; /* for so long it still counts as overloaded */
    /* For each directory, the counts of its device in the previous tick. */
    struct io_stats io[LIMIT_DATA_DIRS];
    struct fitness_outcome outcome;
    struct member *members[LIMIT_BROKERS]; /* in the metadata's order */
    int n;
    /* The local broker's index; -1 if it is not registered, or the feature
     * level is too low. */
    int self;
    bool had_controller;
    uint64_t ticked_ms, overloaded_until_ms;
};

static struct member *find(const struct fitness_monitor *m, node_id node)
{
    for (int i = 0; m != NULL && i < m->n; i++) {
        if (m->members[i]->node == node) {
            return m->members[i];
        }
    }
    return NULL;
}

/* ---- between the shards -------------------------------------------------- */
struct sample_post {
    struct env_post post;
    struct broker_shard *shard;
    struct wal_sample wal;
    uint64_t filled;
    uint64_t writes_counted, bytes_counted;
    struct wait_input waits;
    int n_links;
    struct link_sample links[LIMIT_BROKERS];
};

static void sample_arrived(struct env_post *post)
{
    struct sample_post *sample = post->arg;
    struct fitness_monitor *m = sample->shard->broker->fitness;
    if (m != NULL) {
        disk_meter_tick(&m->disks[sample->shard->index], &sample->wal);
        shard_input_put(&m->waits[sample->shard->index], &sample->waits);
        uint64_t *counted = &m->writes_counted[sample->shard->index];
        m->new_writes += sample->writes_counted - *counted;
        *counted = sample->writes_counted;
        counted = &m->bytes_counted[sample->shard->index];
        m->new_bytes += sample->bytes_counted > *counted
                            ? sample->bytes_counted - *counted
                            : 0;
        *counted = sample->bytes_counted;
        uint64_t *filled = &m->filled[sample->shard->index];
        m->newly_filled +=
            sample->filled > *filled ? sample->filled - *filled : 0;
        *filled = sample->filled;
    }
    for (int i = 0; i < sample->n_links; i++) {
        struct member *peer = find(m, sample->links[i].node);
        if (peer != NULL) {
            link_meter_add(&peer->link, &sample->links[i]);
        }
    }
    mem_free(sample);
}

bool fitness_is_isolated(const struct broker_shard *s, node_id node)
{
    struct fitness f = peer_status_fitness(s->peer_status, node);
    return f.out_of_service && f.cause == FITNESS_ISOLATED;
}

bool fitness_is_stalled(const struct broker_shard *s)
{
    struct fitness f =
        peer_status_fitness(s->peer_status, broker_node(s->broker));
    return f.demoted && !f.recovering && f.cause == FITNESS_DISK_STALLED;
}

bool fitness_is_irreplaceable(const struct broker_shard *s, node_id node)
{
    const struct image_topic *const *topics = NULL;
    int n = image_topics(s->image, &topics);
    for (int t = 0; t < n; t++) {
        for (int32_t i = 0; i < topics[t]->n_partitions; i++) {
            const struct image_partition *p = &topics[t]->partitions[i];
            if (p->n_replicas == 1 && p->replicas[0].node == node) {
                return true;
            }
        }
    }
    return false;
}

static void sample_waits(struct broker_shard *s, struct wait_input *out)
{
    uint32_t metadata_ms = raft_host_sample_metadata(s->host);
    request_waits_sample(s->partitions_of, &out->requests);
    raft_host_sample_flushes(s->host, out->flushes);
    out->held_ms = raft_host_sample_held(s->host);
    if (metadata_ms > out->requests.broker.ms) {
        out->requests.broker.ms = metadata_ms;
        out->requests.broker.cause = WAIT_SEGMENT_FLUSH;
    }
}

void fitness_sample(struct broker_shard *s)
{
    struct sample_post *sample = mem_alloc(sizeof *sample);
    sample->post = (struct env_post){.cb = sample_arrived, .arg = sample};
    sample->shard = s;
    sample->wal = raft_host_sample_wal(s->host);
    sample->writes_counted = env_writes_counted(s->env);
    sample->bytes_counted =
        env_bytes_counted(s->env) + raft_host_sample_wal_bytes(s->host);
    sample->filled = raft_host_sample_filled(s->host);
    sample_waits(s, &sample->waits);
    sample->n_links =
        transport_sample_links(s->transport, sample->links, LIMIT_BROKERS);
    bool isolated = fitness_is_isolated(s, broker_node(s->broker));
    for (int i = 0; i < sample->n_links; i++) {
        if (isolated || fitness_is_isolated(s, sample->links[i].node)) {
            transport_redial_stuck(s->transport, sample->links[i].node);
        }
    }
    if (s->index == 0) {
        sample_arrived(&sample->post);
    } else {
        env_post(s->broker->env, &sample->post);
    }
}

struct loss_post {
    struct env_post post;
    struct broker *broker;
    node_id node;
};

static void loss_arrived(struct env_post *post)
{
    struct loss_post *loss = post->arg;
    struct member *peer = find(loss->broker->fitness, loss->node);
    if (peer != NULL) {
        link_meter_lost_leader(&peer->link);
    }
    mem_free(loss);
}

void fitness_lost_leader(struct broker_shard *s, node_id node)
{
    struct loss_post *loss = mem_alloc(sizeof *loss);
    *loss = (struct loss_post){.post = {.cb = loss_arrived, .arg = loss},
                               .broker = s->broker,
                               .node = node};
    env_post(s->broker->env, &loss->post);
}

void fitness_apply(struct broker_shard *s)
{
    const struct image_broker *const *brokers = NULL;
    struct demoted_broker demoted[LIMIT_BROKERS];
    int n = image_brokers(s->image, &brokers), n_demoted = 0;
    for (int i = 0; i < n && i < LIMIT_BROKERS; i++) {
        node_id node = brokers[i]->node;
        struct fitness f = peer_status_fitness(s->peer_status, node);
        if (f.demoted && f.effect >= DEMOTION_TRANSFER) {
            bool is_cut_off =
                f.effect == DEMOTION_STEP_DOWN &&
                (f.cause == FITNESS_ISOLATED || f.partly_connected);
            demoted[n_demoted++] =
                (struct demoted_broker){node, f.effect, is_cut_off};
        } else if (f.partly_connected) {
            demoted[n_demoted++] =
                (struct demoted_broker){node, DEMOTION_CONTROLLER, false};
        }
    }
    raft_host_demote(s->host, demoted, n_demoted);
    struct fitness own =
        peer_status_fitness(s->peer_status, broker_node(s->broker));
    raft_host_demote_disks(s->host, own.demoted ? own.directories : 0);
}

/* ---- the tick ------------------------------------------------------------ */
static void update_members(struct fitness_monitor *m)
{
    const struct image *image = m->broker->shards[0]->image;
    const struct image_broker *const *brokers = NULL;
    struct member *members[LIMIT_BROKERS];
    int n = image_level(image) < LEVEL_RECOVERY
                ? 0
                : image_brokers(image, &brokers);
    n = n < LIMIT_BROKERS ? n : LIMIT_BROKERS;
    m->self = -1;
    for (int i = 0; i < n; i++) {
        int at = 0;
        while (at < m->n && m->members[at]->node != brokers[i]->node) {
            at++;
        }
        if (at < m->n) {
            members[i] = m->members[at];
            m->members[at] = m->members[--m->n];
        } else {
            members[i] = mem_zalloc(sizeof *members[i]);
            members[i]->node = brokers[i]->node;
        }
        members[i]->controller_only = is_dedicated_controller(brokers[i]);
        m->self = brokers[i]->node == broker_node(m->broker) ? i : m->self;
    }
    while (m->n > 0) {
        mem_free(m->members[--m->n]);
    }
    for (; m->n < n; m->n++) {
        m->members[m->n] = members[m->n];
    }
}

static void raise_to(uint32_t *value, uint32_t other)
{
    *value = other > *value ? other : *value;
}

static void measure(struct fitness_monitor *m, struct fitness_report *own)
{
    const struct transport *transport = m->broker->shards[0]->transport;
    int reached = 0;
    uint64_t now = env_now_ms(m->broker->env);
    bool paused = now - m->ticked_ms > PAUSE_MS;
    if (paused && m->ticked_ms != 0) {
        m->overloaded_until_ms = now + OVERLOADED_MS;
    }
    m->ticked_ms = now;
    own->disk = (struct disk_timing){0};
    for (unsigned i = 0; i < m->broker->options.n_shards; i++) {
        const struct disk_timing *shard = &m->disks[i].timing;
        raise_to(&own->disk.pending_ms, shard->pending_ms);
        raise_to(&own->disk.peak_ms, shard->peak_ms);
        raise_to(&own->disk.best_ms, shard->best_ms);
        raise_to(&own->disk.typical_ms, shard->typical_ms);
    }
    for (int i = 0; i < m->n; i++) {
        bool up = transport_peer_is_up(transport, m->members[i]->node);
        link_meter_set_up(&m->members[i]->link, up);
        if (paused) {
            link_meter_resume(&m->members[i]->link);
        }
        reached += up;
    }
    bool is_witness = 2 * reached > m->n && now >= m->overloaded_until_ms;
    own->n = m->n;
    for (int i = 0; i < m->n; i++) {
        struct member *peer = m->members[i];
        own->entries[i] =
            (struct fitness_entry){.node = peer->node,
                                   .cause = peer->backoff.cause,
                                   .recovering = peer->backoff.recovering};
        if (i != m->self) {
            link_meter_tick(&peer->link, is_witness, &own->entries[i]);
        }
    }
}

/* Adds the background work that directory i's device has completed since the
 * previous tick to `in`, and returns the bytes of its commits. The shards count
 * the consumers' reads. The scrub yields to all other work, so it explains no
 * wait. */
static uint64_t take_scheduled(struct fitness_monitor *m, int i,
                               struct wait_input *in)
{
    const struct data_dir *dir = data_dir(m->broker->dirs, i);
    struct io_stats before = m->io[i];
    if (!dir->owns_io) {
        return 0;
    }
    io_scheduler_stats(dir->io, &m->io[i]);
    for (enum io_class c = IO_COPY; c < IO_SCRUB; c++) {
        in->requests.directories[i].bytes +=
            m->io[i].classes[c].bytes - before.classes[c].bytes;
    }
    return m->io[i].classes[IO_COMMIT].bytes - before.classes[IO_COMMIT].bytes;
}

/* Collects the shards' waits, and measures what disks and links deliver. */
static void measure_load(struct fitness_monitor *m, struct wait_input *in,
                         struct load_report *out)
{
    struct data_dirs *dirs = m->broker->dirs;
    uint64_t bytes = 0, flushing_kib_per_s = 0;
    for (unsigned i = 0; i < m->broker->options.n_shards; i++) {
        shard_input_take(&m->waits[i], in);
    }
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        bytes += take_scheduled(m, i, in);
        if (data_dir(dirs, i)->io == data_dir(dirs, 0)->io) {
            uint32_t ms = DISK_METER_SECONDS * 1000;
            raise_to(&ms, in->flushes[i].ms);
            bytes += in->requests.directories[i].bytes;
            flushing_kib_per_s += (in->flushes[i].bytes >> 10) * 1000 / ms;
        }
    }
    device_meter_tick(&m->device, bytes + m->newly_filled);
    m->newly_filled = 0;
    device_meter_tick(&m->device_writes, m->new_writes);
    m->new_writes = 0;
    m->recent_bytes -= m->recent_bytes * FITNESS_TICK_MS / WRITTEN_MS;
    m->recent_bytes += m->new_bytes;
    out->written_kib_per_s =
        (uint32_t)((m->recent_bytes >> 10) * 1000 / WRITTEN_MS);
    m->new_bytes = 0;
    in->disk_writes_per_s = device_meter_per_s(&m->device_writes, RATE_TICKS);
    out->disk_writes_per_s =
        device_meter_per_s(&m->device_writes, DEVICE_METER_TICKS);
    in->disk_kib_per_s = device_meter_kib_per_s(&m->device, RATE_TICKS);
    for (int i = 0; i < m->n; i++) {
        raise_to(
            &in->link_kib_per_s,
            device_meter_kib_per_s(&m->members[i]->link.output, RATE_TICKS));
    }
    /* A flush in progress explains slow WAL writes even if its rate is unknown.
     * It may also hang, so it must not excuse the requests that wait for it. */
    out->disk_kib_per_s =
        device_meter_kib_per_s(&m->device, DEVICE_METER_TICKS) +
        (uint32_t)flushing_kib_per_s;
}

static void gather(const struct fitness_monitor *m, uint64_t max_age_ms,
                   struct fitness_cluster *out)
{
    uint64_t now = env_now_ms(m->broker->env);
    out->n = m->n;
    out->self = m->self;
    for (int i = 0; i < m->n; i++) {
        const struct member *b = m->members[i];
        bool recent = i == m->self ||
                      (b->report_ms != 0 && now - b->report_ms <= max_age_ms);
        out->brokers[i] = (struct fitness_broker){
            b->node, recent ? &b->report : NULL, b->controller_only,
            clock_monitor_is_wrong(m->broker, b->node)};
    }
}

/* Whether another broker is now blamed for a broken link instead of `b`. */
static bool is_cleared(const struct fitness_monitor *m, const struct member *b)
{
    if (b->backoff.cause != FITNESS_LINK_DOWN || !b->backoff.recovering ||
        !b->verdict.partly_connected) {
        return false;
    }
    for (int i = 0; i < m->n; i++) {
        struct fitness f = m->members[i]->verdict;
        if (m->members[i] != b && f.partly_connected && f.demoted &&
            !f.recovering) {
            return true;
        }
    }
    return false;
}

static void add_findings(struct fitness_monitor *m, struct fitness_report *own)
{
    struct fitness_cluster cluster;
    enum fitness_cause found[LIMIT_BROKERS];
    gather(m, MEASUREMENTS_MS, &cluster);
    fitness_find(&cluster, found);
    /* While the local broker is isolated, start no back-off for any broker: the
     * peers may simply have been down. */
    bool isolated = found[m->self] == FITNESS_ISOLATED;
    for (int i = 0; i < m->n; i++) {
        struct fitness_backoff *backoff = &m->members[i]->backoff;
        struct fitness_entry *e = &own->entries[i];
        if (is_cleared(m, m->members[i])) {
            *backoff = (struct fitness_backoff){0};
        }
        fitness_backoff_step(backoff, isolated ? FITNESS_OK : found[i],
                             env_now_ms(m->broker->env));
        bool cut_off = isolated && found[i] == FITNESS_ISOLATED;
        e->cause = cut_off ? FITNESS_ISOLATED : backoff->cause;
        e->recovering = !cut_off && backoff->recovering;
    }
}

/* Release 0.4.0 reports no waits, and would keep returning leadership to a
 * broker that is demoted for them. */
static bool has_older_peer(const struct fitness_monitor *m)
{
    for (int i = 0; i < m->n; i++) {
        const struct member *b = m->members[i];
        if (b->report_ms != 0 && !b->report.waits.known) {
            return true;
        }
    }
    return false;
}

static void judge_waits(struct fitness_monitor *m, const struct wait_input *in,
                        struct fitness_report *own)
{
    const struct fitness_entry *self = &own->entries[m->self];
    uint64_t now = env_now_ms(m->broker->env);
    struct fitness_cluster cluster;
    /* A stalled or isolated broker has already stepped down for these waits. */
    if (has_older_peer(m) ||
        (self->cause >= FITNESS_ISOLATED && !self->recovering)) {
        m->wait_judge = (struct wait_judge){0};
    }
    gather(m, WAITS_MS, &cluster);
    wait_judge_tick(&m->wait_judge, &cluster, in,
                    data_dirs_count(m->broker->dirs), now, &own->waits);
    own->waits.sequence = now;
}

/* Whether this broker's session has expired while a majority may be running.
 * Its metadata may then be out of date, even if no report shows a fault. */
static bool is_fenced(struct fitness_monitor *m)
{
    const struct fitness_report *own = &m->members[m->self]->report;
    int n_running = 0;
    if (m->broker->metadata != NULL && metadata_is_heard(m->broker->metadata)) {
        m->had_controller = true;
        return false;
    }
    for (int i = 0; i < m->n; i++) {
        enum link_quality link = own->entries[i].link;
        n_running += link != QUALITY_UNKNOWN && link != QUALITY_REFUSED;
    }
    return m->had_controller && 2 * n_running > m->n;
}

static void log_verdict(node_id node, struct fitness f)
{
    if (f.cause == FITNESS_OK) {
        log_info("broker", "broker is fit to lead again node=%d", node);
    } else {
        char detail[FITNESS_TEXT_SIZE];
        fitness_describe(f, detail, sizeof detail);
        log_warn(
            "broker",
            "broker is unfit to lead node=%d cause=%s demoted=%s detail=%s",
            node, fitness_cause_name(f.cause), f.demoted ? "yes" : "no",
            LOG_VALUE(detail));
    }
}

static bool set_verdict(struct member *b, struct fitness f)
{
    struct fitness old = b->verdict;
    b->verdict = f;
    if (f.demoted != old.demoted ||
        (f.cause != old.cause && (b->logged >> f.cause & 1) == 0)) {
        log_verdict(b->node, f);
    }
    b->logged = f.cause == FITNESS_OK ? 0 : b->logged | 1u << f.cause;
    return f.cause != old.cause || f.demoted != old.demoted ||
           f.recovering != old.recovering ||
           f.out_of_service != old.out_of_service ||
           f.partly_connected != old.partly_connected ||
           f.effect != old.effect || f.waits_for != old.waits_for ||
           f.directories != old.directories;
}

bool fitness_may_demote(const struct broker_shard *s)
{
    const char *setting = config_broker_effective(
        s->image, broker_current_config(s->broker), broker_node(s->broker),
        "leader.demotion.enable");
    return strcasecmp(setting, "true") == 0;
}

static void judge(struct fitness_monitor *m, struct fitness *out)
{
    struct fitness_report *own = &m->members[m->self]->report;
    struct fitness_cluster cluster;
    bool enabled = fitness_may_demote(m->broker->shards[0]);
    struct wait_input waits = {0};
    measure(m, own);
    measure_load(m, &waits, &own->load);
    raise_to(&own->disk.peak_ms, waits.held_ms / 2 < HELD_WRITE_MS_MAX
                                     ? waits.held_ms / 2
                                     : HELD_WRITE_MS_MAX);
    m->overload_ticks = waits.held_ms >= SLOW_WAIT_MS
                            ? DEVICE_METER_TICKS
                            : m->overload_ticks - (m->overload_ticks > 0);
    own->load.is_overloaded = m->overload_ticks > 0;
    for (unsigned i = 0; i < m->broker->options.n_shards; i++) {
        if (own->load.disk_kib_per_s >= BUSY_DISK_KIB) {
            disk_meter_note_load(&m->disks[i]);
        }
    }
    add_findings(m, own);
    judge_waits(m, &waits, own);
    gather(m, FINDINGS_MS, &cluster);
    fitness_decide(&cluster, enabled, out);
    own->load.demotion_is_futile = fitness_outcome_step(
        &m->outcome, out, m->n, m->self, env_now_ms(m->broker->env));
    if (is_fenced(m) && enabled) {
        out[m->self].out_of_service = true;
    }
}

bool fitness_monitor_tick(struct fitness_monitor *m)
{
    struct fitness verdicts[LIMIT_BROKERS] = {0};
    bool changed = false;
    update_members(m);
    if (m->self >= 0) {
        judge(m, verdicts);
    }
    for (int i = 0; i < m->n; i++) {
        changed |= set_verdict(m->members[i], verdicts[i]);
    }
    return changed;
}

/* ---- for peer status ----------------------------------------------------- */
struct fitness_monitor *fitness_monitor_new(struct broker *b)
{
    struct fitness_monitor *m = mem_zalloc(sizeof *m);
    m->broker = b;
    m->waits = mem_zalloc(b->options.n_shards * sizeof *m->waits);
    m->self = -1;
    return m;
}

void fitness_monitor_free(struct fitness_monitor *m)
{
    for (int i = 0; i < m->n; i++) {
        mem_free(m->members[i]);
    }
    mem_free(m->waits);
    mem_free(m);
}

void fitness_monitor_peer_changed(struct fitness_monitor *m, node_id node,
                                  bool up)
{
    struct member *peer = find(m, node);
    if (peer != NULL) {
        link_meter_set_up(&peer->link, up);
    }
}

struct fitness fitness_monitor_verdict(const struct fitness_monitor *m,
                                       node_id node)
{
    const struct member *b = find(m, node);
    return b != NULL ? b->verdict : (struct fitness){0};
}

static bool has_suspect_links(struct fitness f)
{
    return f.cause == FITNESS_LINK_DOWN || f.cause == FITNESS_ISOLATED ||
           f.partly_connected;
}

/* Pads the report on a suspect link, to expose a link that drops only large
 * packets. A lossy link gets no padding, which would make the loss worse. */
void fitness_monitor_write(const struct fitness_monitor *m, node_id to,
                           bool may_probe, struct buffer *out)
{
    if (m->self < 0) {
        return;
    }
    const struct member *self = m->members[m->self];
    bool probe =
        may_probe && (has_suspect_links(self->verdict) ||
                      has_suspect_links(fitness_monitor_verdict(m, to)));
    for (int i = 0; i < self->report.n && probe; i++) {
        const struct fitness_entry *e = &self->report.entries[i];
        probe = e->node != to || e->lossy_seconds < FITNESS_SOME_LOSS;
    }
    fitness_report_encode(&self->report, probe ? PROBE_BYTES : 0, out);
}

void fitness_monitor_read(struct fitness_monitor *m, node_id from,
                          struct reader *r)
{
    struct member *peer = find(m, from);
    uint64_t now = env_now_ms(m->broker->env);
    struct fitness_report report;
    if (peer == NULL || from == broker_node(m->broker) ||
        !fitness_report_decode(r, &report)) {
        return;
    }
    /* After a reboot of its machine, the peer's numbers may start lower. */
    bool overtaken = report.waits.known &&
                     report.waits.sequence < peer->report.waits.sequence &&
                     now - peer->report_ms <= FINDINGS_MS;
    if (!overtaken) {
        peer->report = report;
        peer->report_ms = now;
    }
}
