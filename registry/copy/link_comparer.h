/* The comparison of schema ids for cluster links. Pure. */
#ifndef REGISTRY_COPY_LINK_COMPARER_H
#define REGISTRY_COPY_LINK_COMPARER_H

#include "net/links/schema_comparer.h"

extern const struct schema_comparer link_comparer;

#endif
