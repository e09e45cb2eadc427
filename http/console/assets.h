/* The files that console/scripts/bundle.py embeds in the binary. Constant. */
#ifndef HTTP_CONSOLE_ASSETS_H
#define HTTP_CONSOLE_ASSETS_H

#include <stddef.h>

struct console_asset {
    const char *name, *content_type, *etag;
    const unsigned char *plain;
    size_t plain_size;
    const unsigned char *gzip;
    size_t gzip_size;
};
/* Ends with an all-zero row. */
extern const struct console_asset console_assets[];

#endif
