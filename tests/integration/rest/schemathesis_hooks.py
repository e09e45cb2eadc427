"""Makes the valid but expensive values that schemathesis generates small."""

import schemathesis


def shrink(fields, name, valid):
    if isinstance(fields, dict) and (text := str(fields.get(name))).isascii() and text.isdigit():
        if int(text) in valid:
            fields[name] = valid.start


@schemathesis.hook
def before_call(context, case, kwargs):
    shrink(case.query, "wait_ms", range(10, 30001))
    shrink(case.body, "partition_count", range(4, 2**31))
