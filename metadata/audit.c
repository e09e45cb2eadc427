#include "metadata/audit.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"

static size_t text_bytes(const char *text)
{
    return text == NULL ? 0 : strlen(text) + 1;
}

/* Into the memory behind the event. */
static const char *text_keep(char **to, const char *text)
{
    size_t n = text_bytes(text);
    char *at = *to;
    if (n == 0) {
        return NULL;
    }
    memcpy(at, text, n);
    *to += n;
    return at;
}

static void drop_oldest(struct audit *audit)
{
    struct audit_event *e = audit->list;
    ASSERT(audit->n > 0 && audit->bytes >= e->bytes);
    DL_DELETE(audit->list, e);
    audit->n--;
    audit->bytes -= e->bytes;
    mem_free(e);
}

void audit_add(struct audit *audit, uint64_t index, int64_t at_ms,
               const struct audit_texts *t)
{
    ASSERT(t->action != NULL && t->resource != NULL && t->detail != NULL);
    size_t bytes = sizeof(struct audit_event) + text_bytes(t->user) +
                   text_bytes(t->address) + text_bytes(t->action) +
                   text_bytes(t->resource) + text_bytes(t->detail);
    struct audit_event *e = mem_zalloc(bytes);
    char *to = (char *)(e + 1);
    e->index = index;
    e->at_ms = at_ms;
    e->bytes = bytes;
    e->texts = (struct audit_texts){.user = text_keep(&to, t->user),
                                    .address = text_keep(&to, t->address),
                                    .action = text_keep(&to, t->action),
                                    .resource = text_keep(&to, t->resource),
                                    .detail = text_keep(&to, t->detail)};
    ASSERT(to == (char *)e + bytes);
    DL_APPEND(audit->list, e);
    audit->n++;
    audit->bytes += bytes;
    while (audit->n > LIMIT_AUDIT_EVENTS ||
           (audit->bytes > LIMIT_AUDIT_BYTES && audit->n > 1)) {
        drop_oldest(audit);
    }
}

void audit_clear(struct audit *audit)
{
    while (audit->list != NULL) {
        drop_oldest(audit);
    }
    ASSERT(audit->n == 0 && audit->bytes == 0);
}

/* ---- the log ------------------------------------------------------------- */
void audit_quote(const char *text, size_t size, char out[AUDIT_QUOTED])
{
    size_t n = size < AUDIT_QUOTED - 3 ? size : AUDIT_QUOTED - 3;
    out[0] = '"';
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)text[i];
        out[i + 1] = c < ' ' || c == 0x7f || c == '"' ? '?' : text[i];
    }
    out[n + 1] = '"';
    out[n + 2] = '\0';
}

static void quote(const char *text, char out[AUDIT_QUOTED])
{
    audit_quote(text, text == NULL ? 0 : strlen(text), out);
}

void audit_log(const struct audit *audit, uint64_t index)
{
    const struct audit_event *e =
        audit->list == NULL ? NULL : audit->list->prev;
    while (e != NULL && e->index == index && e != audit->list) {
        e = e->prev;
    }
    if (e != NULL && e->index != index) {
        e = e->next;
    }
    for (; e != NULL; e = e->next) {
        char user[AUDIT_QUOTED], resource[AUDIT_QUOTED], detail[AUDIT_QUOTED];
        quote(e->texts.user, user);
        quote(e->texts.resource, resource);
        quote(e->texts.detail, detail);
        log_info("audit", "%s resource=%s detail=%s user=%s from=%s",
                 e->texts.action, resource, detail, user,
                 e->texts.address == NULL ? "-" : e->texts.address);
    }
}
