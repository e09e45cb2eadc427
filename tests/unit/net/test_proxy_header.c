/* PROXY protocol headers, and the networks that may send them. */
#include <string.h>

#include "config/networks.h"
#include "net/wire/proxy_header.h"
#include "tests/unit/support/runner/test.h"

#define V2 "\r\n\r\n\0\r\nQUIT\n"
#define ZEROS "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
#define CASE(bytes, address)              \
    {                                     \
        bytes, sizeof(bytes) - 1, address \
    }

static const struct {
    const char *bytes;
    size_t size;
    const char *address; /* NULL: malformed */
} cases[] = {
    CASE("PROXY TCP4 192.0.2.7 192.0.2.1 5 9094\r\n", "192.0.2.7:5"),
    CASE("PROXY TCP6 2001:DB8:0::1 ::1 5 9094\r\n", "[2001:db8::1]:5"),
    CASE("PROXY TCP6 ::ffff:192.0.2.7 ::1 5 9094\r\n", "192.0.2.7:5"),
    CASE("PROXY UNKNOWN\r\n", ""),
    CASE("PROXY TCP4 ::1 ::1 5 9094\r\n", NULL),
    CASE("PROXY TCP4 192.0.2.7 192.0.2.1 65536 9094\r\n", NULL),
    CASE("PROXY TCP4 192.0.2.7 192.0.2.1 5\r\n", NULL),
    CASE("PROXY without an end", NULL),
    CASE("GET / HTTP/1.1\r\n", NULL),
    CASE(V2 "\x21\x11\0\x0c\xc0\0\2\7\0\0\0\0\1\0\0\0", "192.0.2.7:256"),
    CASE(V2 "\x21\x21\0\x24" ZEROS "\1" ZEROS "\2\0\5\0\0", "[::1]:5"),
    CASE(V2 "\x20\0\0\0", ""),
    CASE(V2 "\x21\x21\0\x0c", NULL),
    CASE(V2 "\x21\x11\xff\xff", NULL),
    CASE(V2 "\x31\x11\0\x0c", NULL),
};

/* Reads as much as the parser asks for. Returns the header's size, or -1. */
static int read_header(const uint8_t bytes[PROXY_HEADER_MAX], char *address)
{
    int size = 0, more;
    while ((more = proxy_header_parse(bytes, (size_t)size, address)) > 0) {
        size += more;
        if (size > PROXY_HEADER_MAX) {
            ck_abort_msg("it asks for %d bytes", size);
        }
    }
    return more < 0 ? -1 : size;
}

TEST_CASE("all");

TEST(test_header__is_read_exactly_and_within_its_limit)
{
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint8_t bytes[PROXY_HEADER_MAX] = {0};
        char address[PROXY_ADDRESS_SIZE];
        bool valid = cases[i].address != NULL;
        memcpy(bytes, cases[i].bytes, cases[i].size);
        ck_assert_int_eq(read_header(bytes, address),
                         valid ? (int)cases[i].size : -1);
        ck_assert_str_eq(address, valid ? cases[i].address : "");
        for (size_t k = 0; k < 256 * cases[i].size; k++) {
            bytes[k / 256]++; /* tries every value at every position */
            (void)read_header(bytes, address);
        }
    }
}

TEST(test_networks__match_by_prefix)
{
    const char *list = "10.0.0.0/9, 192.0.2.7,2001:db8::/32";
    ck_assert(config_networks_are_valid(list) && config_networks_are_valid(""));
    ck_assert(config_networks_contain(list, "10.127.255.255"));
    ck_assert(config_networks_contain(list, "::ffff:192.0.2.7"));
    ck_assert(config_networks_contain(list, "2001:db8:1::1"));
    ck_assert(!config_networks_contain(list, "10.128.0.0"));
    ck_assert(!config_networks_contain(list, "192.0.2.6"));
    ck_assert(!config_networks_contain("0.0.0.0/0", "::1"));
    ck_assert(!config_networks_contain("", "::"));
    ck_assert(!config_networks_are_valid("10.0.0.0/"));
    ck_assert(!config_networks_are_valid("::1,localhost"));
}
