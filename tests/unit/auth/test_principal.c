/* Maps certificate subjects to users by Kafka's rules. */
#include <string.h>

#include "base/mem.h"
#include "auth/principal/principal.h"
#include "tests/unit/support/runner/test.h"

#define NAMES "CN=Duke,OU=ServiceUsers,O=Org,C=US"

TEST(test_rules__names)
{
    static const struct {
        const char *rules, *names, *user; /* NULL user: no mapping */
    } cases[] = {
        {"DEFAULT", NAMES, NAMES},
        {" DEFAULT , ", "", ""},
        {"", NAMES, NULL},
        {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", NAMES, "Duke"},
        {"RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/L", NAMES,
         "duke@serviceusers"},
        {"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", NAMES, "DUKE"},
        {"RULE:^OU=(.*)$/$1/,RULE:^CN=([^,]*),.*$/$1/ , DEFAULT", NAMES,
         "Duke"},
        {"RULE:^OU=(.*)$/$1/,DEFAULT", NAMES, NAMES},
        {"RULE:^OU=(.*)$/$1/", NAMES, NULL},
        /* the whole subject must match */
        {"RULE:Duke/x/", NAMES, NULL},
        /* Java also finds an empty match at the end */
        {"RULE:.*/x/", NAMES, "xx"},
        {"RULE:a*?/-/", "aa", "-a-a-"},
        /* digits that name no group are literal text */
        {"RULE:^CN=(.*)$/$1$2$10$0/", "CN=a", "a$2a0CN=a"},
        {"RULE:^CN=(.*)$/\\$1\\/\\\\/", "CN=a", "$1/\\"},
        {"RULE:^CN=(?<who>.*)$/${who}!/", "CN=a", "a!"},
        {"RULE:^CN=a\\/(.*)$/$1/", "CN=a/b", "b"},
        {"RULE:^CN=(.*)$/$1/U", "CN=\303\244\320\266", "\303\204\320\226"},
        {"RULE:^CN=(.*)$/$1/L", "CN=", ""},
        /* a match that takes too long maps to no user, despite later rules */
        {"RULE:^(a+)+$/x/,DEFAULT", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab",
         NULL},
        {"RULE:.*/x/,DEFAULT", "\377", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[512] = "";
        struct principal_rules *r =
            principal_rules_new(cases[i].rules, why, sizeof why);
        ck_assert_msg(r != NULL, "%s: %s", cases[i].rules, why);
        char *user = principal_rules_apply(r, cases[i].names);
        ck_assert_msg((user == NULL) == (cases[i].user == NULL) &&
                          (user == NULL || strcmp(user, cases[i].user) == 0),
                      "%s: %s", cases[i].rules, user == NULL ? "nobody" : user);
        mem_free(user);
        principal_rules_free(r);
    }
}

TEST(test_rules__invalid)
{
    static const char *const cases[] = {
        "default",         "DEFAULTS",    "RULE:a",
        "RULE:a/b",        "RULE:a/b/X",  "RULE:a/b/LU",
        "RULE:(/b/",       "RULE:a/$1/",  "RULE:(a)/$x/",
        "RULE:(a)/${x}/",  "RULE:a/b\\/", "RULE:a/b/DEFAULT",
        "DEFAULT DEFAULT", "x,DEFAULT",   "RULE:[a&&b]/b/",
        "RULE:[a[b]]/b/",
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[512] = "";
        ck_assert_msg(principal_rules_new(cases[i], why, sizeof why) == NULL,
                      "%s", cases[i]);
        ck_assert_ptr_nonnull(strstr(why, "Invalid rule"));
    }
}
