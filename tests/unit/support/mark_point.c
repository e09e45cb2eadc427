/* Check writes the location of each passed assertion to a file, to report how
 * far a crashed test came. Some tests pass millions, so the linker routes them
 * here (--wrap), and only a sample of the later ones is written. */
#define MARKS_EXACT 1000
#define MARKS_SAMPLE 1000

void real_mark_point(const char *file, int line) __asm__("__real__mark_point");
void sampled_mark_point(const char *file,
                        int line) __asm__("__wrap__mark_point");

void sampled_mark_point(const char *file, int line)
{
    static _Thread_local unsigned marks;
    if (++marks < MARKS_EXACT || marks % MARKS_SAMPLE == 0) {
        real_mark_point(file, line);
    }
}
