// Checks with Porcupine that a history of compare-and-set registers is
// linearizable. ../README.md has the format and the model.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type op struct {
	Client, Key, Lost  int
	F, Header, Outcome string
	From, To, Offset   int64
	Call, Return       int64
	unseen             bool // its outcome is unknown, and no operation names its value
}

// The state after the history's last response. An unknown write that never
// applied is placed there, and not at every point where it would conflict,
// which would take exponential time.
const ended int64 = math.MinInt64

// Only the sign of an unseen value matters, so two states stand for all of
// them. Otherwise the search would try every subset of such writes.
const unseenValue int64 = math.MaxInt64

func step(value int64, o op) (bool, int64) {
	if o.F == "end" || value == ended {
		return true, ended
	}
	if o.F == "read" {
		return value == o.To, value
	}
	if o.Outcome == "conflict" {
		return o.F != "write" && value != o.From, value
	}
	// A deleted key does not exist once its tombstone is compacted away.
	applies := o.F == "write" || value == o.From || (o.F == "create" && value < 0)
	if !o.unseen {
		return applies, o.To
	}
	next := unseenValue
	if o.To < 0 {
		next = -unseenValue
	}
	return applies && next != value, next // one without effect is placed at the end
}

func markUnseen(ops []porcupine.Operation) {
	named := map[int64]bool{}
	for _, operation := range ops {
		o := operation.Input.(op)
		named[o.From] = true
		if o.F == "read" {
			named[o.To] = true
		}
	}
	for i := range ops {
		o := ops[i].Input.(op)
		o.unseen = o.Outcome == "unknown" && !named[o.To]
		ops[i].Input = o
	}
}

func (o op) String() string {
	return fmt.Sprintf("%s(%d, %d) %s %d: %s", o.F, o.From, o.To, o.Header, o.Offset, o.Outcome)
}

var model = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, _ any) (bool, any) { return step(state.(int64), input.(op)) },

	DescribeOperation: func(input, _ any) string { return input.(op).String() },
}

type history struct {
	keys                                              [][]porcupine.Operation
	reads, swaps, retries, conflicts, unknown, tooOld int
}

func (h *history) count(o op) error {
	switch o.F + " " + o.Outcome {
	case "read ok":
		h.reads++
	case "write ok":
	case "cas ok", "create ok":
		h.swaps++
		if o.Lost > 0 {
			h.retries++
		}
	case "cas conflict", "create conflict":
		h.conflicts++
	case "cas too-old", "create too-old":
		h.tooOld++
	case "cas unknown", "create unknown", "write unknown":
		h.unknown++
	default:
		return fmt.Errorf("impossible operation: %v", o)
	}
	return nil
}

func parse(in io.Reader) (*history, error) {
	h := &history{}
	clients := map[int]int{}
	var last int64
	for decoder := json.NewDecoder(in); ; {
		var o op
		if err := decoder.Decode(&o); err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if err := h.count(o); err != nil {
			return nil, err
		}
		if o.Return > last {
			last = o.Return
		}
		if o.Outcome == "too-old" { // no effect, and no information
			continue
		}
		if o.Outcome == "unknown" {
			o.Return = math.MaxInt64
		}
		if _, known := clients[o.Client]; !known {
			clients[o.Client] = len(clients)
		}
		for len(h.keys) <= o.Key {
			h.keys = append(h.keys, nil)
		}
		h.keys[o.Key] = append(h.keys[o.Key],
			porcupine.Operation{ClientId: clients[o.Client], Input: o, Call: o.Call, Return: o.Return})
	}
	for key := range h.keys {
		markUnseen(h.keys[key])
		h.keys[key] = append(h.keys[key],
			porcupine.Operation{Input: op{F: "end"}, Call: last + 1, Return: last + 1})
	}
	return h, nil
}

// check writes a page that shows a violation to the file `page`.
func (h *history) check(least int, timeout time.Duration, page string) error {
	for key, ops := range h.keys {
		switch porcupine.CheckOperationsTimeout(model, ops, timeout) {
		case porcupine.Ok:
		case porcupine.Illegal:
			_, info := porcupine.CheckOperationsVerbose(model, ops, timeout)
			if err := porcupine.VisualizePath(model, info, page); err != nil {
				page = err.Error()
			}
			return fmt.Errorf("register %d is not linearizable: %s", key, page)
		default:
			return fmt.Errorf("register %d was not checked within %v", key, timeout)
		}
	}
	if h.reads < least || h.swaps < least || h.conflicts < least {
		return errors.New("the history has too few reads, swaps or conflicts")
	}
	return nil
}

func run(path string, least int, timeout time.Duration) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	h, err := parse(file)
	if err != nil {
		return err
	}
	fmt.Printf("registers     %d reads, %d swaps, %d retried, %d conflicts, %d unknown, %d unchecked (too old)\n",
		h.reads, h.swaps, h.retries, h.conflicts, h.unknown, h.tooOld)
	return h.check(least, timeout, path+".html")
}

func main() {
	least := flag.Int("min", 20, "the fewest reads, swaps and conflicts that pass")
	timeout := flag.Duration("timeout", 2*time.Minute, "for each register")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: jepsen-register-check [-min N] [-timeout DURATION] HISTORY")
		os.Exit(2)
	}
	if err := run(flag.Arg(0), *least, *timeout); err != nil {
		fmt.Fprintln(os.Stderr, "VIOLATION", err)
		os.Exit(1)
	}
}
