/* The tokens of a .proto file and of option values. Pure.
 *
 * Invariant: once the context has an error, the current token is the end, so
 * that every loop over tokens stops. */
#ifndef REGISTRY_PROTOBUF_LEXER_H
#define REGISTRY_PROTOBUF_LEXER_H

#include "registry/protobuf/model.h"

enum pb_token_kind {
    PB_TOKEN_END,
    PB_TOKEN_NAME,
    PB_TOKEN_INTEGER,
    PB_TOKEN_REAL,
    PB_TOKEN_STRING,
    PB_TOKEN_SYMBOL,
    PB_TOKEN_BAD_NUMBER, /* unless strict; it may start a lax name */
};

struct pb_lexer {
    struct pb_context *c;
    /* The current token. A string is unescaped. */
    enum pb_token_kind kind;
    struct wire_str text;
    int32_t line;
    /* private */
    const char *start, *p, *end;
    struct wire_str gap; /* the blanks and comments before the token */
    bool count_lines;
};

/* Errors name lines from 1. */
void pb_lexer_open_file(struct pb_lexer *l, struct pb_context *c,
                        struct wire_str text);
/* For a part of a declaration: errors name `line`. */
void pb_lexer_open(struct pb_lexer *l, struct pb_context *c, const char *text,
                   int32_t line);
void pb_next(struct pb_lexer *l);

bool pb_at_kind(const struct pb_lexer *l, enum pb_token_kind kind);
/* Whether the token is this keyword or symbol. */
bool pb_at(const struct pb_lexer *l, const char *text);
/* Like pb_at, and moves past a match. */
bool pb_eat(struct pb_lexer *l, const char *text);
/* Fails with "Expected WHAT, but found ...". Returns false. */
bool pb_expected(struct pb_lexer *l, const char *what);
void pb_expect(struct pb_lexer *l, const char *text);

/* These fail on any other token, and then return an empty text or 0. `what`
 * describes the expected token. Names are in the context's arena.
 * Unless the context is strict, they may be lax, such as eu-db or 2fa. */
const char *pb_take_name(struct pb_lexer *l, const char *what);
/* Names joined by dots, perhaps after a leading dot. */
const char *pb_take_dotted_name(struct pb_lexer *l, const char *what);
/* Joins adjacent strings, in the scratch arena. A NUL follows the result. */
struct wire_str pb_take_string(struct pb_lexer *l, const char *what);
uint64_t pb_take_unsigned(struct pb_lexer *l, uint64_t max, const char *what);
/* An integer from -max - 1 to max. */
int64_t pb_take_signed(struct pb_lexer *l, int64_t max, const char *what);

/* Appends to decl->comment the comments before the current token: those that
 * start on the previous token's line, or the others. */
void pb_keep_trailing_comment(struct pb_lexer *l, struct pb_decl *decl);
void pb_keep_leading_comment(struct pb_lexer *l, struct pb_decl *decl);

/* Appends the text with C's escapes, without quotes. `keep_utf8` leaves valid
 * characters beyond ASCII as they are. */
void pb_put_escaped(struct buffer *out, struct wire_str text, bool keep_utf8);
/* Appends a string token. */
void pb_put_quoted(struct buffer *out, struct wire_str text);
/* Moves the buffer's content to an arena, followed by a NUL. */
struct wire_str pb_take_buffer(struct arena *arena, struct buffer *buffer);

#endif
