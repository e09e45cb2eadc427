#ifndef TOOLS_VERSION_H
#define TOOLS_VERSION_H

/* Defines FLOTILLA_RELEASE. The build generates it from the file VERSION. */
#include "base/release.h"

/* Of the binary: release, then what of Kafka's protocol it follows. */
#define FLOTILLA_VERSION FLOTILLA_RELEASE " (Kafka protocol level 4.4)"

#endif
