/* Checks that transactions are atomic and isolated. read_committed consumers
 * see all of a transaction's records or none, and all if its commit was
 * acknowledged. No transaction reads data that depends on itself. Aborted reads
 * (G1a) are checked together with the other checks on record values. */
#include "base/mem.h"
#include "jepsen/checker_impl.h"

/* Two sends of the same transaction: consumers read the first and missed the
 * second. */
struct witnesses {
    const struct check__mop *read, *missed;
};

/* Whether consumers have read far enough to see this send, had its transaction
 * committed. */
static bool is_passed(const struct checker *c, const struct check__mop *m)
{
    return c->config.drained ||
           (m->offset >= 0 && m->offset < c->keys[m->key].max_read);
}

static struct witnesses witnesses_of(const struct checker *c,
                                     const struct check__op *o)
{
    struct witnesses w = {0};

    for (uint32_t j = 0; j < o->n_mops; j++) {
        const struct check__mop *m = &c->mops[o->mops_at + j];

        if (m->kind != CHECK_MOP_SEND)
            continue;
        if ((c->values[m->value].flags & READ_ANY) != 0)
            w.read = m;
        else if (is_passed(c, m))
            w.missed = m;
    }
    return w;
}

static void judge_atomic(struct checker *c, const struct check__op *o)
{
    struct witnesses w = witnesses_of(c, o);
    struct check_finding f;

    if (o->invoke != CHECK_NONE)
        c->ops[o->invoke].aborted =
            o->type == CHECK_FAIL ||
            (o->type == CHECK_INFO && w.read == NULL && w.missed != NULL);
    if (w.missed == NULL || (w.read == NULL && o->type != CHECK_OK))
        return;
    f = check__finding(w.read != NULL ? CHECK_TORN_TXN : CHECK_LOST_TXN, c,
                       w.missed->key);
    f.value = c->values[w.missed->value].value;
    f.offset = w.missed->offset;
    f.ops[0] = o->index;
    if (w.read != NULL) {
        f.value_other = c->values[w.read->value].value;
        f.ops[1] = check__index(c, c->values[w.read->value].reader);
    }
    check__found(c, f);
}

/* An operation in the depth-first search from readers to writers. */
struct visit {
    uint32_t parent;
    uint32_t next_mop;
    bool on_path;
};

static void cycle_found(struct checker *c, uint32_t reader,
                        const struct check__mop *m)
{
    struct check_finding f = check__finding(CHECK_G1C, c, m->key);

    f.value = c->values[m->value].value;
    f.offset = m->offset;
    f.ops[0] = check__index(c, c->values[m->value].writer);
    f.ops[1] = check__index(c, reader);
    check__found(c, f);
}

/* Follows the next read of `op`, and returns the operation to visit next. */
static uint32_t search_step(struct checker *c, struct visit *visits,
                            uint32_t op)
{
    struct visit *v = &visits[op];
    const struct check__mop *m;
    uint32_t writer;

    v->on_path = v->next_mop < c->ops[op].n_mops;
    if (!v->on_path)
        return v->parent;
    m = &c->mops[c->ops[op].mops_at + v->next_mop++];
    if (m->kind != CHECK_MOP_POLL)
        return op;
    writer = c->values[m->value].writer;
    if (writer == CHECK_NONE || writer == op)
        return op; /* no edge to follow: no other operation wrote the value */
    if (visits[writer].on_path) {
        cycle_found(c, op, m);
        return op;
    }
    visits[writer].parent = op;
    return writer;
}

void check__transactions_judge(struct checker *c)
{
    struct visit *visits = mem_zalloc((c->n_ops + 1) * sizeof *visits);

    for (uint32_t i = 0; i < c->n_ops; i++) {
        const struct check__op *o = &c->ops[i];

        if (o->f != CHECK_TXN || o->type == CHECK_INVOKE)
            continue;
        c->result.transactions[o->type]++;
        judge_atomic(c, o);
        visits[i].parent = CHECK_NONE;
        for (uint32_t op = i; op != CHECK_NONE;)
            op = search_step(c, visits, op);
    }
    mem_free(visits);
}
