/* A pattern is compiled to a program (Thompson's construction), whose threads
 * advance through the name in lockstep. Jumps are relative, so compiled code
 * can be moved to insert the prefix of a repetition or an alternation. */
#include "coordinator/consumer/topic_pattern.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define PROGRAM_MAX 20000
#define WORK_MAX (4 * PROGRAM_MAX)
#define READ_MAX 1000000
#define DEPTH_MAX 1000
#define REPEAT_MAX 1000 /* the largest n in {n}, as in RE2 */
#define INFINITE (-1)

/* set.beyond describes the set's non-ASCII characters. Its value is a single
 * code point, or one of these constants. */
#define BEYOND_NONE 0
#define BEYOND_ALL 1
/* A value of set.beyond: describing the set's non-ASCII characters would need
 * Unicode tables or a list. */
#define BEYOND_UNKNOWN 2

struct set {
    uint64_t bits[2];
    uint32_t beyond;
};

enum op { OP_SET, OP_SPLIT, OP_JUMP, OP_BEGIN, OP_END, OP_WORD, OP_NO_WORD };

struct instruction {
    enum op op;
    int32_t x, y; /* SPLIT, JUMP: relative targets */
    struct set set;
};

struct topic_pattern {
    int n; /* the length of `code`; running past its end means a match */
    struct instruction code[];
};

struct parser {
    const char *at, *end;
    int n, room, depth;
    int work;   /* instructions emitted, including discarded ones */
    int again;  /* characters that were read more than once */
    bool fold;  /* case-insensitive: (?i) */
    bool flags; /* the last atom only set flags */
    bool bad;
    struct instruction *code;
};

/* ---- sets ---------------------------------------------------------------- */
static uint32_t beyond_join(uint32_t a, uint32_t b)
{
    return a == BEYOND_NONE || b == BEYOND_ALL             ? b
           : b == BEYOND_NONE || a == BEYOND_ALL || a == b ? a
                                                           : BEYOND_UNKNOWN;
}

static void set_add(struct set *s, uint32_t from, uint32_t to)
{
    if (to >= 128) {
        s->beyond = beyond_join(s->beyond, from == to ? to : BEYOND_UNKNOWN);
    }
    for (uint32_t c = from; c <= to && c < 128; c++) {
        s->bits[c / 64] |= UINT64_C(1) << c % 64;
    }
}

static bool set_has(const struct set *s, uint32_t c)
{
    return c < 128 ? (s->bits[c / 64] >> c % 64 & 1) != 0
                   : s->beyond == BEYOND_ALL || s->beyond == c;
}

static void set_invert(struct set *s)
{
    s->bits[0] = ~s->bits[0];
    s->bits[1] = ~s->bits[1];
    s->beyond = s->beyond == BEYOND_NONE  ? BEYOND_ALL
                : s->beyond == BEYOND_ALL ? BEYOND_NONE
                                          : BEYOND_UNKNOWN;
}

static void set_join(struct set *s, struct set more)
{
    s->bits[0] |= more.bits[0];
    s->bits[1] |= more.bits[1];
    s->beyond = beyond_join(s->beyond, more.beyond);
}

static void set_fold(struct set *s)
{
    s->beyond = s->beyond >= 128 ? BEYOND_UNKNOWN : s->beyond;
    for (uint32_t c = 'a'; c <= 'z'; c++) {
        uint32_t upper = c - 'a' + 'A';
        if (set_has(s, c) || set_has(s, upper)) {
            set_add(s, c, c);
            set_add(s, upper, upper);
        }
    }
}

/* Named character classes, as ranges. Unicode classes list only their ASCII
 * part. */
