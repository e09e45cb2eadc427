/* Functions that glibc gained after 2.34, and that Debian 12's static libraries
 * call. Defining them here lets the portable binary start on glibc 2.34. */
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

/* The system's shared libraries keep using glibc's versions. */
#define PRIVATE __attribute__((visibility("hidden")))

#if __GLIBC_PREREQ(2, 36)
/* Called by expat, for its hash salt. */
PRIVATE void arc4random_buf(void *out, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = getrandom((char *)out + done, size - done, 0);
        if (n < 0 && errno != EINTR) {
            abort(); /* as in glibc: the function cannot return an error */
        }
        done += n < 0 ? 0 : (size_t)n;
    }
}

/* Called by libstdc++. */
PRIVATE uint32_t arc4random(void)
{
    uint32_t value;
    arc4random_buf(&value, sizeof value);
    return value;
}
#endif

#if __GLIBC_PREREQ(2, 35)
struct search {
    uintptr_t address;
    struct dl_find_object *result;
};

static int check_object(struct dl_phdr_info *object, size_t size, void *arg)
{
    const struct search *search = arg;
    uintptr_t start = UINTPTR_MAX, end = 0, eh_frame = 0;
    (void)size;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uintptr_t at = object->dlpi_addr + segment->p_vaddr;
        if (segment->p_type == PT_LOAD) {
            start = at < start ? at : start;
            end = at + segment->p_memsz > end ? at + segment->p_memsz : end;
        } else if (segment->p_type == PT_GNU_EH_FRAME) {
            eh_frame = at;
        }
    }
    if (search->address < start || search->address >= end) {
        return 0;
    }
    *search->result =
        (struct dl_find_object){.dlfo_map_start = (void *)start,
                                .dlfo_map_end = (void *)end,
                                .dlfo_eh_frame = (void *)eh_frame};
    return 1;
}

/* Called by libgcc's unwinder, which does not need `dlfo_link_map`. */
PRIVATE int _dl_find_object(void *address, struct dl_find_object *result)
{
    struct search search = {.address = (uintptr_t)address, .result = result};
    return dl_iterate_phdr(check_object, &search) == 1 ? 0 : -1;
}
#endif
