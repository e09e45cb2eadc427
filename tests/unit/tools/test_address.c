/* Addresses of brokers as people type them. */
#include "base/mem.h"
#include "tests/unit/support/runner/test.h"
#include "tools/client/address.h"

TEST(test_address__takes_what_the_client_library_takes)
{
    static const struct {
        const char *text, *host;
        int port;
    } cases[] = {{"localhost:9092", "localhost", 9092},
                 {"localhost", "localhost", 9092},
                 {"PLAINTEXT://kafka-1:1", "kafka-1", 1},
                 {"[::1]:65535", "::1", 65535},
                 {"[::1]", "::1", 9092},
                 {"fe80::1", "fe80::1", 9092},
                 {"10.0.0.1:9093", "10.0.0.1", 9093}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *at = cases[i].text;
        struct address a;
        ck_assert(address_next(&at, &a));
        ck_assert_str_eq(a.host, cases[i].host);
        ck_assert_int_eq(a.port, cases[i].port);
        ck_assert_str_eq(a.text, cases[i].text);
        ck_assert(!address_next(&at, &a));
    }
}

TEST(test_address__goes_through_a_list)
{
    static const char *const lists[] = {" a:1, b:2 ,,c:3,", "a:1;b:2;c:3",
                                        "a:1 b:2\tc:3", "a:1,b:2,c:3\r",
                                        "a:1\r\nb:2\r\nc:3\r\n"};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        const char *at = lists[i];
        struct address a;
        for (int port = 1; port <= 3; port++) {
            ck_assert(address_next(&at, &a));
            ck_assert_int_eq(a.port, port);
        }
        ck_assert(!address_next(&at, &a));
        char *list = address_list(lists[i]);
        ck_assert_str_eq(list, "a:1,b:2,c:3");
        mem_free(list);
    }
}

/* An invalid port is rejected, and never replaced with another port. */
TEST(test_address__refuses_what_is_none)
{
    static const char *const cases[] = {"host:99999", "host:65536", "host:0",
                                        "host:",      "host:9x",    "host:-1",
                                        ":9092",      "[::1]x:1",   "a/b:1",
                                        "http://a:1", "9092",       "9092:1"};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *at = cases[i];
        struct address a;
        ck_assert(address_next(&at, &a));
        ck_assert_msg(a.port == -1, "%s: port %d", cases[i], (int)a.port);
        ck_assert_str_eq(a.text, cases[i]);
    }
}
