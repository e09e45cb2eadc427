#include "net/preview/operations.h"

#include "base/assert.h"

#define ROW(constant, ...) [constant] = {__VA_ARGS__},
static const struct preview_operation_info operations[PREVIEW_UNKNOWN] = {
    PREVIEW_OPERATIONS(ROW)};

const struct preview_operation_info *preview_operation_info(
    enum preview_operation operation)
{
    ASSERT(operation < PREVIEW_UNKNOWN);
    return &operations[operation];
}

enum preview_operation preview_operation_find(struct wire_str name)
{
    enum preview_operation operation = 0;
    while (operation < PREVIEW_UNKNOWN &&
           !wire_str_is(name, operations[operation].name)) {
        operation++;
    }
    return operation;
}
