#include "tools/cli/cli.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/feature_level.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "config/keys.h"
#include "tools/cli/aliases.h"
#include "tools/cli/interrupt.h"
#include "tools/version.h"
#include "tools/commit.h"
#include "tools/cli/units.h"

/* Options of one call: more than that many values is a slip. */
#define VALUES_MAX 256

struct cli_given {
    const char *option;
    const char *value; /* NULL: a flag */
    char *copy;        /* of an inserted value, else NULL */
};

struct cli {
    const struct command *all;
    const struct command *command;
    struct cli_client client;
    int n_given;
    struct cli_given given[VALUES_MAX];
    int n_arguments;
    char **arguments;
};

/* ---- what was given ------------------------------------------------------ */

const struct command *cli_commands(const struct cli *cli)
{
    return cli->all;
}

int cli_n_arguments(const struct cli *cli)
{
    return cli->n_arguments;
}

const char *cli_argument(const struct cli *cli, int i)
{
    return i < cli->n_arguments ? cli->arguments[i] : NULL;
}

struct cli *cli_with_argument(const struct cli *cli, char **argument)
{
    struct cli *copy = mem_alloc(sizeof *copy);
    *copy = *cli;
    copy->arguments = argument;
    copy->n_arguments = 1;
    return copy;
}

struct cli *cli_with_only(const struct cli *cli, const char *option)
{
    const char *value;
    struct cli *copy = mem_alloc(sizeof *copy);
    *copy = *cli;
    copy->n_given = 0;
    for (int i = 0; (value = cli_value_at(cli, option, i)) != NULL; i++) {
        cli_insert(copy, i, option, value);
    }
    return copy;
}

void cli_free(struct cli *cli)
{
    for (int i = 0; i < cli->n_given; i++) {
        mem_free(cli->given[i].copy);
    }
    mem_free(cli);
}

int cli_each_argument(struct cli *cli, int (*run)(struct cli *cli),
                      void (*on_success)(void))
{
    char **all = cli->arguments;
    int n = cli->n_arguments, failure = EXIT_DONE;
    bool any_done = false;
    if (n <= 1) {
        return run(cli);
    }
    cli_distinct(cli);
    cli->n_arguments = 1;
    for (int i = 0; i < n; i++) {
        cli->arguments = all + i;
        int status = run(cli);
        if (status == EXIT_DONE) {
            any_done = true;
            on_success();
        }
        failure = status != EXIT_DONE ? status : failure;
        if (status == EXIT_TIMED_OUT && i + 1 < n) {
            cli_fail(cli, status, "Stopped before %s.", all[i + 1]);
            break;
        }
    }
    cli->arguments = all;
    cli->n_arguments = n;
    return failure != EXIT_DONE && failure != EXIT_TIMED_OUT && any_done
               ? EXIT_PARTLY
               : failure;
}

void cli_arguments_or(const struct cli *cli, const char *option)
{
    if (cli_has(cli, option) && cli->n_arguments > 0) {
        cli_usage(cli, "Expected no arguments, but got %d argument(s).",
                  cli->n_arguments);
    }
    if (!cli_has(cli, option) && cli->n_arguments == 0) {
        cli_usage(cli, "Expected %s or --%s, but got 0 argument(s).",
                  cli->command->arguments, option);
    }
}

const char *cli_value_at(const struct cli *cli, const char *option, int i)
{
    for (int k = 0; k < cli->n_given; k++) {
        if (strcmp(cli->given[k].option, option) == 0 && i-- == 0) {
            return cli->given[k].value != NULL ? cli->given[k].value : "";
        }
    }
    return NULL;
}

void cli_insert(struct cli *cli, int at, const char *option, const char *value)
{
    if (cli->n_given == VALUES_MAX) {
        cli_usage(cli, "Too many options: the limit is %d.", VALUES_MAX);
    }
    ASSERT(at <= cli->n_given);
    memmove(&cli->given[at + 1], &cli->given[at],
            (size_t)(cli->n_given - at) * sizeof cli->given[0]);
    char *copy = mem_strdup(value);
    cli->given[at] = (struct cli_given){option, copy, copy};
    cli->n_given++;
}

bool cli_has(const struct cli *cli, const char *option)
{
    return cli_value_at(cli, option, 0) != NULL;
}

const char *cli_value(const struct cli *cli, const char *option,
                      const char *otherwise)
{
    const char *value;
    for (int i = 0; (value = cli_value_at(cli, option, i)) != NULL; i++) {
        otherwise = value;
    }
    return otherwise;
}