struct named {
    const char *name, *ranges;
};
static const struct named posix[] = {{"alnum", "09AZaz"},
                                     {"alpha", "AZaz"},
                                     {"ascii", "\1\177"},
                                     {"blank", "\t\t  "},
                                     {"cntrl", "\1\37\177\177"},
                                     {"digit", "09"},
                                     {"graph", "!~"},
                                     {"lower", "az"},
                                     {"print", " ~"},
                                     {"punct", "!/:@[`{~"},
                                     {"space", "\t\r  "},
                                     {"upper", "AZ"},
                                     {"word", "09AZaz__"},
                                     {"xdigit", "09AFaf"},
                                     {NULL, NULL}};
static const struct named unicode[] = {{"Any", "\1\177"},
                                       {"L", "AZaz"},
                                       {"Lu", "AZ"},
                                       {"Ll", "az"},
                                       {"Lt", ""},
                                       {"Lm", ""},
                                       {"Lo", ""},
                                       {"M", ""},
                                       {"Mn", ""},
                                       {"Mc", ""},
                                       {"Me", ""},
                                       {"N", "09"},
                                       {"Nd", "09"},
                                       {"Nl", ""},
                                       {"No", ""},
                                       {"P", "!#%*,/:;?@[]__{{}}"},
                                       {"Pc", "__"},
                                       {"Pd", "--"},
                                       {"Ps", "(([[{{"},
                                       {"Pe", "))]]}}"},
                                       {"Pi", ""},
                                       {"Pf", ""},
                                       {"Po", "!#%'**,,./:;?@\\\\"},
                                       {"S", "$$++<>^^``||~~"},
                                       {"Sm", "++<>||~~"},
                                       {"Sc", "$$"},
                                       {"Sk", "^^``"},
                                       {"So", ""},
                                       {"Z", "  "},
                                       {"Zs", "  "},
                                       {"Zl", ""},
                                       {"Zp", ""},
                                       {"C", "\1\37\177\177"},
                                       {"Cc", "\1\37\177\177"},
                                       {"Cf", ""},
                                       {"Co", ""},
                                       {"Cs", ""},
                                       {"Latin", "AZaz"},
                                       {"Common", "\1@[`{\177"},
                                       {"Greek", ""},
                                       {"Cyrillic", ""},
                                       {"Han", ""},
                                       {"Arabic", ""},
                                       {"Hebrew", ""},
                                       {"Hiragana", ""},
                                       {"Katakana", ""},
                                       {"Hangul", ""},
                                       {"Thai", ""},
                                       {"Devanagari", ""},
                                       {"Armenian", ""},
                                       {"Georgian", ""},
                                       {NULL, NULL}};

static struct set set_of(const char *ranges)
{
    struct set s = {0};
    for (const char *r = ranges; *r != '\0'; r += 2) {
        set_add(&s, (uint8_t)r[0], (uint8_t)r[1]);
    }
    return s;
}

static bool find_named(const struct named *among, const char *name, size_t n,
                       struct set *out)
{
    for (const struct named *a = among; a->name != NULL; a++) {
        if (strlen(a->name) == n && memcmp(a->name, name, n) == 0) {
            *out = set_of(a->ranges);
            return true;
        }
    }
    return false;
}

/* ---- the program --------------------------------------------------------- */
static void insert(struct parser *p, int at, struct instruction in)
{
    if (p->n == PROGRAM_MAX || ++p->work > WORK_MAX) {
        p->bad = true;
    }
    if (p->bad) {
        return;
    }
    ASSERT(at >= 0 && at <= p->n);
    if (p->n == p->room) {
        p->room = p->room == 0 ? 32 : p->room * 2;
        p->code = mem_realloc(p->code, (size_t)p->room * sizeof *p->code);
    }
    memmove(&p->code[at + 1], &p->code[at],
            (size_t)(p->n - at) * sizeof *p->code);
    p->code[at] = in;
    p->n++;
}

static void add(struct parser *p, struct instruction in)
{
    insert(p, p->n, in);
}

static void add_set(struct parser *p, struct set s)
{
    if (p->fold) {
        set_fold(&s);
    }
    add(p, (struct instruction){.op = OP_SET, .set = s});
}

/* ---- characters ---------------------------------------------------------- */
static bool more(const struct parser *p)
{
    return !p->bad && p->at < p->end;
}

