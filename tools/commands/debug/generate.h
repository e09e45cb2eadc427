/* flotilla generate: what monitoring systems need, made from the tables of
 * admin/ so that it fits this release. */
#ifndef TOOLS_COMMANDS_DEBUG_GENERATE_H
#define TOOLS_COMMANDS_DEBUG_GENERATE_H

#include <jansson.h>

#include "admin/metrics.h"
#include "tools/cli/cli.h"

extern const struct cli_option generate_options[];
extern const char generate_alerts_more[];
int generate_alerts_run(struct cli *cli);
int generate_dashboard_run(struct cli *cli);

/* The rules as Prometheus reads them; free() is the caller's. */
char *generate_alerts(void);
/* What a metric's panel shows; `quantile` of histograms ("0.99"). */
void generate_query(const struct metric *metric, const char *quantile,
                    char *out, size_t size);
/* For Grafana to import. */
json_t *generate_dashboard(void);

#endif