void cli_once(const struct cli *cli, const char *option)
{
    const char *first = cli_value_at(cli, option, 0);
    const char *value;
    for (int i = 1; (value = cli_value_at(cli, option, i)) != NULL; i++) {
        if (strcmp(value, first) != 0) {
            cli_usage(
                cli,
                "--%s was given twice, as %s and %s. Specify only one value.",
                option, first, value);
        }
    }
}

void cli_tell_twice(const struct cli *cli, const char *option)
{
    const char *first = cli_value_at(cli, option, 0);
    const char *last = cli_value(cli, option, NULL);
    if (first != NULL && strcmp(first, last) != 0) {
        cli_fail(cli, EXIT_DONE,
                 "--%s was given twice: using %s and ignoring %s.", option,
                 last, first);
    }
}

int64_t cli_number(const struct cli *cli, const char *option, int64_t otherwise,
                   int64_t min, int64_t max)
{
    const char *text = cli_value(cli, option, NULL);
    if (text == NULL) {
        return otherwise;
    }
    char *end;
    errno = 0;
    long long v = strtoll(text, &end, 10);
    if (end == text || *end != '\0' || errno != 0 || v < min || v > max) {
        cli_usage(cli,
                  "--%s %s: expected an integer from %" PRId64 " to %" PRId64
                  ".",
                  option, text, min, max);
    }
    return v;
}

const char *cli_key_value(const struct cli *cli, const char *option,
                          const char *text, char *key, size_t key_size)
{
    const char *equals = strchr(text, '=');
    size_t n = equals != NULL ? (size_t)(equals - text) : 0;
    if (n == 0 || n >= key_size) {
        const struct cli_option *o = cli->command->options;
        while (o->name != NULL && strcmp(o->name, option) != 0) {
            o++;
        }
        cli_usage(cli, "--%s %s: expected %s.", option, text,
                  o->arg != NULL ? o->arg : "KEY=VALUE");
    }
    memcpy(key, text, n);
    key[n] = '\0';
    return equals + 1;
}

size_t cli_escape(const char *text, char *out)
{
    static const char letters[] = "ntr0\\";
    static const char meant[] = "\n\t\r\0\\";
    const char *letter =
        text[0] == '\\' && text[1] != '\0' ? strchr(letters, text[1]) : NULL;
    if (letter != NULL) {
        *out = meant[letter - letters];
        return 2;
    }
    if (text[0] == '\\' && text[1] == 'x' && isxdigit((unsigned char)text[2]) &&
        isxdigit((unsigned char)text[3])) {
        char digits[3] = {text[2], text[3], '\0'};
        *out = (char)strtol(digits, NULL, 16);
        return 4;
    }
    return 0;
}

int64_t cli_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

enum cli_output cli_output(const struct cli *cli)
{
    const char *text = cli_value(cli, "output", "table");
    if (strcmp(text, "json") == 0) {
        return OUTPUT_JSON;
    }
    if (strcmp(text, "wide") == 0) {
        return OUTPUT_WIDE;
    }
    if (strcmp(text, "table") != 0) {
        cli_usage(cli, "--output %s: expected table, wide or json.", text);
    }
    return OUTPUT_TABLE;
}

const char *cli_command_name(const struct cli *cli)
{
    return cli->command->name;
}

/* ---- errors -------------------------------------------------------------- */

static void (*complaints_to)(const char *line);

void cli_complaints_to(void (*to)(const char *line))
{
    complaints_to = to;
}

/* Writes out all control characters but those in `kept`. */
static char *escaped(const char *text, const char *kept)
{
    char *out = mem_alloc(4 * strlen(text) + 1), *end = out;
    size_t size = strlen(text), n_control = 0; /* bytes left to escape */
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)text[i];
        uint32_t code;
        if (n_control == 0 && strchr(kept, c) == NULL) {
            n_control = utf8_control_size(text + i, size - i, &code);
        }
        if (n_control == 0) {
            *end++ = text[i];
        } else {
            end += snprintf(end, 5, c == '\r' ? "\\r" : "\\x%02x", c);
            n_control--;
        }
    }
    *end = '\0';
    return out;
}

/* mem_free is the caller's. */
__attribute__((format(printf, 1, 0))) static char *sentence(const char *format,
                                                            va_list args,
                                                            const char *kept)
{
    va_list again;
    va_copy(again, args);
    int size = vsnprintf(NULL, 0, format, again);
    va_end(again);
    ASSERT(size >= 0);
    char *text = mem_alloc((size_t)size + 1);
    vsnprintf(text, (size_t)size + 1, format, args);
    char *plain = escaped(text, kept);
    mem_free(text);
    return plain;
}

void cli_print(FILE *to, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = sentence(format, args, "");
    va_end(args);
    fputs(text, to);
    mem_free(text);
}