static bool next_is(const struct parser *p, const char *text)
{
    size_t n = strlen(text);
    return !p->bad && (size_t)(p->end - p->at) >= n &&
           memcmp(p->at, text, n) == 0;
}

static bool take(struct parser *p, const char *text)
{
    bool is = next_is(p, text);
    p->at += is ? strlen(text) : 0;
    return is;
}

static void count_reparsed(struct parser *p, const char *from, const char *to)
{
    p->again += (int)(to - from);
    p->bad = p->bad || p->again > READ_MAX;
}

/* Decodes one character of UTF-8. Malformed bytes give some code point beyond
 * ASCII. */
static uint32_t next_rune(const char **at, const char *end)
{
    uint8_t first = (uint8_t)(*at)[0];
    ++*at;
    if (first < 0x80) {
        return first;
    }
    uint32_t c = first & (first >= 0xf0   ? 0x07u
                          : first >= 0xe0 ? 0x0fu
                                          : 0x1fu);
    for (; *at < end && ((uint8_t)(*at)[0] & 0xc0) == 0x80; ++*at) {
        c = (c << 6 | ((uint8_t)(*at)[0] & 0x3fu)) & 0x1fffff;
    }
    return c < 0x80 ? 0xfffd : c;
}

static uint32_t take_rune(struct parser *p)
{
    if (!more(p)) {
        p->bad = true;
        return 0;
    }
    return next_rune(&p->at, p->end);
}

static int digit_of(char c, int base)
{
    int d = c >= '0' && c <= '9'   ? c - '0'
            : c >= 'a' && c <= 'f' ? c - 'a' + 10
            : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                   : 99;
    return d < base ? d : -1;
}

/* Parses up to `most` digits. Returns -1 if there is no digit. */
static int32_t take_number(struct parser *p, int base, int most)
{
    int32_t value = -1;
    for (int i = 0; i < most && more(p) && digit_of(*p->at, base) >= 0; i++) {
        value = (value < 0 ? 0 : value) * base + digit_of(*p->at++, base);
    }
    return value;
}

static uint32_t take_hex(struct parser *p)
{
    const char *from = p->at;
    int32_t value = take(p, "{") ? take_number(p, 16, 6) : 0;
    if (*from == '{') {
        p->bad = p->bad || value < 0 || value > 0x10ffff || !take(p, "}");
    } else {
        value = take_number(p, 16, 2);
        p->bad = p->bad || p->at - from != 2;
    }
    return (uint32_t)value;
}

/* Parses \pN, \p{Greek} or \p{^Greek}, starting after the p. */
static struct set take_unicode(struct parser *p, bool inverted)
{
    struct set s = {0};
    const char *name = p->at;
    size_t n = 1;
    if (!more(p)) {
        p->bad = true;
        return s;
    }
    if (take(p, "{")) {
        inverted ^= take(p, "^");
        name = p->at;
        while (more(p) && *p->at != '}') {
            p->at++;
        }
        n = (size_t)(p->at - name);
        p->bad = p->bad || !take(p, "}");
    } else {
        p->at++;
    }
    p->bad = p->bad || !find_named(unicode, name, n, &s);
    s.beyond = BEYOND_UNKNOWN;
    if (inverted) {
        set_invert(&s);
    }
    return s;
}

/* Parses the escape after a backslash, inside or outside brackets. Returns true
 * for a class, in *s, or false for a single character, in *c. */
