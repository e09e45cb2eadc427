#include "base/env/loop/client_sockets.h"

#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"

static struct client_socket {
    const struct env *loop; /* NULL: not a client socket */
    bool listens;
    bool shut_down;
} * sockets; /* by descriptor */
static size_t capacity, n_sockets;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

void client_sockets_add(int fd, const struct env *loop, bool listens)
{
    ASSERT(fd >= 0);
    pthread_mutex_lock(&mutex);
    if ((size_t)fd >= capacity) {
        size_t larger = 2 * (size_t)fd + 1;
        sockets = mem_realloc(sockets, larger * sizeof *sockets);
        memset(sockets + capacity, 0, (larger - capacity) * sizeof *sockets);
        capacity = larger;
    }
    n_sockets += sockets[fd].loop == NULL;
    sockets[fd] = (struct client_socket){.loop = loop, .listens = listens};
    pthread_mutex_unlock(&mutex);
}

void client_sockets_remove(int fd)
{
    pthread_mutex_lock(&mutex);
    ASSERT((size_t)fd < capacity && sockets[fd].loop != NULL);
    sockets[fd].loop = NULL;
    if (--n_sockets == 0) {
        mem_free(sockets);
        sockets = NULL;
        capacity = 0;
    }
    pthread_mutex_unlock(&mutex);
}

static void reject_waiting(int listener)
{
    for (int i = 0; i < LIMIT_LISTEN_BACKLOG; i++) {
        int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0) {
            return;
        }
        close(fd);
    }
}

void client_sockets_disconnect(const struct env *loop)
{
    pthread_mutex_lock(&mutex);
    for (size_t fd = 0; fd < capacity; fd++) {
        struct client_socket *s = &sockets[fd];
        if (s->loop == loop && s->listens) {
            reject_waiting((int)fd);
        } else if (s->loop == loop && !s->shut_down) {
            (void)shutdown((int)fd, SHUT_RDWR);
            s->shut_down = true;
        }
    }
    pthread_mutex_unlock(&mutex);
}
