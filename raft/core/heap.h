/* libraft allocates through base/mem.h, like the rest of the broker. */
#ifndef RAFT_CORE_HEAP_H
#define RAFT_CORE_HEAP_H

/* Call before any other libraft function. */
void heap_install(void);

#endif
