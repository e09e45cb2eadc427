#ifndef CONFIG_EDIT_DISTANCE_H
#define CONFIG_EDIT_DISTANCE_H

/* Levenshtein's distance between two key names; CONFIG_NAME_MAX when one of
 * them is too long to be a name. */
unsigned edit_distance(const char *a, const char *b);

#endif