static bool take_escape(struct parser *p, struct set *s, uint32_t *c)
{
    static const char letters[] = "dDsSwW";
    static const char *const ranges[] = {"09", "\t\n\f\r  ", "09AZaz__"};
    static const char controls[] = "a\af\ft\tn\nr\rv\v";
    uint32_t e = take_rune(p);
    const char *at = e > 0 && e < 0x80 ? strchr(letters, (int)e) : NULL;
    if (at != NULL) {
        *s = set_of(ranges[(at - letters) / 2]);
        if ((at - letters) % 2 == 1) {
            set_invert(s);
        }
        return true;
    }
    if (e == 'p' || e == 'P') {
        *s = take_unicode(p, e == 'P');
        return true;
    }
    *c = e;
    for (const char *k = controls; *k != '\0'; k += 2) {
        if (e == (uint8_t)k[0]) {
            *c = (uint8_t)k[1];
            return false;
        }
    }
    if (e == 'x') {
        *c = more(p) ? take_hex(p) : 0;
        p->bad = p->bad || p->at[-1] == 'x';
    } else if (e == '0' ||
               (e >= '1' && e <= '7' && more(p) && digit_of(*p->at, 8) >= 0)) {
        p->at--;
        *c = (uint32_t)take_number(p, 8, 3);
    } else if (digit_of((char)e, 10) >= 0 || (e >= 'a' && e <= 'z') ||
               (e >= 'A' && e <= 'Z') || e >= 0x80) {
        p->bad = true;
    }
    return false;
}

/* ---- brackets ------------------------------------------------------------ */
static bool take_posix(struct parser *p, struct set *out)
{
    if (!next_is(p, "[:")) {
        return false;
    }
    const char *from = p->at + 2;
    bool inverted = from < p->end && *from == '^';
    const char *to = from + inverted;
    while (to + 1 < p->end && !(to[0] == ':' && to[1] == ']')) {
        to++;
    }
    count_reparsed(p, from, to);
    if (to + 1 >= p->end) {
        return false;
    }
    from += inverted;
    p->at = to + 2;
    p->bad = p->bad || !find_named(posix, from, (size_t)(to - from), out);
    if (inverted) {
        set_invert(out);
    }
    return true;
}

static void class(struct parser *p)
{
    struct set all = {0};
    bool inverted = take(p, "^");
    for (bool first = true; first || !next_is(p, "]"); first = false) {
        struct set one = {0};
        uint32_t from = 0, to = 0;
        if (!more(p)) {
            p->bad = true;
            return;
        }
        if (take_posix(p, &one) ||
            (take(p, "\\") ? take_escape(p, &one, &from)
                           : (from = take_rune(p), false))) {
            set_join(&all, one);
            continue;
        }
        to = from;
        if (next_is(p, "-") && !next_is(p, "-]")) {
            p->at++;
            if (take(p, "\\")) {
                p->bad = take_escape(p, &one, &to) || p->bad;
            } else {
                to = take_rune(p);
            }
            p->bad = p->bad || to < from;
        }
        set_add(&all, from, to);
    }
    p->at++;
    if (p->fold) {
        set_fold(&all);
    }
    if (inverted) {
        set_invert(&all);
    }
    add(p, (struct instruction){.op = OP_SET, .set = all});
}

/* ---- atoms --------------------------------------------------------------- */
static void alternatives(struct parser *p);

static void literal(struct parser *p, uint32_t c)
{
    struct set s = {0};
    set_add(&s, c, c);
    add_set(p, s);
}

/* Parses what follows "(?": a name, or flags up to ":" or ")". Returns false
 * for "(?flags)", which opens no group and only sets flags for the rest of the
 * enclosing group. */
