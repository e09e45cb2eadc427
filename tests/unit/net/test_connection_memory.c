/* Memory of connections in the simulated world: clients that send halves of
 * frames, or never take their answers, hold no more than the bound, and others
 * are served beside them. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/env/loop/work_budget.h"
#include "base/mem.h"
#include "net/limits.h"
#include "net/wire/connection.h"
#include "schema/apis.h"
#include "schema/describe_groups.h"
#include "schema/header.h"
#include "schema/heartbeat.h"
#include "schema/list_groups.h"
#include "tests/sim/sim_crowded.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/net/connections_probe.h"

#define MEMORY_MAX 4000000
#define BAD 100
#define GROUPS 100
#define GROUP_NAME 500

static struct sim *sim;
static struct sim_node *server, *host;
static struct connections *all;
static bool is_short;
static size_t memory_max;
static size_t decoded_bytes; /* what decoding a large Produce allocates */

/* ---- the server: short answers, and some of 50 KB ------------------------ */
static size_t gathers; /* bytes that the next DescribeGroups needs */
static struct request *gathered[1000];
static int n_gathered;

/* Takes its memory, and stays unanswered. */
static void gather(void *arg)
{
    struct request *rq = arg;
    if (request_may_gather(rq, *(size_t *)rq->handler_data, gather, rq)) {
        gathered[n_gathered++] = rq;
    }
}
static void handle(struct request *rq)
{
    if (rq->api_key == API_PRODUCE && rq->body_size < 1000) {
        work_budget_spend(rq->env, WORK_BUDGET_STEPS);
        request_no_response(rq);
        return;
    }
    if (rq->api_key == API_PRODUCE) { /* it waits for its partition */
        if (decoded_bytes > 0) {
            (void)arena_alloc(&rq->arena, decoded_bytes);
        }
        gathered[n_gathered++] = rq;
        return;
    }
    if (rq->api_key == API_DESCRIBE_GROUPS) {
        rq->handler_data = arena_alloc(&rq->arena, sizeof gathers);
        *(size_t *)rq->handler_data = gathers;
        gather(rq);
        return;
    }
    if (rq->api_key == API_LIST_GROUPS) {
        static char name[GROUP_NAME];
        struct list_groups_response a;
        list_groups_response_init(&a);
        memset(name, 'x', sizeof name);
        a.groups = arena_zalloc(&rq->arena, GROUPS * sizeof *a.groups);
        a.n_groups = GROUPS;
        for (int i = 0; i < GROUPS; i++) {
            a.groups[i].group_id = (struct wire_str){name, sizeof name};
        }
        request_respond(rq, &list_groups_response_message, &a);
        return;
    }
    struct heartbeat_response a;
    heartbeat_response_init(&a);
    request_respond(rq, &heartbeat_response_message, &a);
}
static bool has_handler(int16_t key)
{
    return key == API_HEARTBEAT || key == API_LIST_GROUPS ||
           key == API_DESCRIBE_GROUPS || key == API_PRODUCE;
}
static bool ask_short(struct broker_shard *shard)
{
    (void)shard;
    return is_short;
}
static void accepted(void *arg, struct env_stream *stream)
{
    (void)arg;
    static const struct connection_origin origin = {.listener = "PLAINTEXT"};
    connections_adopt(all, stream, &origin);
}
static void boot_server(struct env *env, void *arg)
{
    struct connections_options o = {
        .env = env,
        .dispatch = handle,
        .has_handler = has_handler,
        .request_max_bytes = 100 << 20,
        .idle_max_ms = 600000,
        .connections_max = 1000,
        .memory_max = memory_max,
        .is_short = ask_short,
    };
    struct env_listener *l;
    (void)arg;
    all = connections_new_with(&o);
    ck_assert_int_eq(env_listen(env, "server:9092", accepted, NULL, &l),
                     ERR_OK);
}

