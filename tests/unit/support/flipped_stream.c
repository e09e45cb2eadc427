#include "tests/unit/support/flipped_stream.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/env/env_impl.h"
#include "base/mem.h"

struct flipped {
    struct env_stream base;
    struct env_stream *inner;
    uint8_t *room; /* where the bytes being read go */
};

/* A write to the inner stream, followed by its inverted bytes. */
struct flipped_write {
    struct env_write req;
    struct env_write *user;
    uint8_t bytes[];
};

static struct flipped *flipped_of(struct env_stream *stream)
{
    return (struct flipped *)stream;
}

/* ---- callbacks of the inner stream --------------------------------------- */
static void inner_connected(struct env_stream *inner, enum err status)
{
    struct flipped *f = env_stream_arg(inner);
    f->base.ops->connected(&f->base, status);
}

static struct iovec inner_alloc(struct env_stream *inner)
{
    struct flipped *f = env_stream_arg(inner);
    struct iovec room = f->base.ops->alloc(&f->base);
    f->room = room.iov_base;
    return room;
}

static void inner_read(struct env_stream *inner, size_t size, enum err status)
{
    struct flipped *f = env_stream_arg(inner);
    for (size_t i = 0; i < size; i++) {
        f->room[i] = (uint8_t)~f->room[i];
    }
    f->base.ops->read(&f->base, size, status);
}

static void inner_closed(struct env_stream *inner)
{
    struct flipped *f = env_stream_arg(inner);
    if (f->base.ops != NULL) {
        f->base.ops->closed(&f->base);
    }
    mem_free(f);
}

static const struct env_stream_ops inner_ops = {
    .connected = inner_connected,
    .alloc = inner_alloc,
    .read = inner_read,
    .closed = inner_closed,
};

/* ---- stream operations --------------------------------------------------- */
static void flipped_start(struct env_stream *stream)
{
    struct flipped *f = flipped_of(stream);
    env_stream_start(f->inner, &inner_ops, f);
}

static void flipped_resume(struct env_stream *stream)
{
    env_stream_resume(flipped_of(stream)->inner);
}

static size_t flipped_unsent(const struct env_stream *stream)
{
    return env_stream_unsent(((const struct flipped *)stream)->inner);
}

static void flipped_written(struct env_write *req, enum err status)
{
    struct flipped_write *w = req->arg;
    struct env_write *user = w->user;
    mem_free(w);
    user->cb(user, status);
}

static void flipped_write(struct env_stream *stream, struct env_write *req,
                          const struct iovec *iov, int n_iov)
{
    size_t size = 0, at = 0;
    for (int i = 0; i < n_iov; i++) {
        size += iov[i].iov_len;
    }
    struct flipped_write *w = mem_alloc(sizeof *w + size);
    w->req = (struct env_write){.cb = flipped_written, .arg = w};
    w->user = req;
    for (int i = 0; i < n_iov; i++) {
        const uint8_t *from = iov[i].iov_base;
        for (size_t k = 0; k < iov[i].iov_len; k++) {
            w->bytes[at++] = (uint8_t)~from[k];
        }
    }
    struct iovec all = {w->bytes, size};
    env_stream_write(flipped_of(stream)->inner, &w->req, &all, 1);
}

static void flipped_close(struct env_stream *stream)
{
    struct flipped *f = flipped_of(stream);
    if (f->inner->ops == NULL) { /* never started, so no callback frees `f` */
        env_stream_close(f->inner);
        mem_free(f);
        return;
    }
    env_stream_close(f->inner);
}

static void flipped_move(struct env_stream *stream, struct env *to,
                         env_accept_cb accept, void *arg)
{
    (void)stream, (void)to, (void)accept, (void)arg;
    UNREACHABLE("a stream is wrapped where it stays");
}

static const struct env_stream_impl flipped_impl = {
    .start = flipped_start,
    .resume = flipped_resume,
    .unsent = flipped_unsent,
    .write = flipped_write,
    .close = flipped_close,
    .move = flipped_move,
};

static struct flipped *flipped_new(struct env *env)
{
    struct flipped *f = mem_zalloc(sizeof *f);
    f->base.env = env;
    f->base.impl = &flipped_impl;
    return f;
}

struct env_stream *flipped_connect(struct env *env, const char *address,
                                   const struct env_stream_ops *ops, void *arg)
{
    struct flipped *f = flipped_new(env);
    f->base.ops = ops;
    f->base.arg = arg;
    f->inner = env_stream_connect(env, address, &inner_ops, f);
    return &f->base;
}

struct env_stream *flipped_accepted(struct env_stream *inner)
{
    struct flipped *f = flipped_new(inner->env);
    f->inner = inner;
    snprintf(f->base.peer, sizeof f->base.peer, "%s", env_stream_peer(inner));
    return &f->base;
}