static bool group_begins(struct parser *p)
{
    bool on = true, any = false;
    if (take(p, "P<") || take(p, "<")) {
        const char *name = p->at;
        while (more(p) && *p->at != '>') {
            char c = *p->at++;
            p->bad =
                p->bad || !(c == '_' || digit_of(c, 10) >= 0 ||
                            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'));
        }
        p->bad = p->bad || p->at == name || !take(p, ">");
        return true;
    }
    while (more(p)) {
        switch (*p->at++) {
            case 'i':
                p->fold = on;
                any = true;
                break;
            case 'm': /* no effect, because a name has only one line */
            case 's':
            case 'U': /* greediness does not affect whether a name matches */
                any = true;
                break;
            case '-':
                p->bad = !on;
                on = any = false;
                break;
            case ':':
                p->bad = p->bad || (!on && !any);
                return true;
            case ')':
                p->bad = p->bad || (!on && !any);
                return false;
            default:
                p->bad = true;
        }
    }
    p->bad = true;
    return true;
}

static void group(struct parser *p)
{
    bool fold = p->fold;
    if (take(p, "?") && !group_begins(p)) {
        p->flags = true;
        return;
    }
    if (++p->depth > DEPTH_MAX) {
        p->bad = true;
        return;
    }
    alternatives(p);
    p->depth--;
    p->bad = p->bad || !take(p, ")");
    p->fold = fold;
    p->flags = false;
}

static void escaped(struct parser *p)
{
    static const struct {
        char letter;
        enum op op;
    } places[] = {
        {'A', OP_BEGIN}, {'z', OP_END}, {'b', OP_WORD}, {'B', OP_NO_WORD}};
    struct set s = {0};
    uint32_t c = 0;
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        if (more(p) && *p->at == places[i].letter) {
            p->at++;
            add(p, (struct instruction){.op = places[i].op});
            return;
        }
    }
    if (take_escape(p, &s, &c)) {
        add_set(p, s);
    } else {
        literal(p, c);
    }
}

static void atom(struct parser *p)
{
    struct set all = {{UINT64_MAX, UINT64_MAX}, BEYOND_ALL};
    p->flags = false;
    if (take(p, "(")) {
        /* Emit a no-op, so that a group's code is never empty. */
        add(p, (struct instruction){.op = OP_JUMP, .x = 1});
        group(p);
    } else if (take(p, "[")) {
        class(p);
    } else if (take(p, ".")) {
        add_set(p, all);
    } else if (take(p, "^")) {
        add(p, (struct instruction){.op = OP_BEGIN});
    } else if (take(p, "$")) {
        add(p, (struct instruction){.op = OP_END});
    } else if (take(p, "\\")) {
        escaped(p);
    } else {
        literal(p, take_rune(p));
    }
}

/* ---- repetitions --------------------------------------------------------- */
/* Parses {n}, {n,} or {n,m}. Anything else in braces is literal text. */
static bool take_braces(struct parser *p, int32_t *least, int32_t *most)
{
    const char *from = p->at;
    if (!take(p, "{")) {
        return false;
    }
    *least = *most = take_number(p, 10, 6);
    if (*least >= 0 && take(p, ",")) {
        *most = next_is(p, "}") ? INFINITE : take_number(p, 10, 6);
        *least = *most == INFINITE && !next_is(p, "}") ? -1 : *least;
    }
    if (*least < 0 || !take(p, "}")) {
        p->at = from;
        return false;
    }
    p->bad = p->bad || *least > REPEAT_MAX || *most > REPEAT_MAX ||
             (*most != INFINITE && *most < *least);
    return true;
}

static bool take_repetition(struct parser *p, int32_t *least, int32_t *most)
{
    *least = next_is(p, "+") ? 1 : 0;
    *most = next_is(p, "?") ? 1 : INFINITE;
    bool is = take(p, "*") || take(p, "+") || take(p, "?") ||
              take_braces(p, least, most);
    if (is) {
        (void)take(p, "?"); /* non-greedy, which matches the same names */
    }
    return is;
}

static void optional(struct parser *p, int from, bool again)
{
    int size = p->n - from;
    insert(p, from,
           (struct instruction){
               .op = OP_SPLIT, .x = 1, .y = size + 1 + (again ? 1 : 0)});
    if (again) {
        add(p, (struct instruction){.op = OP_JUMP, .x = -(size + 1)});
    }
}

/* Compiles an atom and its repetition operator. For n repetitions, the atom is
 * parsed and emitted n times. */