/* ---- clients ------------------------------------------------------------- */
struct client {
    struct env *env;
    struct env_stream *stream;
    struct env_timer timer;
    void (*act)(struct client *c);
    bool deaf, gone;
    size_t allowance; /* a deaf one reads only so many bytes */
    int32_t n_sent;
    uint64_t asked_ms, longest_ms;
    size_t n_read, asked_bytes; /* of the answer */
    uint8_t piece[4096];
};
static struct client bad[BAD], good;

struct sent {
    struct env_write write;
    uint8_t bytes[];
};
static void sent(struct env_write *w, enum err status)
{
    (void)status;
    mem_free(w->arg);
}
static void send_bytes(struct client *c, const void *data, size_t size)
{
    struct sent *s = mem_alloc(sizeof *s + size);
    memcpy(s->bytes, data, size);
    s->write = (struct env_write){.cb = sent, .arg = s};
    struct iovec iov = {s->bytes, size};
    env_stream_write(c->stream, &s->write, &iov, 1);
}
static void send_request(struct client *c, int16_t key)
{
    const struct codec_api *api = codec_api_find(key);
    uint8_t bytes[256], body[128];
    struct wire_writer w;
    struct request_header h = {key, 2, c->n_sent++, WIRE_STR("client")};
    ck_assert_uint_le(api->request->body->size, sizeof body);
    codec_init(api->request, body);
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    request_header_encode(&w, &h, codec_request_header(api, 2));
    codec_encode(api->request, &w, body, 2);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    ck_assert_uint_le(w.size, sizeof bytes);
    wire_writer_copy(&w, bytes);
    send_bytes(c, bytes, w.size);
    wire_writer_free(&w);
}

/* Announces 90 MB, sends 30 KB of it, then a byte now and then. */
static void act_half(struct client *c)
{
    static uint8_t bytes[30000] = {5, 0xa0, 0, 0};
    send_bytes(c, bytes, c->n_sent++ == 0 ? sizeof bytes : 1);
    env_timer_start(&c->timer, 500);
}
/* Asks for much and does not read. */
static void act_deaf(struct client *c)
{
    for (int i = 0; i < 100; i++) {
        send_request(c, API_LIST_GROUPS);
    }
}
/* The same with no more than it may ask for. */
static void act_few(struct client *c)
{
    for (int i = 0; i < 10; i++) {
        send_request(c, API_LIST_GROUPS);
    }
}
/* Asks for little, one after the other. */
static void act_good(struct client *c)
{
    c->asked_ms = env_now_ms(c->env);
    send_request(c, API_HEARTBEAT);
}
/* Asks for much, and takes it. */
static void act_greedy(struct client *c)
{
    c->asked_ms = env_now_ms(c->env);
    send_request(c, API_LIST_GROUPS);
}

/* The second response waits behind the first. */
static void act_gather(struct client *c)
{
    send_request(c, API_DESCRIBE_GROUPS);
    send_request(c, API_HEARTBEAT);
}

static void on_timer(struct env_timer *timer)
{
    struct client *c = timer->arg;
    if (!c->gone) {
        c->act(c);
    }
}
static void connected(struct env_stream *s, enum err status)
{
    struct client *c = env_stream_arg(s);
    ck_assert_int_eq(status, ERR_OK);
    env_timer_start(&c->timer, 0);
}
static struct iovec on_alloc(struct env_stream *s)
{
    struct client *c = env_stream_arg(s);
    return (struct iovec){
        c->piece, c->deaf && c->n_read >= c->allowance ? 0 : sizeof c->piece};
}
static void on_read(struct env_stream *s, size_t size, enum err status)
{
    struct client *c = env_stream_arg(s);
    if (status != ERR_OK) {
        env_stream_close(s);
        return;
    }
    c->n_read += size;
    if (c == &good && c->n_read >= c->asked_bytes) {
        uint64_t ms = env_now_ms(c->env) - c->asked_ms;
        c->n_read = 0;
        c->longest_ms = ms > c->longest_ms ? ms : c->longest_ms;
        env_timer_start(&c->timer, 20);
    }
}
static void on_closed(struct env_stream *s)
{
    struct client *c = env_stream_arg(s);
    c->gone = true;
    env_timer_stop(&c->timer);
}
static const struct env_stream_ops client_ops = {connected, on_alloc, on_read,
                                                 on_closed};

