#include "net/wire/input_age.h"

#include <string.h>

static void drop_oldest(struct input_age *age)
{
    age->n--;
    memmove(age->marks, age->marks + 1, age->n * sizeof *age->marks);
}

void input_age_note(struct input_age *age, uint64_t position, uint64_t now_ms)
{
    if (age->n > 0 &&
        (position <= age->marks[age->n - 1].position ||
         now_ms < age->marks[age->n - 1].ms + INPUT_AGE_MARK_MS)) {
        return;
    }
    if (age->n < INPUT_AGE_MARKS) {
        age->marks[age->n++] = (struct input_mark){position, now_ms};
    }
}

uint64_t input_age_ms(struct input_age *age, uint64_t position, uint64_t now_ms)
{
    while (age->n > 0 && age->marks[0].position < position) {
        drop_oldest(age);
    }
    return age->n > 0 ? now_ms - age->marks[0].ms : 0;
}
