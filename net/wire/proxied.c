#include "net/wire/proxied.h"

#include <utlist.h>

#include "base/env/env_peer.h"
#include "base/mem.h"
#include "net/wire/proxy_header.h"

/* The timeout for the header, which a load balancer sends right after
 * connecting. */
#define LIMIT_HEADER_MS 5000

struct proxied {
    struct proxied *prev, *next;
    struct proxied_streams *all; /* NULL after removal from the list */
    struct env_stream *stream;   /* NULL once the stream is closing or moving */
    unsigned references;         /* held by the stream and by a pending move */
    struct env_timer deadline;
    char address[PROXY_ADDRESS_SIZE];
    int wanted;
    size_t size;
    uint8_t header[PROXY_HEADER_MAX];
};

static void release(struct proxied *p)
{
    if (--p->references == 0) {
        mem_free(p);
    }
}

static void drop(struct proxied *p)
{
    env_timer_stop(&p->deadline);
    DL_DELETE(p->all->list, p);
    p->all->n--;
    p->all = NULL;
    if (p->stream != NULL) {
        env_stream_close(p->stream);
        p->stream = NULL;
    }
}

static void reject(struct proxied *p)
{
    connections_complain(p->all->connections, env_stream_peer(p->stream),
                         "the address is in gateway.proxy.sources, but sent no "
                         "valid PROXY protocol header; enable the protocol on "
                         "the load balancer, or remove the address");
    drop(p);
}

static void on_deadline(struct env_timer *timer)
{
    reject(timer->arg);
}

static void on_moved(void *arg, struct env_stream *stream)
{
    struct proxied *p = arg;
    struct proxied_streams *all = p->all;
    if (all != NULL) {
        drop(p);
    }
    if (stream != NULL && all == NULL) {
        env_stream_close(stream);
    } else if (stream != NULL) {
        if (p->address[0] != '\0') {
            env_stream_set_peer(stream, p->address);
        }
        all->accept(all->arg, stream);
    }
    release(p);
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct proxied *p = env_stream_arg(stream);
    return (struct iovec){p->header + p->size,
                          p->stream != NULL ? (size_t)p->wanted : 0};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct proxied *p = env_stream_arg(stream);
    if (p->stream == NULL) {
        return;
    }
    if (status != ERR_OK) {
        drop(p); /* closed before the header, usually by a health check */
        return;
    }
    p->size += size;
    p->wanted = proxy_header_parse(p->header, p->size, p->address);
    if (p->wanted < 0) {
        reject(p);
    } else if (p->wanted == 0) {
        /* Move the stream to the same event loop, so that its next owner can
         * start it again. */
        env_timer_stop(&p->deadline);
        p->stream = NULL;
        p->references++;
        env_stream_move(stream, p->all->env, on_moved, p);
    }
}

static void on_closed(struct env_stream *stream)
{
    release(env_stream_arg(stream));
}

void proxied_accept(struct proxied_streams *all, struct env_stream *stream)
{
    static const struct env_stream_ops ops = {
        .alloc = on_alloc, .read = on_read, .closed = on_closed};
    if (all->n >= PROXIED_WAITING_MAX) {
        connections_complain(
            all->connections, env_stream_peer(stream),
            "too many connections have not sent their PROXY protocol header "
            "yet; check the load balancers in gateway.proxy.sources");
        client_rejections_add(all->rejections, CLIENT_LIMIT_PROXY,
                              env_now_ms(all->env));
        env_stream_close(stream);
        return;
    }
    struct proxied *p = mem_zalloc(sizeof *p);
    p->all = all;
    p->stream = stream;
    p->references = 1;
    p->wanted = proxy_header_parse(p->header, 0, p->address);
    env_timer_init(all->env, &p->deadline, on_deadline, p);
    env_timer_start(&p->deadline, LIMIT_HEADER_MS);
    DL_APPEND(all->list, p);
    all->n++;
    env_stream_start(stream, &ops, p);
}

void proxied_close(struct proxied_streams *all)
{
    while (all->list != NULL) {
        drop(all->list);
    }
}