static void open_client(struct env *env, struct client *c,
                        void (*act)(struct client *c))
{
    memset(c, 0, sizeof *c);
    c->env = env;
    c->act = act;
    c->deaf = act == act_deaf || act == act_few;
    c->asked_bytes = act == act_greedy ? GROUPS * GROUP_NAME : 1;
    env_timer_init(env, &c->timer, on_timer, c);
    c->stream = env_stream_connect(env, "server:9092", &client_ops, c);
}
static void boot_good(struct env *env, void *arg)
{
    (void)arg;
    open_client(env, &good, act_good);
}
static void boot_halves(struct env *env, void *arg)
{
    boot_good(env, arg);
    for (int i = 0; i < BAD; i++) {
        open_client(env, &bad[i], act_half);
    }
}
static void boot_deaf(struct env *env, void *arg)
{
    boot_good(env, arg);
    for (int i = 0; i < BAD; i++) {
        open_client(env, &bad[i], act_deaf);
    }
}
static void on_come(struct env_timer *timer)
{
    struct client *c = timer->arg;
    for (int i = 0; i < BAD; i++) {
        open_client(c->env, &bad[i], act_deaf);
    }
}
static void boot_greedy_then_deaf(struct env *env, void *arg)
{
    static struct env_timer come;
    (void)arg;
    open_client(env, &good, act_greedy);
    env_timer_init(env, &come, on_come, &good);
    env_timer_start(&come, 5000);
}
static void boot_few(struct env *env, void *arg)
{
    boot_good(env, arg);
    open_client(env, &bad[0], act_few);
}

