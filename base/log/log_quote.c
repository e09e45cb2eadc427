#include "base/log/log_quote.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

void log_quote(const char *text, size_t size, char *out, size_t out_size)
{
    size_t n = 0;
    ASSERT(out_size >= 3);
    out[n++] = '"';
    for (size_t i = 0; i < size; i++) {
        char piece[8] = {text[i]};
        unsigned char c = (unsigned char)text[i];
        if (c == '"' || c == '\\') {
            snprintf(piece, sizeof piece, "\\%c", c);
        } else if (c < ' ' || c == 0x7f) {
            snprintf(piece, sizeof piece, "\\u%04x", c);
        }
        size_t length = strlen(piece);
        if (n + length + 2 > out_size) {
            break;
        }
        memcpy(out + n, piece, length);
        n += length;
    }
    out[n++] = '"';
    out[n] = '\0';
}

size_t log_quote_escape(const char *at)
{
    if (at[0] != '\\') {
        return 0;
    }
    if (at[1] == '"' || at[1] == '\\') {
        return 2;
    }
    /* Accept any \u00XX except \u0000, which many JSON parsers reject. */
    bool control = strncmp(at, "\\u00", 4) == 0 &&
                   strspn(at + 4, "0123456789abcdef") >= 2 &&
                   strncmp(at + 4, "00", 2) != 0;
    return control ? 6 : 0;
}
