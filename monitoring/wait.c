#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "monitoring/impl.h"

#define TEXT_MAX 2048

static void too_late(struct env_timer *timer)
{
    struct waiter *w = timer->arg;
    w->respond(w, false);
}

struct waiter *waiter_new(struct admin_port *a, struct http_exchange *exchange,
                          uint32_t most_ms,
                          void (*respond)(struct waiter *waiter, bool in_time))
{
    struct waiter *w = mem_zalloc(sizeof *w);
    w->admin = a;
    w->exchange = exchange;
    w->respond = respond;
    env_timer_init(a->env, &w->timer, too_late, w);
    env_timer_start(&w->timer, most_ms);
    DL_APPEND(a->waiters, w);
    return w;
}

void waiter_end(struct waiter *w)
{
    env_timer_stop(&w->timer);
    DL_DELETE(w->admin->waiters, w);
    mem_free(w);
}

void waiters_respond(struct admin_port *a,
                     void (*respond)(struct waiter *waiter, bool in_time))
{
    struct waiter *w = NULL;
    struct waiter *next = NULL;
    DL_FOREACH_SAFE(a->waiters, w, next)
    {
        if (w->respond == respond) {
            respond(w, true);
        }
    }
}

void waiters_free(struct admin_port *a)
{
    while (a->waiters != NULL) {
        waiter_end(a->waiters);
    }
}

void text_add(struct buffer *out, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    uint8_t *room = buffer_reserve(out, TEXT_MAX);
    int n = vsnprintf((char *)room, TEXT_MAX, format, args);
    va_end(args);
    ASSERT(n >= 0 && n < TEXT_MAX);
    buffer_added(out, (size_t)n);
}
