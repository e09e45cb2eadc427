#include "auth/oauth/extensions.h"

#include <stdio.h>
#include <string.h>

static bool is_valid(const char *item, size_t size)
{
    size_t key =
        strspn(item, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    for (size_t i = key; i < size; i++) {
        if (item[i] < ' ' || item[i] > '~') {
            return false;
        }
    }
    return key > 0 && key + 1 < size && item[key] == '=' &&
           strncmp(item, "auth=", 5) != 0;
}

bool oauth_extensions_read(const char *list, char out[OAUTH_EXTENSIONS_SIZE])
{
    out[0] = '\0';
    for (list += strspn(list, ", "); *list != '\0';
         list += strspn(list, ", ")) {
        size_t size = strcspn(list, ","), used = strlen(out);
        while (list[size - 1] == ' ') {
            size--;
        }
        if (!is_valid(list, size) || used + size + 2 > OAUTH_EXTENSIONS_SIZE) {
            out[0] = '\0';
            return false;
        }
        snprintf(out + used, size + 2, "%.*s,", (int)size, list);
        list += size;
    }
    return true;
}
