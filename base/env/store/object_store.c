#include "base/env/store/object_store.h"

#include "base/assert.h"
#include "base/mem.h"

void object_submit(struct object_store *store, struct env *env,
                   struct object_request *request)
{
    ASSERT(request->key != NULL && request->cb != NULL);
    request->status = OBJECT_OK;
    request->message[0] = '\0';
    request->got = 0;
    request->objects = NULL;
    request->n_objects = 0;
    request->next_page = NULL;
    request->store = store;
    request->env = env;
    store->ops->submit(request);
}

void object_cancel(struct object_request *request)
{
    request->store->ops->cancel(request);
}

void object_request_clear(struct object_request *request)
{
    for (size_t i = 0; i < request->n_objects; i++) {
        mem_free(request->objects[i].key);
    }
    mem_free(request->objects);
    mem_free(request->next_page);
    request->objects = NULL;
    request->n_objects = 0;
    request->next_page = NULL;
}

void object_store_close(struct object_store *store)
{
    if (store != NULL) {
        store->ops->close(store);
    }
}
