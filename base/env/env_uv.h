/* The real environment, on libuv. One env, one loop, one thread. */
#ifndef BASE_ENV_ENV_UV_H
#define BASE_ENV_ENV_UV_H

#include "base/env/env.h"
#include "base/log/log.h"

struct env_uv_options {
    /* Called on the loop for SIGTERM, SIGINT and SIGHUP; NULL leaves signals
     * alone. For one env of a process (shard 0). */
    void (*on_signal)(void *arg, int signo);
    void *arg;
    unsigned shard;     /* its number, for the log */
    bool no_shard;      /* no client waits for it: long turns are not told of */
    bool io_uring;      /* use it if the kernel allows it */
    bool every_address; /* of a host name is tried, until one connects */
};

/* NULL options are all zero. Ignores SIGPIPE for the process. Never NULL. */
struct env *env_uv_new(const struct env_uv_options *options);
/* Runs the loop on the calling thread until env_uv_stop. */
void env_uv_run(struct env *env);
/* Ends env_uv_run at its next turn. From any thread, also before it runs. */
void env_uv_stop(struct env *env);
/* Runs the env on a thread of its own; join waits for its end. */
void env_uv_thread_start(struct env *env);
void env_uv_thread_join(struct env *env);
/* After the loop ended, on any thread: works that were submitted are finished
 * (their `done` is not called), streams and listeners are closed and freed
 * without callbacks, locks are given up. */
void env_uv_free(struct env *env);

/* What this process may use: the least of the machine's, its affinity and the
 * control groups that it is in. Its limits of open files and of their size are
 * raised to what it may have. `root` stands before the names of what is read
 * ("" but in tests).
 */
struct env_uv_machine {
    unsigned processors;
    uint64_t memory; /* bytes */
    uint64_t descriptors;
    uint64_t page_bytes;
    uint64_t file_bytes; /* of one file; UINT64_MAX: any */
};
struct env_uv_machine env_uv_machine(const char *root);

/* Whether it may have `n` more threads just now. What runs later needs those of
 * each env (one, and env_uv_thread_start's) and at least ENV_UV_THREADS for
 * each of four shared pools. */
#define ENV_UV_THREADS 4
bool env_uv_threads_possible(unsigned n);
/* The threads that each shared pool should have for so many shards. */
unsigned env_uv_pool_threads(unsigned n_shards);
/* Lets each shared pool grow to `n` threads. They start on demand. */
void env_uv_pools_resize(unsigned n);

/* Asks for the address of a host, if it is a name: a later env_listen on it
 * does not block for as long as name servers may take. */
void env_uv_know(const char *host);
/* Sets the address that a host had in an earlier run. It is used only while the
 * name server is slow or fails. */
void env_uv_host_restore(const char *host, const char *ip);
/* From now on, calls `cb` on a lookup thread after an address has changed, with
 * a line "IP HOST" for each known host. Calls do not overlap. */
void env_uv_hosts_watch(void (*cb)(const char *text));

/* A log sink for log_set_sink: logfmt with UTC time on stderr, one write a
 * line. From env_uv_log_begin on a thread writes: nobody waits for who reads,
 * and what nobody takes is lost and counted. */
void env_uv_log_sink(void *arg, enum log_level level, const char *component,
                     const char *line);
void env_uv_log_begin(void);
/* Lines are JSON objects from now on (base/log/log_json.h), or logfmt again. */
void env_uv_log_json(bool json);
/* Waits a moment for what is not written yet. Happens by itself at exit(), in
 * env_fatal and when an assert fails, but not before _exit(). */
void env_uv_log_flush(void);
/* A line on standard output or standard error, in order with the log's. */
void env_uv_print(int fd, const char *line);

#endif
