/* ISO 8601 durations of the form PnDTnHnMn.nS, as in by_duration:PT1H. Pure. */
#ifndef CONFIG_ISO_DURATION_H
#define CONFIG_ISO_DURATION_H

#include <stdbool.h>
#include <stdint.h>

/* False if the text is malformed or negative. */
bool iso_duration_parse(const char *text, int64_t *ms);

#endif
