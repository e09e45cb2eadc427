#include "tools/cli/quantity.h"

#include "tools/cli/status_line.h"

json_t *quantity_rounded(double value)
{
    if (value < 0) {
        return json_null();
    }
    json_int_t tenths = ((json_int_t)(value * 20) + 1) / 2;
    return tenths % 10 == 0 ? json_integer(tenths / 10)
                            : json_real((double)tenths / 10);
}

void quantity_show_as_size(json_t *rows, const char *key)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const json_t *bytes = json_object_get(row, key);
        char text[32];
        if (json_is_number(bytes)) {
            status_line_size((int64_t)json_number_value(bytes), text,
                             sizeof text);
            json_object_set_new(row, key, json_string(text));
        }
    }
}

const char *quantity_ago(int64_t ms, char text[QUANTITY_AGE_SIZE])
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "min"}, {1000, "s"}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (ms >= units[i].ms) {
            snprintf(text, QUANTITY_AGE_SIZE, "%lld %s ago",
                     (long long)(ms / units[i].ms), units[i].name);
            return text;
        }
    }
    return "now";
}