__attribute__((format(printf, 2, 0))) static void complain(
    const struct cli *cli, const char *format, va_list args)
{
    char *text = sentence(format, args, "\n\t");
    if (complaints_to != NULL) {
        char line[2 * LIMIT_LOG_LINE];
        snprintf(line, sizeof line, "flotilla %s: %s", cli->command->name,
                 text);
        complaints_to(line);
    } else {
        fflush(stdout);
        fprintf(stderr, "flotilla %s: %s\n", cli->command->name, text);
    }
    mem_free(text);
}

int cli_fail(const struct cli *cli, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    complain(cli, format, args);
    va_end(args);
    return status;
}

noreturn void cli_usage(const struct cli *cli, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    complain(cli, format, args);
    va_end(args);
    fprintf(stderr, "Run `flotilla %s --help` for usage.\n",
            cli->command->name);
    exit(EXIT_USAGE);
}

void cli_distinct(const struct cli *cli)
{
    for (int i = 0; i < cli->n_arguments; i++) {
        for (int k = 0; k < i; k++) {
            if (strcmp(cli->arguments[i], cli->arguments[k]) == 0) {
                cli_usage(cli, "The argument %s was given twice.",
                          cli->arguments[i]);
            }
        }
    }
}

static int64_t prompts_ms;

int64_t cli_active_ms(void)
{
    return cli_now_ms() - prompts_ms;
}

bool cli_confirmed(const struct cli *cli, const char *format, ...)
{
    char answer[16] = "";
    va_list args;
    if (cli_has(cli, "yes") || cli_has(cli, "dry-run")) {
        return true;
    }
    if (!isatty(STDIN_FILENO)) {
        cli_fail(cli, EXIT_REFUSED,
                 "This operation cannot be undone, and standard input is not a "
                 "terminal to prompt on. Add --yes to confirm it, or --dry-run "
                 "to preview it.");
        return false;
    }
    /* beside the output, which may be a file or a pipe */
    fflush(stdout);
    va_start(args, format);
    char *question = sentence(format, args, "");
    va_end(args);
    char cluster[1024] = "";
    if (cli->client.name_cluster != NULL) {
        cli->client.name_cluster(cli, cluster, sizeof cluster);
    }
    char *name = escaped(cluster, "");
    fprintf(stderr, "%s%s%s [y/N] ", name, name[0] != '\0' ? "\n" : "",
            question);
    mem_free(name);
    mem_free(question);
    int64_t asked_ms = cli_now_ms();
    bool yes = fgets(answer, sizeof answer, stdin) != NULL &&
               (answer[0] == 'y' || answer[0] == 'Y');
    prompts_ms += cli_now_ms() - asked_ms;
    if (!yes) {
        cli_fail(cli, EXIT_REFUSED, "Cancelled. Nothing was changed.");
    }
    return yes;
}

/* Why standard output could not be written; the command's, as stdout is. */
static int output_errno;

bool cli_output_fails(void)
{
    int before = ferror(stdout) != 0 ? errno : 0; /* of what failed just now */
    errno = 0;
    if (fflush(stdout) == 0 && ferror(stdout) == 0) {
        return false;
    }
    if (output_errno == 0) {
        output_errno = errno != 0 ? errno : before;
    }
    return true;
}

static bool reader_is_gone(void)
{
    struct pollfd fd = {.fd = STDOUT_FILENO, .events = POLLOUT};
    return output_errno == EPIPE ||
           (poll(&fd, 1, 0) == 1 && (fd.revents & POLLERR) != 0);
}

static int output_status(int status)
{
    if (!cli_output_fails()) {
        return status;
    }
    if (interrupt_cut_output()) {
        fprintf(stderr,
                "flotilla: Interrupted while standard output was blocked. The "
                "output is incomplete.\n");
        return EXIT_FAILED;
    }
    if (reader_is_gone()) { /* `| head` has enough: end as others do */
        signal(SIGPIPE, SIG_DFL);
        raise(SIGPIPE);
    }
    fprintf(stderr, "flotilla: Cannot write to standard output%s%s.\n",
            output_errno != 0 ? ": " : "",
            output_errno != 0 ? strerror(output_errno) : "");
    return EXIT_FAILED;
}

const struct cli_status cli_statuses[] = {{EXIT_DONE, "success"},
                                          {EXIT_FAILED, "failure"},
                                          {EXIT_USAGE, "invalid usage"},
                                          {EXIT_NOT_FOUND, "not found"},
                                          {EXIT_REFUSED, "rejected as unsafe"},
                                          {EXIT_PARTLY, "partial success"},
                                          {EXIT_CONFLICT, "condition failed"},
                                          {EXIT_TIMED_OUT, "timeout"},
                                          {0, NULL}};

/* ---- help ---------------------------------------------------------------- */

