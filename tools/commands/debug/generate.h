/* `flotilla generate`: alert rules and a dashboard, built from the tables in
 * monitoring/ so that they match this release. */
#ifndef TOOLS_COMMANDS_DEBUG_GENERATE_H
#define TOOLS_COMMANDS_DEBUG_GENERATE_H

#include <jansson.h>

#include "monitoring/metrics.h"
#include "tools/cli/cli.h"

extern const struct cli_option generate_options[];
extern const char generate_alerts_more[];
int generate_alerts_run(struct cli *cli);
int generate_dashboard_run(struct cli *cli);

/* The Prometheus alert rules. The caller frees them with free(). */
char *generate_alerts(void);
/* The PromQL query of a metric's panel. `quantile` ("0.99") is for
 * histograms. */
void generate_query(const struct metric *metric, const char *quantile,
                    char *out, size_t size);
/* Returns a dashboard that Grafana can import. */
json_t *generate_dashboard(void);

#endif
