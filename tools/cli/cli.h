/* The command line: one table of commands drives dispatch, parsing and help.
 * A command names its options; what the user gave is asked for by name. */
#ifndef TOOLS_CLI_CLI_H
#define TOOLS_CLI_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdnoreturn.h>

enum exit_status {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_USAGE = 2,
    EXIT_NOT_FOUND = 3,
    EXIT_REFUSED = 4, /* unsafe */
    EXIT_PARTLY = 5,
    EXIT_CONFLICT = 6,
    EXIT_TIMED_OUT = 124
};

struct cli_option {
    const char *name; /* "partitions"; NULL ends the list */
    char letter;      /* 'p', 0: none */
    const char *arg;  /* what to show for its value; NULL: a flag */
    const char *help;
};

/* Options that several commands share. */
#define CLI_CLIENT_OPTIONS                                                 \
    {"bootstrap-server", 'b', "HOST:PORT[,...]",                           \
     "bootstrap brokers (default: FLOTILLA_BOOTSTRAP_SERVER, the current " \
     "profile's, or localhost:9092)"},                                     \
        {"profile", 0, "NAME",                                             \
         "connection profile (default: FLOTILLA_PROFILE)"},                \
        {"property", 'X', "KEY=VALUE", "set a librdkafka property"},       \
    {                                                                      \
        "command-config", 0, "FILE",                                       \
            "client properties file, with Java's or librdkafka's names"    \
    }
#define CLI_OUTPUT_OPTION                                 \
    {                                                     \
        "output", 'o', "table|wide|json", "output format" \
    }
#define CLI_CONFIRM_OPTIONS                                               \
    {"yes", 'y', NULL, "do not prompt for confirmation"},                 \
    {                                                                     \
        "dry-run", 0, NULL, "show what would be done, and change nothing" \
    }
/* Of a change that can be undone: scripts may say --yes to every one. */
#define CLI_UNASKED_OPTIONS                                               \
    {"yes", 'y', NULL, "ignored; this command does not prompt"},          \
    {                                                                     \
        "dry-run", 0, NULL, "show what would be done, and change nothing" \
    }
#define CLI_WAIT_OPTION                              \
    {                                                \
        "wait", 0, "SECONDS", "timeout (default 30)" \
    }

#define CLI_SOME (-1) /* one argument or more */
#define CLI_ANY (-2)

struct cli;
struct command {
    const char *name;      /* "topic create", "server" */
    const char *arguments; /* "NAME", "" */
    int n_arguments;       /* exactly; CLI_SOME, CLI_ANY */
    const char *summary;   /* one line */
    const char *more;      /* below the options; NULL: nothing */
    const struct cli_option *options;
    int (*run)(struct cli *cli); /* gives the exit status */
};

struct cli_status {
    enum exit_status status;
    const char *text; /* NULL ends the list */
};
extern const struct cli_status cli_statuses[];

/* NULL if the command has no such option. */
const struct cli_option *cli_find_option(const struct command *command,
                                         const char *name);
/* The commit that this binary is of. */
const char *cli_commit(void);
/* What the client layer adds to each command that has CLI_CLIENT_OPTIONS. Any
 * member may be NULL. */
struct cli_client {
    void (*configure)(struct cli *cli);             /* before the command */
    void (*explain_failure)(const struct cli *cli); /* after it has failed */
    void (*name_cluster)(const struct cli *cli, char *text, size_t size);
};
/* Parses and runs `commands` (ended by name NULL) on main's arguments. */
int cli_main(const struct command *commands, struct cli_client client, int argc,
             char **argv);
const char *cli_command_name(const struct cli *cli);

/* ---- for the commands ---------------------------------------------------- */
const struct command *cli_commands(const struct cli *cli); /* all of them */
int cli_n_arguments(const struct cli *cli);
const char *cli_argument(const struct cli *cli, int i);
/* A copy with `*argument` as its only argument; mem_free is the caller's. */
struct cli *cli_with_argument(const struct cli *cli, char **argument);
/* A copy without any other option, to be freed with cli_free. */
struct cli *cli_with_only(const struct cli *cli, const char *option);
void cli_free(struct cli *cli);
/* Calls `run` with each argument as the only one, or once if there is none.
 * Stops at a timeout. Of several calls, each that succeeds is followed by
 * `on_success`. Returns EXIT_PARTLY if only some succeed. */
int cli_each_argument(struct cli *cli, int (*run)(struct cli *cli),
                      void (*on_success)(void));
/* For a CLI_ANY command that takes arguments, or the option in their place;
 * ends the process with EXIT_USAGE otherwise. */
void cli_arguments_or(const struct cli *cli, const char *option);
bool cli_has(const struct cli *cli, const char *option);
/* The last value given, or `otherwise`. */
const char *cli_value(const struct cli *cli, const char *option,
                      const char *otherwise);
/* The `i`th value of an option that may be repeated; NULL: no more. */
const char *cli_value_at(const struct cli *cli, const char *option, int i);
/* As if it had been given at this place among all options; copies `value`. */
void cli_insert(struct cli *cli, int at, const char *option, const char *value);
/* Ends the process with EXIT_USAGE when the option has two values that differ:
 * where it names what is read or changed, no one of them is meant alone. */
void cli_once(const struct cli *cli, const char *option);
/* Says on standard error which one counts when the option has two values that
 * differ. */
void cli_tell_twice(const struct cli *cli, const char *option);
/* A whole number in [min, max]; ends the process with EXIT_USAGE else. */
int64_t cli_number(const struct cli *cli, const char *option, int64_t otherwise,
                   int64_t min, int64_t max);
/* Splits "key=value" (in the option's value) in two; the key is copied to
 * `key`. Ends the process with EXIT_USAGE when there is no `=`. */
const char *cli_key_value(const struct cli *cli, const char *option,
                          const char *text, char *key, size_t key_size);

/* What an escape in a value stands for (\n, \t, \r, \0, \\, \xNN): gives how
 * many characters it has, 0 where none begins. */
size_t cli_escape(const char *text, char *out);

int64_t cli_now_ms(void); /* monotonic */

enum cli_output { OUTPUT_TABLE, OUTPUT_WIDE, OUTPUT_JSON };
/* -o, or table; ends the process with EXIT_USAGE for another word. */
enum cli_output cli_output(const struct cli *cli);

/* Whether to go on with what cannot be undone: --yes or --dry-run say so, else
 * the question ("Delete 2 topics?") is asked on a terminal, below the cluster's
 * name. False: exit with EXIT_REFUSED, a sentence was printed. */
bool cli_confirmed(const struct cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Like cli_now_ms, but stands still while cli_confirmed waits for the user. */
int64_t cli_active_ms(void);

/* Ends the process with EXIT_USAGE when an argument is there twice. */
void cli_distinct(const struct cli *cli);
/* The first few arguments, for a prompt. The text lasts until the exit. */
const char *cli_argument_names(const struct cli *cli);

/* "flotilla topic create: sentence" on stderr. Gives `status`. */
int cli_fail(const struct cli *cli, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* fprintf for text that contains names: all control characters are written out,
 * line ends too. */
void cli_print(FILE *to, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* From now on `to` writes such lines. */
void cli_complaints_to(void (*to)(const char *line));
/* The same with the hint at --help, and the end. */
noreturn void cli_usage(const struct cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Writes out what was printed so far. True: that cannot be written; the
 * command ends then, and how is told behind its end (a pipe whose reader is
 * gone is no error, it ends by SIGPIPE as others do). */
bool cli_output_fails(void);

#endif
