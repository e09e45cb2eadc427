/* The spellings of Kafka's tools and of rpk. The parser consults them only for
 * a word that it would otherwise reject, so an alias never changes the meaning
 * of a valid command line. Help and completions do not show them. */
#ifndef TOOLS_CLI_ALIASES_H
#define TOOLS_CLI_ALIASES_H

#include "tools/cli/cli.h"

/* Whether `word` is in a list such as "a|b". */
bool aliases_list_has(const char *list, const char *word);

/* ---- commands (command_aliases.c) ---------------------------------------- */
#define ALIAS_NAME_SIZE 128
struct command_match {
    const struct command *command; /* NULL: none */
    int n_words;                   /* that name it, from argv[1] on */
    int action;         /* the index of a flag such as --list, or 0 */
    const char *advice; /* without a command: what to run instead, or NULL */
    char noun[ALIAS_NAME_SIZE]; /* our spelling of argv[1] */
};
struct command_match command_aliases_find(const struct command *commands,
                                          int argc, char **argv);
/* The command whose name is a typo away from the words, or NULL. */
const struct command *command_aliases_nearest(const struct command *commands,
                                              int argc, char **argv);

/* ---- options (option_aliases.c) ------------------------------------------ */
enum alias_kind {
    ALIAS_RENAME,   /* `text` is the option */
    ALIAS_LIST,     /* likewise, repeated for each comma-separated item */
    ALIAS_FIXED,    /* a flag that gives the option `text` the `value` */
    ALIAS_TIME,     /* the option `text`, with @ before the value */
    ALIAS_ARGUMENT, /* its value is an argument */
    ALIAS_IGNORED,  /* a flag that asks for what the command does anyway */
    ALIAS_ENTITY,   /* a part of kafka-configs.sh's --entity-* options */
    ALIAS_ADVICE    /* an error; `text` says what to write instead */
};
#define ALIASES_QUOTA_ADVICE                                                  \
    "For quotas, use `flotilla quota` with --user, --client-id or --ip. For " \
    "passwords, use `flotilla user`"
struct option_alias {
    const char *commands; /* a list; NULL: every command that has the option */
    const char *names;    /* a list, with their dashes */
    enum alias_kind kind;
    const char *text, *value;
};
/* `name` has its dashes. Returns NULL if it is no alias in this command. */
const struct option_alias *option_aliases_find(const struct command *command,
                                               const char *name);
/* The option that is a typo away from `name`, or NULL. */
const char *option_aliases_nearest(const struct command *command,
                                   const char *name);
/* What to write in place of this -X key of another tool, or NULL. */
const char *option_aliases_property_advice(const char *key);

/* ---- ACLs (acl_aliases.c) ------------------------------------------------ */
/* If argv has the options of kafka-acls.sh or rpk for adding or removing ACLs,
 * prints the equivalent commands on standard error, and returns true. */
bool acl_aliases_suggest(const struct command *command, int argc, char **argv);

#endif
