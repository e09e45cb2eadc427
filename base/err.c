#include "base/err.h"

#include "base/assert.h"

static const char *const err_texts[ERR_COUNT] = {
#define X(name, text) text,
    ERR_MAP(X) /* NOLINT(bugprone-suspicious-missing-comma): long texts */
#undef X
};

const char *err_text(enum err e)
{
    ASSERT((int)e >= 0 && e < ERR_COUNT);
    return err_texts[e];
}

bool err_is_shortage(enum err e)
{
    return e == ERR_NOSPACE || e == ERR_NO_FILES || e == ERR_NOMEM;
}
