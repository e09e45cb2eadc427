package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Each operation is "f from to outcome". They follow each other in time.
func verdict(t *testing.T, ops string, least int) string {
	var lines strings.Builder
	for i, text := range strings.Split(ops, ", ") {
		w := strings.Fields(text)
		fmt.Fprintf(&lines, `{"f":%q,"from":%s,"to":%s,"outcome":%q,"call":%d,"return":%d}`,
			w[0], w[1], w[2], w[3], 2*i, 2*i+1)
	}
	h, err := parse(strings.NewReader(lines.String()))
	if err == nil {
		err = h.check(least, time.Minute, t.TempDir()+"/page.html")
	}
	return fmt.Sprint(err)
}

func TestVerdicts(t *testing.T) {
	const good, bad = "<nil>", "not linearizable"
	for _, c := range []struct{ name, ops, want string }{
		{"one winner", "cas 0 1 ok, cas 0 2 conflict, read 1 1 ok", good},
		{"two winners", "cas 0 1 ok, cas 0 2 ok", bad},
		{"false conflict", "cas 0 1 conflict", bad},
		{"applied conflict", "cas 0 1 ok, cas 0 2 conflict, read 2 2 ok", bad},
		{"stale read", "cas 0 1 ok, read 0 0 ok", bad},
		{"unknown, applied late", "cas 0 1 unknown, read 0 0 ok, read 1 1 ok", good},
		{"unknown, never applied", "cas 0 1 unknown, cas 0 2 ok", good},
		{"unknown, against its condition", "cas 0 1 unknown, cas 0 2 ok, read 1 1 ok", bad},
		{"unknown, seen only as a conflict", "cas 0 1 unknown, cas 0 2 conflict", good},
		{"unseen delete", "write 0 1 ok, cas 1 -2 unknown, create 0 3 ok", good},
		{"unseen value", "write 0 1 ok, cas 1 2 unknown, create 0 3 ok", bad},
		{"too old", "cas 0 1 too-old, read 0 0 ok", good},
		{"too old, but applied", "cas 0 1 too-old, read 1 1 ok", bad},
		{"create after a delete", "write 0 -1 ok, create 0 2 conflict, create 0 3 ok", good},
		{"create over a value", "write 0 1 ok, create 0 2 ok", bad},
		{"missed delete", "write 0 -1 ok, cas 0 2 ok", bad},
		{"conflict without a condition", "write 0 1 conflict", "impossible"},
	} {
		if got := verdict(t, c.ops, 0); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestHistoryWithoutConflictsFails(t *testing.T) {
	if got := verdict(t, "cas 0 1 ok, read 1 1 ok", 1); !strings.Contains(got, "too few") {
		t.Error(got)
	}
}

func TestManyUnseenWritesAreChecked(t *testing.T) {
	ops := ""
	for i := 1; i <= 40; i++ {
		ops += fmt.Sprintf("create 0 %d unknown, ", -i)
	}
	if got := verdict(t, ops+"read 1 1 ok", 0); !strings.Contains(got, "not linearizable") {
		t.Error(got)
	}
}
