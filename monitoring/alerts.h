/* The Prometheus alert rules over the metrics. */
#ifndef MONITORING_ALERTS_H
#define MONITORING_ALERTS_H

struct alert {
    const char *name;
    const char *expression;
    /* how long the condition must hold before the alert fires: "5m" */
    const char *lasts;
    const char *severity; /* critical: clients are affected, or soon will be */
    const char *summary, *what_to_do;
};
extern const struct alert alerts[];
extern const int n_alerts;

#endif