#define WIDTH 80
#define HELP_COLUMN 39 /* where an option's text begins */

/* Goes on in the next line at HELP_COLUMN when the text is too long. */
static void print_option_help(const char *text)
{
    while (strlen(text) > WIDTH - HELP_COLUMN) {
        size_t n = WIDTH - HELP_COLUMN;
        while (n > 0 && text[n] != ' ') {
            n--;
        }
        if (n == 0) {
            break; /* one long word */
        }
        printf("%.*s\n%*s", (int)n, text, HELP_COLUMN, "");
        text += n + 1;
    }
    printf("%s\n", text);
}

/* Whether the arguments are the command line of another program. They then
 * follow all options, and are passed on unchecked. */
static bool runs_program(const struct command *c)
{
    return strncmp(c->arguments, "[-- ", 4) == 0;
}

static void print_command_help(const struct command *c)
{
    printf("Usage: flotilla %s%s%s%s%s\n\n%s\n\nOptions:\n", c->name,
           runs_program(c) ? " [options]" : "",
           c->arguments[0] != '\0' ? " " : "", c->arguments,
           runs_program(c) ? "" : " [options]", c->summary);
    for (const struct cli_option *o = c->options; o->name != NULL; o++) {
        char left[64];
        char letter[4] = "   ";
        if (o->letter != 0) {
            snprintf(letter, sizeof letter, "-%c,", o->letter);
        }
        snprintf(left, sizeof left, "%s --%s%s%s", letter, o->name,
                 o->arg != NULL ? " " : "", o->arg != NULL ? o->arg : "");
        if (strlen(left) > 36) {
            printf("  %s\n%*s", left, HELP_COLUMN, "");
        } else {
            printf("  %-36s ", left);
        }
        print_option_help(o->help);
    }
    printf("  -h, --help                           show this help\n");
    if (c->more != NULL) {
        printf("\n%s", c->more);
    }
}

static void print_help(const struct command *commands)
{
    printf(
        "Usage: flotilla COMMAND [options]\n\n"
        "A Kafka-compatible event-streaming cluster.\n\nCommands:\n");
    for (const struct command *c = commands; c->name != NULL; c++) {
        char left[64];
        snprintf(left, sizeof left, "%s %s", c->name, c->arguments);
        printf("  %-29s %s\n", left, c->summary);
    }
    printf(
        "\nSee `flotilla COMMAND --help` for options, and `flotilla "
        "--version`.\nExit status:");
    int at = 12;
    for (const struct cli_status *s = cli_statuses; s->text != NULL; s++) {
        char text[40];
        int n = snprintf(text, sizeof text, " %d %s%s", s->status, s->text,
                         s[1].text != NULL ? "," : ".");
        if (at + n >= WIDTH) {
            printf("\n ");
            at = 1;
        }
        printf("%s", text);
        at += n;
    }
    putchar('\n');
}

/* ---- parsing ------------------------------------------------------------- */

static int n_options(const struct command *c)
{
    int n = 0;
    while (c->options[n].name != NULL) {
        n++;
    }
    return n;
}

const struct cli_option *cli_find_option(const struct command *c,
                                         const char *name)
{
    for (const struct cli_option *o = c->options; o->name != NULL; o++) {
        if (strcmp(o->name, name) == 0) {
            return o;
        }
    }
    return NULL;
}

#define SHORT_MAX 160 /* of getopt's string: ":p:..." */

/* What getopt_long knows the options by: their number plus one; --help's is
 * `n` + 1. */
static void tell_getopt(const struct cli_option *options, int n,
                        struct option *longs, char *shorts)
{
    *shorts++ = ':'; /* errors are told here */
    for (int i = 0; i < n; i++) {
        int arg = options[i].arg != NULL ? required_argument : no_argument;
        longs[i] = (struct option){options[i].name, arg, NULL, i + 1};
        if (options[i].letter != 0) {
            *shorts++ = options[i].letter;
            *shorts = ':';
            shorts += arg == required_argument;
        }
    }
    longs[n] = (struct option){"help", no_argument, NULL, n + 1};
    strcpy(shorts, "h");
}

/* An abbreviation that an earlier release accepted, such as --pro, must not
 * become ambiguous through one of these. */
static const char *const newer_options[] = {
    "latest", "min-faults", "profile", "repeat-for", "unused", NULL};
#define ABBREVIATIONS_MAX 32

static bool is_newer_option(const char *name)
{
    const char *const *newer = newer_options;
    while (*newer != NULL && strcmp(*newer, name) != 0) {
        newer++;
    }
    return *newer != NULL;
}

