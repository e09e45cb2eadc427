#include "tools/commands/cluster/health_warnings.h"

#include <stdarg.h>
#include <stdio.h>

#include "tools/commands/cluster/health_controllers.h"
#include "tools/commands/cluster/health_seeds.h"
#include "tools/commands/cluster/broker_self.h"
#include "tools/cli/output.h"
#include "tools/commands/cluster/two_replicas.h"
#include "tools/query/tier.h"

#define TIER_MS 2000 /* a hung broker must not hold up the command */

static void tier_check_health(const struct health_check *check)
{
    struct tier_overview overview;
    tier_overview_query(
        check->cli, check->metadata,
        check->timeout_ms < TIER_MS ? check->timeout_ms : TIER_MS, &overview);
    json_array_extend(check->warnings, overview.warnings);
    tier_overview_free(&overview);
}

static const health_check_fn checks[] = {
    controllers_check_health,  seeds_check_health,
    broker_self_check_clocks,  broker_self_check_state,
    two_replicas_check_health, tier_check_health,
};

void health_warnings_find(const struct health_check *check)
{
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        checks[i](check);
    }
}

void health_warn(const struct health_check *check, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    json_array_append_new(check->warnings, output_text(text));
}

void health_warnings_print(const struct cli *cli, const json_t *warnings)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        cli_fail(cli, EXIT_DONE, "Warning: %s",
                 json_string_value(json_array_get(warnings, i)));
    }
}