static void start_world_with(sim_boot boot, size_t memory)
{
    memory_max = memory;
    is_short = false;
    n_gathered = 0;
    sim = sim_new(3);
    server = sim_node_add(sim, "server", 1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(server, boot_server, NULL);
    sim_run_for(sim, SIM_MS);
    sim_node_start(host, boot, NULL);
}

static void start_world(sim_boot boot)
{
    start_world_with(boot, MEMORY_MAX);
}

static unsigned n_gone(void)
{
    unsigned n = 0;
    for (int i = 0; i < BAD; i++) {
        n += bad[i].gone;
    }
    return n;
}

/* Runs, and gives the most memory there was. */
static size_t run_ms(int ms)
{
    size_t most = 0;
    for (int i = 0; i < ms; i++) {
        sim_run_for(sim, SIM_MS);
        size_t now = connections_memory(all);
        most = now > most ? now : most;
    }
    return most;
}

START_TEST(test_memory__halves_stop_nobody)
{
    start_world(boot_halves);
    /* one frame may go on beyond the limit, by fourfold steps */
    ck_assert_uint_le(run_ms(20000), MEMORY_MAX + (256 << 10));
    ck_assert(!good.gone);
    ck_assert_uint_lt(good.longest_ms, 1000);
    ck_assert_int_gt(good.n_sent, 300);
    /* those that brought too little lost their memory */
    ck_assert_uint_gt(n_gone(), BAD / 2);
    sim_free(sim);
}
END_TEST

#define PRODUCE_BYTES (1 << 18)

/* Sends a Produce v3 in two parts, so that all clients are in the middle of a
 * frame at once. */
static void act_produce(struct client *c)
{
    static const uint8_t frame[4 + PRODUCE_BYTES] = {0, 4, 0, 0, 0, 0, 0, 3};
    if (c->n_sent++ == 0) {
        send_bytes(c, frame, 100);
        env_timer_start(&c->timer, 100);
    } else {
        send_bytes(c, frame + 100, sizeof frame - 100);
    }
}

/* The first small request uses up the event loop's iteration, so the second has
 * to wait for its turn. */
static void act_produce_after_a_wait(struct client *c)
{
    static const uint8_t frames[2][4 + 512] = {{0, 0, 2, 0, 0, 0, 0, 3},
                                               {0, 0, 2, 0, 0, 0, 0, 3}};
    send_bytes(c, frames, sizeof frames);
    c->act = act_produce;
    env_timer_start(&c->timer, 100);
}

static void (*producer_act)(struct client *c);

static void boot_producers(struct env *env, void *arg)
{
    (void)arg;
    for (int i = 0; i < BAD; i++) {
        open_client(env, &bad[i], producer_act);
    }
}

static void call_end_produce(struct env *env, void *rq)
{
    (void)env;
    request_no_response(rq);
}

START_TEST(test_memory__waiting_producers_stop_the_reading)
{
    producer_act = _i == 0 ? act_produce : act_produce_after_a_wait;
    start_world(boot_producers);
    for (int i = 0; i < BAD; i++) {
        ck_assert_uint_le(run_ms(i == 0 ? 3000 : 50),
                          MEMORY_MAX + PRODUCE_BYTES + 2 * LIMIT_READ_PIECE);
        ck_assert_int_gt(n_gathered, i);
        sim_node_call(server, 0, call_end_produce, gathered[i]);
    }
    ck_assert_uint_eq(n_gone(), 0);
    sim_free(sim);
}
END_TEST

/* A producer with acks=0 does not wait for its request to begin. */
static void act_produce_and_close(struct client *c)
{
    if (c->n_sent == 3) {
        env_stream_close(c->stream);
        return;
    }
    if (c->n_sent == 2) { /* the simulator reports an end even while paused */
        send_bytes(c, "", 1);
        c->n_sent++;
    } else {
        act_produce(c);
    }
    env_timer_start(&c->timer, 500);
}

START_TEST(test_memory__few_wide_produce_requests_are_in_progress)
{
    const size_t memory = 128 << 20;
    producer_act = _i == 0 ? act_produce : act_produce_and_close;
    decoded_bytes = 10 * PRODUCE_BYTES;
    start_world_with(boot_producers, memory);
    run_ms(3000);
    for (int i = 0; i < BAD; i++) {
        ck_assert_int_gt(n_gathered, i);
        ck_assert_uint_le((size_t)(n_gathered - i - 1) * decoded_bytes,
                          memory / 8);
        sim_node_call(server, 0, call_end_produce, gathered[i]);
        run_ms(50);
    }
    ck_assert_uint_eq(connections_count(all), _i == 0 ? BAD : 0);
    decoded_bytes = 0;
    sim_free(sim);
}
END_TEST

static void act_quiet(struct client *c)
{
    send_request(c, API_HEARTBEAT);
}

START_TEST(test_memory__a_full_broker_closes_few_idle_connections)
{
    producer_act = act_quiet;
    start_world(boot_producers);
    run_ms(2 * LIMIT_CONNECTION_IDLE_MS);
    ck_assert_uint_eq(n_gone(), 0);
    sim_node_make_crowded(server);
    run_ms(3000);
    ck_assert_uint_gt(n_gone(), 0);
    ck_assert_uint_le(n_gone(), BAD / 10);
    sim_free(sim);
}
END_TEST

START_TEST(test_memory__answers_that_nobody_takes)
{
    start_world(boot_deaf);
    /* one answer beyond the bound */
    ck_assert_uint_le(run_ms(60000), MEMORY_MAX + (128 << 10));
    ck_assert(!good.gone);
    ck_assert_int_gt(good.n_sent, 300);
    ck_assert_uint_lt(good.longest_ms, 100);
    /* (those who wait for the others' memory stay) */
    ck_assert_uint_lt(connections_count(all), BAD);
    sim_free(sim);
}
END_TEST

START_TEST(test_memory__long_answers_for_who_takes_them)
{
    start_world(boot_greedy_then_deaf);
    ck_assert_uint_le(run_ms(60000), MEMORY_MAX + (128 << 10));
    ck_assert(!good.gone);
    ck_assert_int_gt(good.n_sent, 300);
    ck_assert_uint_lt(good.longest_ms, 1000);
    sim_free(sim);
}
END_TEST

/* What an answer was made of is let go while the answer waits. */
START_TEST(test_memory__answers_hold_their_own_bytes)
{
    start_world(boot_few);
    size_t most = run_ms(1000);
    ck_assert_uint_gt(most, 256 << 10);
    ck_assert_uint_lt(connections_memory(all),
                      10 * (GROUPS * GROUP_NAME * 4 / 3 + 2000));
    sim_free(sim);
}
END_TEST

/* Memory of fetched data is short: who does not take an answer must go, and
 * only then. */
START_TEST(test_memory__wanted_elsewhere)
{
    start_world(boot_few);
    run_ms(15000);
    ck_assert_uint_eq(connections_count(all), 2);
    is_short = true;
    run_ms(5000);
    ck_assert_uint_eq(connections_count(all), 1);
    ck_assert(!good.gone);
    sim_free(sim);
}
END_TEST

static void open_gatherer(struct env *env, void *arg)
{
    open_client(env, arg, act_gather);
}

/* Whether a new client's request gets so many bytes without a pause. */
static bool may_gather(struct client *c, size_t bytes)
{
    int before = n_gathered;
    gathers = bytes;
    sim_node_call(host, 0, open_gatherer, c);
    run_ms(100);
    return n_gathered > before;
}

START_TEST(test_memory__a_pause_closes_only_clients_that_do_not_read)
{
    start_world(boot_few);
    ck_assert(may_gather(&bad[1], MEMORY_MAX));
    ck_assert(!may_gather(&bad[2], MEMORY_MAX));
    run_ms(3 * LIMIT_FRAME_STALL_MS);
    ck_assert(!good.gone && !bad[1].gone && !bad[2].gone);
    ck_assert_uint_eq(connections_count(all), 3);
    sim_free(sim);
}
END_TEST

START_TEST(test_memory__a_response_that_the_broker_holds_back_closes_nothing)
{
    start_world(boot_good);
    is_short = true;
    ck_assert(may_gather(&bad[0], 1));
    run_ms(5 * LIMIT_FRAME_STALL_MS);
    ck_assert(!bad[0].gone);
    sim_free(sim);
}
END_TEST

static void open_deaf(struct env *env, void *arg)
{
    open_client(env, arg, act_few);
}

/* The connection opens at each phase of the timer that checks it. */
START_TEST(test_memory__a_new_client_has_the_full_time_to_read)
{
    start_world(boot_good);
    run_ms(2 * LIMIT_FRAME_STALL_MS + 250 * _i);
    is_short = true;
    sim_node_call(host, 0, open_deaf, &bad[0]);
    run_ms(LIMIT_FRAME_STALL_MS - 100);
    ck_assert_uint_eq(connections_count(all), 2);
    run_ms(LIMIT_FRAME_STALL_MS + 200);
    ck_assert_uint_eq(connections_count(all), 1);
    ck_assert(!good.gone);
    sim_free(sim);
}
END_TEST

START_TEST(test_memory__large_responses_leave_room_for_ordinary_ones)
{
    start_world_with(boot_good, 128 << 20);
    ck_assert(may_gather(&bad[0], 200 << 20));
    ck_assert(may_gather(&bad[1], 32 << 20));
    (void)may_gather(&bad[2], (32 << 20) - (512 << 10));
    ck_assert(!may_gather(&bad[3], 32 << 20));
    ck_assert(may_gather(&bad[4], 1 << 20));
    sim_free(sim);
}
END_TEST

#define HUGE_GROUPS 1000
#define HUGE_NAME 20000

static void respond_with_20_mb(struct env *env, void *arg)
{
    static char name[HUGE_NAME];
    struct request *rq = arg;
    struct describe_groups_response a;
    (void)env;
    describe_groups_response_init(&a);
    a.groups = arena_array(&rq->arena, HUGE_GROUPS, sizeof *a.groups);
    a.n_groups = HUGE_GROUPS;
    for (int i = 0; i < HUGE_GROUPS; i++) {
        a.groups[i].group_id = (struct wire_str){name, sizeof name};
    }
    request_respond(rq, &describe_groups_response_message, &a);
}

static void read_some(struct env *env, void *arg)
{
    struct client *c = arg;
    (void)env;
    c->allowance += 4 * LIMIT_FRAME_PROGRESS;
    if (!c->gone) {
        env_stream_resume(c->stream);
    }
}

/* Fast enough not to count as stalled. */
static void read_slowly(struct client *c, int ms)
{
    for (int i = 0; i < ms; i += 1000) {
        sim_node_call(host, 0, read_some, c);
        run_ms(1000);
    }
}

START_TEST(test_memory__a_slow_reader_goes_only_when_others_wait)
{
    start_world(boot_good);
    ck_assert(may_gather(&bad[0], MEMORY_MAX));
    bad[0].deaf = true;
    sim_node_call(server, 0, respond_with_20_mb, gathered[0]);
    read_slowly(&bad[0], 20000);
    ck_assert_uint_eq(connections_count(all), 2);
    ck_assert_int_gt(good.n_sent, 300);

    (void)may_gather(&bad[1], MEMORY_MAX);
    read_slowly(&bad[0], 2000);
    ck_assert_int_eq(n_gathered, 2);
    ck_assert_uint_lt(bad[0].n_read, HUGE_GROUPS * HUGE_NAME / 2);
    sim_free(sim);
}
END_TEST

START_TEST(test_memory__a_pause_has_a_deadline)
{
    start_world(boot_good);
    ck_assert(may_gather(&bad[0], MEMORY_MAX)); /* and never finishes */
    ck_assert(!may_gather(&bad[1], MEMORY_MAX));
    run_ms(55000);
    ck_assert(!bad[1].gone);
    run_ms(10000);
    ck_assert(bad[1].gone && !bad[0].gone && !good.gone);
    sim_free(sim);
}
END_TEST

static void act_gather_often(struct client *c)
{
    for (int i = 0; i < 100; i++) {
        send_request(c, API_DESCRIBE_GROUPS);
    }
}

static void boot_many_small(struct env *env, void *arg)
{
    boot_good(env, arg);
    for (int i = 0; i < 10; i++) {
        open_client(env, &bad[i], act_gather_often);
    }
}

START_TEST(test_memory__small_responses_in_progress_are_counted)
{
    gathers = 32 << 10;
    start_world(boot_many_small);
    run_ms(1000);
    ck_assert_int_gt(n_gathered, 10);
    ck_assert_uint_le((size_t)n_gathered * gathers, MEMORY_MAX);
    ck_assert_int_gt(good.n_sent, 20);
    sim_free(sim);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("connection_memory");
    TCase *tc = tcase_create("all");
    tcase_set_timeout(tc, 120);
    tcase_add_test(tc, test_memory__halves_stop_nobody);
    tcase_add_loop_test(tc, test_memory__waiting_producers_stop_the_reading, 0,
                        2);
    tcase_add_loop_test(
        tc, test_memory__few_wide_produce_requests_are_in_progress, 0, 2);
    tcase_add_test(tc, test_memory__a_full_broker_closes_few_idle_connections);
    tcase_add_test(tc, test_memory__answers_that_nobody_takes);
    tcase_add_test(tc, test_memory__long_answers_for_who_takes_them);
    tcase_add_test(tc, test_memory__answers_hold_their_own_bytes);
    tcase_add_test(tc, test_memory__wanted_elsewhere);
    tcase_add_test(
        tc, test_memory__a_response_that_the_broker_holds_back_closes_nothing);
    tcase_add_test(tc,
                   test_memory__a_pause_closes_only_clients_that_do_not_read);
    tcase_add_loop_test(tc, test_memory__a_new_client_has_the_full_time_to_read,
                        0, 4);
    tcase_add_test(tc,
                   test_memory__large_responses_leave_room_for_ordinary_ones);
    tcase_add_test(tc, test_memory__a_slow_reader_goes_only_when_others_wait);
    tcase_add_test(tc, test_memory__a_pause_has_a_deadline);
    tcase_add_test(tc, test_memory__small_responses_in_progress_are_counted);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