/* Adds those abbreviations to the `n` options in `longs` as exact names. */
static void keep_abbreviations(struct option *longs, int n, struct arena *arena)
{
    int end = n;
    for (int i = 0; i < n; i++) {
        const char *name = longs[i].name;
        for (size_t length = 1; is_newer_option(name) && length < strlen(name);
             length++) {
            int n_older = 0, older = 0;
            for (int k = 0; k < n; k++) {
                if (!is_newer_option(longs[k].name) &&
                    strncmp(longs[k].name, name, length) == 0) {
                    n_older++;
                    older = k;
                }
            }
            if (n_older == 1) {
                ASSERT(end < n + ABBREVIATIONS_MAX);
                longs[end] = longs[older];
                longs[end++].name =
                    arena_printf(arena, "%.*s", (int)length, name);
            }
        }
    }
}

/* getopt gives a letter for a short option. */
static int option_number(const struct cli_option *options, int n, int code)
{
    for (int i = 0; i < n; i++) {
        if (options[i].letter != 0 && options[i].letter == code) {
            return i;
        }
    }
    return code == 'h' ? n : code - 1;
}

/* -p=3 is -p 3, as many write it; but the = of -K=> or -K= belongs to what is
 * meant. */
static const char *value_of(char **argv)
{
    bool attached = optarg != argv[optind - 1];
    bool dropped = attached && strncmp(argv[optind - 1], "--", 2) != 0 &&
                   optarg[0] == '=' && strchr("=>", optarg[1]) == NULL;
    return optarg + dropped;
}

static noreturn void refuse_option(const struct cli *cli, char **argv, int code)
{
    char letter[3] = {'-', (char)optopt, '\0'};
    bool is_letter = optopt >= '!';
    cli_usage(cli, "%s: %s.", is_letter ? letter : argv[optind - 1],
              code == ':'                ? "missing argument"
              : is_letter || optopt == 0 ? "unknown option"
                                         : "this option takes no value");
}

/* Kafka's protocol has no room for a longer name; brokers hang up on it. */
#define WORD_MAX INT16_MAX

static void check_length(const struct cli *cli, const char *word)
{
    if (strlen(word) > WORD_MAX) {
        cli_usage(cli,
                  "The name \"%.20s...\" is too long: it has %zu characters, "
                  "and the limit is %d.",
                  word, strlen(word), WORD_MAX);
    }
}

/* `topic alter t k=v` */
static void refuse_bare_setting(const struct cli *cli)
{
    int wanted = cli->command->n_arguments;
    bool has_extra = cli->n_arguments > (wanted >= 0 ? wanted : 1);
    const char *extra = has_extra ? cli->arguments[cli->n_arguments - 1] : NULL;
    for (int i = 0; extra != NULL && i < n_options(cli->command); i++) {
        const struct cli_option *o = &cli->command->options[i];
        if (o->letter == 'c' && strcmp(o->name, "config") == 0 &&
            strchr(extra, '=') != NULL) {
            cli_usage(cli,
                      "Pass configuration settings with -c, as in -c %.200s.",
                      extra);
        }
    }
}

/* Kafka's `--topic t:0,1` */
static void refuse_topic_with_partitions(const struct cli *cli)
{
    const char *topic = cli_value(cli, "topic", "");
    const char *colon = strchr(topic, ':');
    if (colon != NULL && cli_find_option(cli->command, "partition") != NULL) {
        cli_usage(cli,
                  "--topic %.300s: write --topic %.*s, and --partition for "
                  "each partition.",
                  topic, (int)(colon - topic), topic);
    }
}

static void check_arguments(const struct cli *cli)
{
    int wanted = cli->command->n_arguments;
    refuse_topic_with_partitions(cli);
    refuse_bare_setting(cli);
    if (wanted == CLI_SOME ? cli->n_arguments == 0
                           : wanted >= 0 && cli->n_arguments != wanted) {
        cli_usage(cli, "Expected %s, but got %d argument(s).",
                  wanted == 0 ? "no arguments" : cli->command->arguments,
                  cli->n_arguments);
    }
    for (int i = 0; i < cli->n_arguments; i++) {
        check_length(cli, cli->arguments[i]);
        if (cli->arguments[i][0] == '\0') {
            cli_usage(cli, "Expected %s, but an argument is empty.",
                      cli->command->arguments);
        }
    }
    check_length(cli, cli_value(cli, "group", ""));
    check_length(cli, cli_value(cli, "topic", ""));
}

/* The words that parsing adds or rewrites, until the process ends. */
static struct arena parsed_words;

const char *cli_argument_names(const struct cli *cli)
{
    enum { SHOWN = 5 };
    const char *text = "";
    for (int i = 0; i < cli->n_arguments && i < SHOWN; i++) {
        text = arena_printf(&parsed_words, "%s%s%s", text, i > 0 ? ", " : "",
                            cli->arguments[i]);
    }
    return cli->n_arguments <= SHOWN
               ? text
               : arena_printf(&parsed_words, "%s and %d more", text,
                              cli->n_arguments - SHOWN);
}

