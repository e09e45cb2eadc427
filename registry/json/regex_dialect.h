/* Rewrites an ECMA-262 pattern so that PCRE2 gives it the same meaning. Pure.
 */
#ifndef REGISTRY_JSON_REGEX_DIALECT_H
#define REGISTRY_JSON_REGEX_DIALECT_H

#include "base/buffer.h"
#include "base/codec/wire.h"

/* Accepts any text. The result needs the option PCRE2_ALT_BSUX. */
void json_regex_translate(struct wire_str pattern, struct buffer *out);

#endif
