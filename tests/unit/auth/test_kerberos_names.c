/* Maps Kerberos principals to users. The expected results come from Kafka
 * 4.3.1's KerberosShortNamer. */
#include <string.h>

#include "base/mem.h"
#include "auth/principal/kerberos_names.h"
#include "tests/unit/support/runner/test.h"

TEST_CASE("names");

TEST(test_rules__names)
{
    static const struct {
        const char *rules, *principal, *user; /* NULL user: no mapping */
    } cases[] = {
        {"DEFAULT", "alice@EXAMPLE.COM", "alice"},
        {"DEFAULT", "kafka/host1@EXAMPLE.COM", "kafka"},
        {"DEFAULT", "alice@OTHER.COM", NULL},
        {"RULE:[1:$1@$0](.*@OTHER.COM)s/@.*//,DEFAULT", "alice@OTHER.COM",
         "alice"},
        {"RULE:[1:$1@$0](.*@OTHER.COM)s/@.*//,DEFAULT", "bob@EXAMPLE.COM",
         "bob"},
        {"RULE:[2:$1-$2]", "kafka/host1@EXAMPLE.COM", "kafka-host1"},
        {"RULE:[2:$1-$2]", "alice@EXAMPLE.COM", NULL},
        {"RULE:[1:$1]/U", "alice@EXAMPLE.COM", "ALICE"},
        {"RULE:[1:$1]L", "AlIce@EXAMPLE.COM", "alice"},
        {"RULE:[1:$1]s/a/o/", "alabama@EXAMPLE.COM", "olabama"},
        {"RULE:[1:$1]s/a/o/g", "alabama@EXAMPLE.COM", "olobomo"},
        {"RULE:[1:$1]s/a/o/g/U", "alabama@EXAMPLE.COM", "OLOBOMO"},
        {"RULE:[1:$1]s/(.)(.*)/$2$1/", "alice@EXAMPLE.COM", "licea"},
        {"RULE:[1:$1](al.*)s/al//", "alice@EXAMPLE.COM", "ice"},
        {"RULE:[1:$1](al)", "alice@EXAMPLE.COM", NULL},
        {"RULE:[1:$1@$0],DEFAULT", "alice@EXAMPLE.COM", NULL},
        {"RULE:[1:$1@$0](x.*),DEFAULT", "alice@EXAMPLE.COM", "alice"},
        {"RULE:[3:$1],DEFAULT", "a/b/c@EXAMPLE.COM", NULL},
        {"DEFAULT", "a/b@c@EXAMPLE.COM", NULL},
        {"RULE:[2:$1;$2](^.*;admin$)s/;admin$//", "alice/admin@EXAMPLE.COM",
         "alice"},
        {" RULE:[2:$1] , DEFAULT ", "alice/admin@OTHER", "alice"},
        {"RULE:[1:x$1y$0]s/y.*//", "alice@EXAMPLE.COM", "xalice"},
        {"RULE:[1:me]", "alice@EXAMPLE.COM", "me"},
        {"RULE:[1:$1]s/x*/-/g", "axb@EXAMPLE.COM", "-a--b-"},
        /* a match that takes too long maps to no user, despite later rules */
        {"RULE:[1:$1]s/(a+)+c/x/,DEFAULT",
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaabc@EXAMPLE.COM", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[512] = "";
        struct kerberos_names *r =
            kerberos_names_new(cases[i].rules, why, sizeof why);
        ck_assert_msg(r != NULL, "%s: %s", cases[i].rules, why);
        char *user = kerberos_names_user(r, cases[i].principal, "EXAMPLE.COM");
        ck_assert_msg((user == NULL) == (cases[i].user == NULL) &&
                          (user == NULL || strcmp(user, cases[i].user) == 0),
                      "%s: %s: %s", cases[i].rules, cases[i].principal,
                      user == NULL ? "nobody" : user);
        mem_free(user);
        kerberos_names_free(r);
    }
}

TEST(test_rules__invalid)
{
    static const struct {
        const char *rules, *why;
    } cases[] = {
        {"", "list of rules is empty"},
        {" , ", "list of rules is empty"},
        {"DEFAULTS", "expected RULE"},
        {"RULE:1:$1", "expected RULE"},
        {"RULE:[:$1]", "must begin like"},
        {"RULE:[1:$1", "must begin like"},
        {"RULE:[1:$2]", "refers to a component"},
        {"RULE:[1:$]", "refers to a component"},
        {"RULE:[1:$99999999999999999999]", "refers to a component"},
        {"RULE:[1:$1](.*", "is incomplete"},
        {"RULE:[1:$1]([a)", "character"},
        {"RULE:[1:$1]s/a", "is incomplete"},
        {"RULE:[1:$1]s/a/b", "is incomplete"},
        {"RULE:[1:$1]s/a/$1/", "refers to a group"},
        {"RULE:[1:$1]s/a/\\/", "refers to a group"},
        {"RULE:[1:$1]s/a/b/gg", "unexpected text follows"},
        {"RULE:[1:$1]/LU", "unexpected text follows"},
        {"DEFAULT,RULE:[1:$1]x", "unexpected text follows"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[512] = "";
        struct kerberos_names *r =
            kerberos_names_new(cases[i].rules, why, sizeof why);
        ck_assert_msg(r == NULL && strstr(why, cases[i].why) != NULL, "%s: %s",
                      cases[i].rules, why);
        kerberos_names_free(r);
    }
}