static void add_given(struct cli *cli, const char *option, const char *value)
{
    if (cli->n_given == VALUES_MAX) {
        cli_usage(cli, "Too many options: the limit is %d.", VALUES_MAX);
    }
    cli->given[cli->n_given++] = (struct cli_given){option, value, NULL};
}

/* Adds a value for an option, or an argument if `option` is NULL. */
static void add_aliased(struct cli *cli, const char *option, const char *value)
{
    if (option != NULL) {
        add_given(cli, option, value);
    } else if (cli->n_arguments == VALUES_MAX) {
        cli_usage(cli, "Too many options: the limit is %d.", VALUES_MAX);
    } else {
        cli->arguments[cli->n_arguments++] = arena_strdup(&parsed_words, value);
    }
}

/* As in kafka-configs.sh, brackets keep the commas of a value: a=[x,y],b=z. */
static void add_items(struct cli *cli, const char *option, const char *list)
{
    char *item = arena_strdup(&parsed_words, list), *end = item;
    bool bracketed = false;
    for (const char *at = list; *at != '\0'; at++) {
        if (bracketed ? *at == ']' : *at == '[' && at > list && at[-1] == '=') {
            bracketed = !bracketed;
        } else if (*at == ',' && !bracketed) {
            *end++ = '\0';
            add_aliased(cli, option, item);
            item = end;
        } else {
            *end++ = *at;
        }
    }
    *end = '\0';
    add_aliased(cli, option, item);
}

/* Consumes the value of an alias, which getopt does not know to have one. */
static const char *alias_value(const struct cli *cli, const char *word,
                               bool wanted, int argc, char **argv)
{
    const char *equals = strchr(word, '=');
    if (!wanted && equals != NULL) {
        cli_usage(cli, "%s: this option takes no value.", word);
    }
    if (wanted && equals == NULL && optind >= argc) {
        cli_usage(cli, "%s: missing argument.", word);
    }
    return !wanted ? NULL : equals != NULL ? equals + 1 : argv[optind++];
}

static void take_alias(struct cli *cli, const struct option_alias *a,
                       const char *word, int argc, char **argv)
{
    bool is_flag = a->kind == ALIAS_FIXED || a->kind == ALIAS_IGNORED;
    if (a->kind == ALIAS_ADVICE) {
        cli_usage(cli, "%.*s: unknown option. %s.", (int)strcspn(word, "="),
                  word, a->text);
    }
    if (a->kind == ALIAS_RENAME) {
        const struct cli_option *o = cli_find_option(cli->command, a->text);
        ASSERT(o != NULL);
        is_flag = o->arg == NULL;
    }
    const char *value = alias_value(cli, word, !is_flag, argc, argv);
    if (a->kind == ALIAS_LIST) {
        add_items(cli, a->text, value);
    } else if (a->kind == ALIAS_TIME) {
        add_given(cli, a->text, arena_printf(&parsed_words, "@%s", value));
    } else if (a->kind != ALIAS_IGNORED) {
        add_aliased(cli, a->text, a->kind == ALIAS_FIXED ? a->value : value);
    }
}

/* Takes an option that getopt has rejected as an alias, or ends the process.
 * `before` is the optind at which getopt began. */
static void take_unknown(struct cli *cli, int code, int before, int argc,
                         char **argv)
{
    const char *word = argv[optind - 1];
    bool is_long = optopt == 0;
    bool is_lone_letter = optind > before && word[0] == '-' &&
                          word[1] == optopt && optopt != 0 && word[2] == '\0';
    if (code == ':' || (!is_long && !is_lone_letter)) {
        refuse_option(cli, argv, code);
    }
    const char *name =
        arena_printf(&parsed_words, "%.*s", (int)strcspn(word, "="), word);
    const struct option_alias *a = option_aliases_find(cli->command, name);
    if (a != NULL) {
        take_alias(cli, a, word, argc, argv);
        return;
    }
    const char *nearest = option_aliases_nearest(cli->command, name);
    if (is_long && nearest != NULL) {
        cli_usage(cli, "%s: unknown option. Did you mean --%s?", word, nearest);
    }
    refuse_option(cli, argv, code);
}

