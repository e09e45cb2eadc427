/* Measures the minimum cost of a durable, replicated write on this machine.
 *
 * A client, a leader and two followers are single-threaded processes that talk
 * over loopback TCP. Each node checksums what it receives and overwrites one
 * prefilled file with O_DIRECT | O_DSYNC. A node has one write in flight, which
 * holds everything that arrived during the previous write. The leader
 * acknowledges a message when it is durable on the leader and on one follower.
 *
 * There are no partitions, indexes, elections or reads. Any error is fatal. */
#ifndef TESTS_BENCH_BASELINE_BASELINE_H
#define TESTS_BENCH_BASELINE_BASELINE_H

#include <stdbool.h>
#include <stddef.h>

#define FOLLOWERS 2
#define CONNECTIONS_MAX 64
#define IN_FLIGHT_MAX 1024
/* The maximum size of a write, and of a message. */
#define GROUP_BYTES ((size_t)4 << 20)

/* Exits with the text of errno unless `ok`. */
void require(bool ok, const char *action);
/* These functions do not block, and return the number of bytes transferred. */
size_t send_some(int fd, const void *data, size_t size);
size_t receive_some(int fd, void *data, size_t size);

/* Creates the folder and fills its file, unless an earlier run did. */
int open_log(const char *folder);
/* Each function stops its process with SIGSTOP once it is ready. After SIGCONT,
 * it runs until killed. A message has `size` bytes, and its acknowledgement is
 * one byte. */
void run_leader(int file, const int *followers, const int *clients,
                size_t n_clients, size_t size);
void run_follower(int file, int leader);

#endif
