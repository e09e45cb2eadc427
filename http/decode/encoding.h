/* Encodes JSON as a key or a value of a topic. A schema id names the schema
 * that decoding.h would use for that topic, so the result reads back as the
 * same JSON. */
#ifndef HTTP_DECODE_ENCODING_H
#define HTTP_DECODE_ENCODING_H

#include "http/call/call.h"

/* POST /v1/topics/{topic}/encode */
void rest_encode(struct rest_call *call);

#endif