/* Turns --entity-type and --entity-name into --topic, --group or --node. */
static void resolve_entity(struct cli *cli)
{
    const char *type = cli_value(cli, "entity-type", NULL);
    const char *name = cli_value(cli, "entity-name", NULL);
    if (type == NULL && name == NULL) {
        return;
    }
    type = type != NULL ? type : "";
    if (aliases_list_has("users|clients|ips", type)) {
        cli_usage(cli, "--entity-type %s: " ALIASES_QUOTA_ADVICE ".", type);
    }
    cli_once(cli, "entity-type");
    cli_once(cli, "entity-name");
    const char *option = strcmp(type, "topics") == 0    ? "topic"
                         : strcmp(type, "groups") == 0  ? "group"
                         : strcmp(type, "brokers") == 0 ? "node"
                                                        : NULL;
    if (option == NULL || name == NULL ||
        (name[0] == '\0' && strcmp(option, "node") != 0)) {
        cli_usage(cli,
                  "Select one entity with --topic TOPIC, --group GROUP or "
                  "--node ID, or none for the cluster-wide configuration.");
    }
    if (name[0] != '\0') {
        add_given(cli, option, name);
    }
}

/* Rewrites a setting such as retention.ms=7d with a plain number. Returns NULL
 * if it stays as it is. */
static char *without_unit(const struct cli *cli, const char *setting)
{
    char key[CONFIG_NAME_MAX];
    int64_t number;
    size_t n = strcspn(setting, "=");
    if (setting[n] == '\0' || n >= sizeof key) {
        return NULL;
    }
    const char *value = setting + n + 1;
    snprintf(key, sizeof key, "%.*s", (int)n, setting);
    if (units_convert(key, value, &number)) {
        return arena_printf(&parsed_words, "%s=%" PRId64, key, number);
    }
    if (units_of_key(key) != NULL && isdigit((unsigned char)value[0]) &&
        isalpha((unsigned char)value[strlen(value) - 1])) {
        cli_fail(cli, EXIT_FAILED,
                 "Cannot convert %s to a whole number. The units are %s.",
                 setting, units_of_key(key));
        /* With -D, a key that the broker ignores may have any value. */
        if (cli_find_option(cli->command, "define") == NULL) {
            exit(EXIT_FAILED);
        }
    }
    return NULL;
}

/* Client properties are librdkafka's, and are passed on as they are. */
static void convert_units(struct cli *cli)
{
    for (int i = 0; i < cli->n_given; i++) {
        struct cli_given *g = &cli->given[i];
        const struct cli_option *o = cli_find_option(cli->command, g->option);
        if (o != NULL && o->arg != NULL && strcmp(o->arg, "KEY=VALUE") == 0 &&
            strcmp(o->name, "property") != 0) {
            const char *plain = without_unit(cli, g->value);
            g->value = plain != NULL ? plain : g->value;
        }
    }
    bool takes_settings = strncmp(cli->command->arguments, "[KEY=", 5) == 0;
    for (int i = 0; takes_settings && i < cli->n_arguments; i++) {
        char *plain = without_unit(cli, cli->arguments[i]);
        cli->arguments[i] = plain != NULL ? plain : cli->arguments[i];
    }
}

static void parse(struct cli *cli, int argc, char **argv)
{
    const struct cli_option *options = cli->command->options;
    int n = n_options(cli->command);
    struct option *longs = arena_array(
        &parsed_words, (size_t)n + 2 + ABBREVIATIONS_MAX, sizeof *longs);
    char shorts[1 + SHORT_MAX] = "+"; /* stops at the first argument */
    int code;
    ASSERT(2 * n + 3 <= SHORT_MAX);
    tell_getopt(options, n, longs, shorts + runs_program(cli->command));
    keep_abbreviations(longs, n + 1, &parsed_words);
    cli->arguments = arena_array(&parsed_words, VALUES_MAX + (size_t)argc,
                                 sizeof *cli->arguments);
    optind = 0; /* begins anew */
    for (int before = 1;
         (code = getopt_long(argc, argv, shorts, longs, NULL)) != -1;
         before = optind) {
        if (code == '?' || code == ':') {
            take_unknown(cli, code, before, argc, argv);
            continue;
        }
        int i = option_number(options, n, code);
        if (i == n) {
            print_command_help(cli->command);
            exit(EXIT_DONE);
        }
        add_given(cli, options[i].name,
                  options[i].arg != NULL ? value_of(argv) : NULL);
    }
    while (optind < argc) {
        cli->arguments[cli->n_arguments++] = argv[optind++];
    }
    resolve_entity(cli);
    convert_units(cli);
    if (!runs_program(cli->command)) {
        check_arguments(cli);
    }
}