static void repeated(struct parser *p)
{
    const char *from = p->at;
    bool fold = p->fold;
    int32_t least, most, ignored[2];
    int begins = p->n;
    atom(p);
    if (!take_repetition(p, &least, &most)) {
        return;
    }
    const char *behind = p->at;
    if (p->flags || take_repetition(p, &ignored[0], &ignored[1])) {
        p->bad = true; /* for example (?i)* or a** */
    }
    if (most == 0) {
        p->n = begins;
        return;
    }
    for (int32_t i = 1; !p->bad; i++) {
        bool last = most == INFINITE ? i > least : i == most;
        if (i > least) {
            optional(p, begins, most == INFINITE);
        }
        if (last) {
            break;
        }
        begins = p->n;
        p->at = from;
        p->fold = fold;
        atom(p);
        count_reparsed(p, from, p->at);
    }
    p->at = behind;
}

static void sequence(struct parser *p)
{
    while (more(p) && *p->at != '|' && *p->at != ')') {
        int32_t least, most;
        if (take(p, "\\Q")) {
            while (more(p) && !take(p, "\\E")) {
                literal(p, take_rune(p));
            }
        } else if (take_repetition(p, &least, &most)) {
            p->bad = true;
        } else {
            repeated(p);
        }
    }
}

/* Each alternative begins with a split to the next one, and ends with a jump
 * past the last. Until that target is known, the jumps form a linked list. */
static void alternatives(struct parser *p)
{
    int start = p->n, jump = -1;
    sequence(p);
    while (take(p, "|")) {
        insert(p, start,
               (struct instruction){
                   .op = OP_SPLIT, .x = 1, .y = p->n - start + 2});
        add(p, (struct instruction){.op = OP_JUMP, .x = jump});
        jump = p->n - 1;
        start = p->n;
        sequence(p);
    }
    while (jump >= 0 && !p->bad) {
        ASSERT(jump < p->n && p->code[jump].op == OP_JUMP);
        int before = p->code[jump].x;
        p->code[jump].x = p->n - jump;
        jump = before;
    }
}

/* Asserts that every jump stays within the program. */
static void check_program(const struct topic_pattern *p)
{
    for (int i = 0; i < p->n; i++) {
        const struct instruction *in = &p->code[i];
        bool splits = in->op == OP_SPLIT;
        if (splits || in->op == OP_JUMP) {
            ASSERT(in->x != 0 && i + in->x >= 0 && i + in->x <= p->n);
            ASSERT(!splits || (in->y > 0 && i + in->y <= p->n));
        }
    }
}

static struct parser parse(struct wire_str text)
{
    struct parser p = {.at = text.n > 0 ? text.p : ""};
    p.end = p.at + (text.n > 0 ? text.n : 0);
    alternatives(&p);
    return p;
}

void topic_pattern_explain(struct wire_str text, char *why, size_t why_size)
{
    struct parser p = parse(text);
    int32_t position = text.n - (int32_t)(p.end - p.at);
    if (p.n == PROGRAM_MAX || p.work > WORK_MAX || p.again > READ_MAX ||
        p.depth > DEPTH_MAX) {
        snprintf(why, why_size, "it is too large or too deeply nested");
    } else if (!p.bad) {
        snprintf(why, why_size, "unmatched ) at position %d", position + 1);
    } else {
        snprintf(why, why_size,
                 "syntax error near position %d (RE2 syntax has no "
                 "lookaround or backreferences)",
                 position);
    }
    mem_free(p.code);
}

static struct topic_pattern *finish(struct parser p)
{
    struct topic_pattern *out = NULL;
    if (!p.bad && p.at == p.end) {
        out = mem_zalloc(sizeof *out + (size_t)p.n * sizeof *out->code);
        out->n = p.n;
        if (p.n > 0) {
            memcpy(out->code, p.code, (size_t)p.n * sizeof *p.code);
        }
        check_program(out);
    }
    mem_free(p.code);
    return out;
}

struct topic_pattern *topic_pattern_new(struct wire_str text)
{
    return finish(parse(text));
}

struct topic_pattern *topic_pattern_new_unanchored(struct wire_str text)
{
    struct parser p = parse(text), anything = parse(WIRE_STR(".*"));
    for (int i = 0; i < anything.n; i++) {
        insert(&p, i, anything.code[i]);
        add(&p, anything.code[i]);
    }
    mem_free(anything.code);
    return finish(p);
}

