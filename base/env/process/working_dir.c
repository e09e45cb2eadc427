#include "base/env/process/working_dir.h"

#include <unistd.h>

bool env_working_dir(char *out, size_t size)
{
    return getcwd(out, size) != NULL;
}