static int run(const struct command *all, const struct command *command,
               struct cli_client client, int argc, char **argv)
{
    struct cli *cli = mem_zalloc(sizeof *cli);
    cli->all = all;
    cli->command = command;
    if (acl_aliases_suggest(command, argc, argv)) {
        exit(EXIT_USAGE);
    }
    parse(cli, argc, argv);
    if (cli_find_option(command, "profile") != NULL) {
        cli->client = client;
    }
    if (cli->client.configure != NULL) {
        cli->client.configure(cli);
    }
    int status = command->run(cli);
    if (cli->client.explain_failure != NULL &&
        (status == EXIT_FAILED || status == EXIT_PARTLY ||
         status == EXIT_TIMED_OUT)) {
        cli->client.explain_failure(cli);
    }
    cli_free(cli);
    return output_status(status);
}

/* Prints the commands that begin with the word; false: there is none. */
static bool print_verbs(const struct command *commands, const char *noun,
                        FILE *to)
{
    bool any = false;
    size_t n = strlen(noun);
    for (const struct command *c = commands; c->name != NULL; c++) {
        if (strncmp(c->name, noun, n) == 0 && c->name[n] == ' ') {
            fprintf(to, "%sflotilla %s%s%s\n",
                    any ? "       " : "Usage: ", c->name,
                    c->arguments[0] != '\0' ? " " : "", c->arguments);
            any = true;
        }
    }
    return any;
}

static int help_about(const struct command *commands, int argc, char **argv)
{
    struct command_match m = command_aliases_find(commands, argc, argv);
    if (m.command != NULL) {
        print_command_help(m.command);
        return EXIT_DONE;
    }
    if (print_verbs(commands, m.noun, stdout)) {
        return EXIT_DONE;
    }
    fprintf(stderr,
            "flotilla: unknown command \"%s\".\nRun `flotilla --help` to list "
            "the commands.\n",
            argv[1]);
    return EXIT_USAGE;
}

static int unknown_command(const struct command *commands,
                           const struct command_match *m, int argc, char **argv)
{
    const char *first = argv[1];
    if (first[0] == '-') {
        fprintf(stderr,
                "flotilla: the option %s must follow the command: flotilla "
                "COMMAND %s ...\nRun `flotilla --help` to list the commands.\n",
                first, first);
        return EXIT_USAGE;
    }
    bool help = argc > 2 &&
                (strcmp(argv[2], "--help") == 0 || strcmp(argv[2], "-h") == 0);
    const struct command *nearest =
        command_aliases_nearest(commands, argc, argv);
    if (m->advice != NULL || nearest != NULL) {
        bool two = argc > 2 && argv[2][0] != '-';
        fprintf(stderr,
                "flotilla: unknown command \"%s%s%s\". Did you mean `flotilla "
                "%s`?\n",
                first, two ? " " : "", two ? argv[2] : "",
                m->advice != NULL ? m->advice : nearest->name);
        return EXIT_USAGE;
    }
    if (argc > 2 && !help) {
        fprintf(stderr, "flotilla: unknown command \"%s %s\".\n", first,
                argv[2]);
    }
    if (print_verbs(commands, m->noun, help ? stdout : stderr)) {
        return help ? EXIT_DONE : EXIT_USAGE;
    }
    if (argc <= 2 || help) {
        fprintf(stderr, "flotilla: unknown command \"%s\".\n", first);
    }
    fputs("Run `flotilla --help` to list the commands.\n", stderr);
    return EXIT_USAGE;
}

/* Who closed a standard stream would find its lines in the next file that is
 * opened. */
static void keep_standard_streams(void)
{
    int fd;
    do {
        fd = open("/dev/null", O_RDWR);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    close(fd);
}

const char *cli_commit(void)
{
    return FLOTILLA_COMMIT;
}

int cli_main(const struct command *commands, struct cli_client client, int argc,
             char **argv)
{
    keep_standard_streams();
    const char *first = argc > 1 ? argv[1] : "--help";
    bool about = strcmp(first, "--help") == 0 || strcmp(first, "-h") == 0 ||
                 strcmp(first, "help") == 0;
    if (about && argc > 2) {
        return help_about(commands, argc - 1, argv + 1);
    }
    if (about) {
        print_help(commands);
        return argc > 1 ? EXIT_DONE : EXIT_USAGE;
    }
    if (strcmp(first, "--version") == 0 || strcmp(first, "version") == 0) {
        printf("flotilla %s, feature level %d, commit %s\n", FLOTILLA_VERSION,
               LEVEL_NEWEST, cli_commit());
        return EXIT_DONE;
    }
    struct command_match m = command_aliases_find(commands, argc, argv);
    if (m.command == NULL) {
        return unknown_command(commands, &m, argc, argv);
    }
    if (m.action != 0) {
        memmove(&argv[m.action], &argv[m.action + 1],
                (size_t)(argc - m.action - 1) * sizeof *argv);
        argc--;
    }
    argv[m.n_words] = argv[0]; /* getopt skips its first word */
    return run(commands, m.command, client, argc - m.n_words, argv + m.n_words);
}
