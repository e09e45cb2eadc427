#include "tools/commands/cluster/local_health.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/mem.h"
#include "monitoring/admin_port.h"
#include "tools/cli/output.h"
#include "tools/server/config_load.h"

#define ANSWER_S 3
#define ANSWER_PIECE 4096

/* The default data directories of our image, Bitnami's image, our packages and
 * Kafka. Our image may use any of the first IMAGE_DIRS, even if the first one
 * is configured. */
static const char *const usual[] = {
    "/var/lib/kafka/data",          "/var/lib/kafka/flotilla",
    "/var/lib/kafka/data/flotilla", "/bitnami/kafka/data",
    "/var/lib/flotilla/data",       "/tmp/kafka-logs"};
#define IMAGE_DIRS 3
#define IMAGE_DEFAULTS 4 /* with that on a volume of Bitnami's */
#define IMAGE_SCRIPT "/etc/kafka/docker/data-directory"

/* Returns the socket, or -1 with errno set. The path goes through a descriptor,
 * because the kernel limits socket paths to about 100 bytes. */
static int connect_to(const char *data)
{
    static const struct timeval most = {.tv_sec = ANSWER_S};
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    int dir = open(data, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        return -1;
    }
    snprintf(sa.sun_path, sizeof sa.sun_path, "/proc/self/fd/%d/" ADMIN_SOCKET,
             dir);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 &&
        (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof most) != 0 ||
         connect(fd, (const struct sockaddr *)&sa, sizeof sa) != 0)) {
        int why = errno;
        close(fd);
        errno = why;
        fd = -1;
    }
    int why = errno;
    close(dir);
    errno = why;
    return fd;
}

bool local_get(const char *data, const char *path, struct buffer *answer)
{
    static const char http[] = "HTTP/1.1 ";
    char request[256];
    int size =
        snprintf(request, sizeof request, "GET %s HTTP/1.0\r\n\r\n", path);
    int fd = connect_to(data);
    if (fd < 0) {
        return false;
    }
    ssize_t got = send(fd, request, (size_t)size, MSG_NOSIGNAL);
    while (got > 0) {
        got = recv(fd, buffer_reserve(answer, ANSWER_PIECE), ANSWER_PIECE, 0);
        buffer_added(answer, got > 0 ? (size_t)got : 0);
    }
    close(fd);
    buffer_append(answer, "", 1);
    if (got != 0 ||
        strncmp((const char *)answer->data, http, strlen(http)) != 0) {
        return false;
    }
    buffer_consume(answer, strlen(http));
    return true;
}

bool local_lacks_controller(const char *data)
{
    struct buffer answer = {0};
    bool lacks = local_get(data, "/healthz?verbose", &answer) &&
                 strstr((const char *)answer.data, "[-]registered ") != NULL;
    buffer_free(&answer);
    return lacks;
}

void local_explain_silence(const struct cli *cli)
{
    char data[LIMIT_PATH];
    if (local_find(cli, data) && local_lacks_controller(data)) {
        (void)cli_fail(
            cli, EXIT_FAILED,
            "The broker on this machine is running, but has no "
            "controller. Start the other brokers. If most of them "
            "have permanently lost their disks, run `flotilla "
            "cluster force-recover` on one that still has its disk.");
    }
}

pid_t local_process(const char *data)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    int fd = connect_to(data);
    if (fd < 0) {
        return 0;
    }
    bool known = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
    close(fd);
    return known ? peer.pid : 0;
}

/* Collects the failed checks, from lines like "[-]registered failed: why". */
static json_t *reasons_of(char *answer)
{
    json_t *reasons = json_array();
    char *rest = NULL;
    for (char *line = strtok_r(answer, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        if (strncmp(line, "[-]", 3) == 0) {
            json_array_append_new(reasons, output_text(line + 3));
        }
    }
    return reasons;
}

static int print_result(const struct cli *cli, bool ready, bool well,
                        json_t *reasons)
{
    const char *what = ready ? "ready" : "healthy";
    size_t i;
    json_t *reason;
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(
            json_pack("{s:b, s:O}", what, well, "reasons", reasons));
    } else if (well) {
        printf("%s\n", what);
    } else {
        json_array_foreach(reasons, i, reason)
        {
            printf("not %s: %s\n", what, json_string_value(reason));
        }
        printf(
            "next step: Read this broker's log, and run `flotilla cluster "
            "health` to check the other brokers.\n");
    }
    json_decref(reasons);
    return well ? EXIT_DONE : EXIT_FAILED;
}

/* The reason to report when no broker listens on the socket. */
static json_t *not_running_reasons(const char *data)
{
    char why[LIMIT_PATH + 256];
    snprintf(why, sizeof why,
             "no broker is running on the data directory %.4000s (%s); specify "
             "the directory with --config FILE or -D log.dirs=DIR",
             data, strerror(errno));
    json_t *reasons = json_array();
    json_array_append_new(reasons, output_text(why));
    return reasons;
}

bool local_find(const struct cli *cli, char data[LIMIT_PATH])
{
    char *told = config_load_data(cli);
    snprintf(data, LIMIT_PATH, "%s", told != NULL ? told : usual[0]);
    int fd = connect_to(data);
    size_t n = sizeof usual / sizeof *usual;
    if (told != NULL) {
        n = strcmp(told, usual[0]) == 0 ? IMAGE_DIRS : 0;
    }
    for (size_t i = 1; fd < 0 && i < n; i++) {
        fd = connect_to(usual[i]);
        if (fd >= 0) {
            snprintf(data, LIMIT_PATH, "%s", usual[i]);
        }
    }
    mem_free(told);
    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

char *local_data_directory(const struct cli *cli)
{
    char *told = config_load_data(cli);
    if (told != NULL || access(IMAGE_SCRIPT, F_OK) != 0) {
        return told;
    }
    const char *found = NULL;
    int n_found = 0;
    for (size_t i = 0; i < IMAGE_DEFAULTS; i++) {
        char path[LIMIT_PATH];
        snprintf(path, sizeof path, "%s/meta.properties", usual[i]);
        if (access(path, F_OK) == 0) {
            found = usual[i];
            n_found++;
        }
    }
    return n_found == 1 ? mem_strdup(found) : NULL;
}

int local_health_run(const struct cli *cli)
{
    bool ready = cli_has(cli, "ready");
    char data[LIMIT_PATH];
    if (!local_find(cli, data)) {
        return print_result(cli, ready, false, not_running_reasons(data));
    }
    struct buffer answer = {0};
    json_t *reasons;
    bool well = false;
    if (local_get(data, ready ? "/readyz?verbose" : "/healthz?verbose",
                  &answer)) {
        well = strncmp((const char *)answer.data, "200 ", 4) == 0;
        reasons = reasons_of((char *)answer.data);
    } else {
        reasons = json_array();
        json_array_append_new(
            reasons,
            output_text("the broker did not respond to the health check"));
    }
    buffer_free(&answer);
    return print_result(cli, ready, well, reasons);
}
