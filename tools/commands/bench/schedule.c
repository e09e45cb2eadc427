#include "tools/commands/bench/schedule.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include "tools/commands/bench/bench.h"

#define POLL_MAX_NS (BENCH_SECOND_NS / 10)

/* This descriptor is never closed, because the threads of an abandoned client
 * may still write to it. */
static int wakeup_fd = -1;

int64_t schedule_due_ns(const struct schedule *s, int64_t record,
                        int64_t now_ns)
{
    if (s->rate == 0) {
        return now_ns;
    }
    return s->start_ns + record / s->rate * BENCH_SECOND_NS +
           record % s->rate * BENCH_SECOND_NS / s->rate;
}

void schedule_watch(rd_kafka_queue_t *queue)
{
    const eventfd_t one = 1;
    if (wakeup_fd < 0) {
        wakeup_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    }
    rd_kafka_queue_io_event_enable(queue, wakeup_fd, &one, sizeof one);
    rd_kafka_queue_destroy(queue);
}

void schedule_wait(int64_t until_ns)
{
    struct pollfd wakeup = {.fd = wakeup_fd, .events = POLLIN};
    int64_t left_ns = until_ns - bench_now_ns();
    struct timespec timeout = {.tv_nsec = MAX(0, MIN(left_ns, POLL_MAX_NS))};
    (void)ppoll(&wakeup, 1, &timeout, NULL);
    if (wakeup.revents != 0) {
        eventfd_t count;
        (void)eventfd_read(wakeup_fd, &count);
    }
}
