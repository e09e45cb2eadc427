/* For the few tests that must leak. */
#ifndef TESTS_UNIT_SUPPORT_LEAKS_H
#define TESTS_UNIT_SUPPORT_LEAKS_H

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

/* Killing a simulated node frees its own memory, but not the objects that
 * OpenSSL allocated for it. A test that kills a node with TLS calls this first:
 * LeakSanitizer then ignores the allocations of that test alone. */
static inline void leaks_ignore_in_this_test(void)
{
#ifdef __SANITIZE_ADDRESS__
    __lsan_disable();
#endif
}

#endif