void topic_pattern_free(struct topic_pattern *p)
{
    mem_free(p);
}

/* ---- matching ------------------------------------------------------------ */
struct threads {
    int n;
    int32_t *at;
    int32_t *seen; /* per instruction: 1 + the position of its last visit */
};

static bool is_word(const char *name, size_t size, size_t at)
{
    struct set word = set_of("09AZaz__");
    return at < size && set_has(&word, (uint8_t)name[at]);
}

static bool assertion_holds(enum op op, const char *name, size_t size,
                            size_t at)
{
    bool edge =
        (at > 0 && is_word(name, size, at - 1)) != is_word(name, size, at);
    return op == OP_BEGIN  ? at == 0
           : op == OP_END  ? at == size
           : op == OP_WORD ? edge
                           : !edge;
}

/* Adds to `t` all instructions that are reachable from `first` without
 * consuming a character. */
static void reach(const struct topic_pattern *p, struct threads *t,
                  int32_t *stack, int32_t first, const char *name, size_t size,
                  size_t at, uint64_t *work)
{
    int depth = 0;
    stack[depth++] = first;
    while (depth > 0) {
        int32_t i = stack[--depth];
        ++*work;
        if (t->seen[i] == (int32_t)at + 1) {
            continue;
        }
        t->seen[i] = (int32_t)at + 1;
        if (i == p->n || p->code[i].op == OP_SET) {
            t->at[t->n++] = i;
        } else if (p->code[i].op == OP_JUMP) {
            stack[depth++] = i + p->code[i].x;
        } else if (p->code[i].op == OP_SPLIT) {
            stack[depth++] = i + p->code[i].x;
            stack[depth++] = i + p->code[i].y;
        } else if (assertion_holds(p->code[i].op, name, size, at)) {
            stack[depth++] = i + 1;
        }
    }
    ASSERT(t->n <= p->n + 1); /* each instruction is added at most once */
}

enum pattern_verdict topic_pattern_test(const struct topic_pattern *p,
                                        const char *name, size_t size,
                                        uint64_t *work, uint64_t work_max)
{
    size_t room = (size_t)p->n + 1;
    int32_t *memory = mem_zalloc(5 * room * sizeof *memory);
    struct threads now = {.at = memory, .seen = memory + 2 * room};
    int32_t *next = memory + room, *stack = memory + 3 * room;
    bool matches = false, unknown = false;
    size_t at = 0;
    *work += room; /* count the allocation as matching work */
    reach(p, &now, stack, 0, name, size, 0, work);
    while (at < size && now.n > 0 && *work <= work_max) {
        struct threads then = {.at = next, .seen = now.seen};
        const char *after = name + at;
        uint32_t c = next_rune(&after, name + size);
        at = (size_t)(after - name);
        *work += (uint64_t)now.n;
        for (int i = 0; i < now.n; i++) {
            int32_t k = now.at[i];
            if (k < p->n && set_has(&p->code[k].set, c)) {
                reach(p, &then, stack, k + 1, name, size, at, work);
            } else if (c >= 128 && k < p->n) {
                unknown = unknown || p->code[k].set.beyond == BEYOND_UNKNOWN;
            }
        }
        next = now.at;
        now = then;
    }
    for (int i = 0; i < now.n; i++) {
        matches = matches || now.at[i] == p->n;
    }
    mem_free(memory);
    return at < size && now.n > 0 ? PATTERN_TOO_COSTLY
           : matches              ? PATTERN_MATCHES
           : unknown              ? PATTERN_NEEDS_UNICODE
                                  : PATTERN_DIFFERS;
}

bool topic_pattern_matches(const struct topic_pattern *p, const char *name,
                           size_t size, uint64_t *work)
{
    return topic_pattern_test(p, name, size, work, UINT64_MAX) ==
           PATTERN_MATCHES;
}
