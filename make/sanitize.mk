# `make asan`, `make ubsan`, `make tsan`: builds with gcc's sanitizers, in build
# folders of their own. $(B)/asan/flotilla, $(B)/tsan/flotilla and so on can be
# used as the plain program can.
# asan and ubsan run the unit tests and SANITIZED_SEEDS seeds of the simulator;
# asan also reports leaks. The simulator has one thread, so tsan runs the unit
# tests that can start threads, and real brokers of three shards under load.
# (With -fsanitize=undefined gcc warns of format strings that may be NULL.)
SANITIZED_SEEDS ?= 10
UNDEFINED := -fno-sanitize-recover=undefined -Wno-format-truncation \
  -Wno-null-dereference
SANITIZED = $(MAKE) --no-print-directory $(JOBS) B=$(B)/$@ OPT="-O1 -g"
ALL_TESTS = N=$(SANITIZED_SEEDS) all unit sim-seeds
# Only base/env_uv and the client library in tools/ start threads.
THREADED_TESTS = $(basename $(notdir $(shell \
  grep -l -e env_uv -e '"tools/' $(UNIT_SRC))))
.PHONY: asan ubsan tsan
asan:
	+@ASAN_OPTIONS=detect_leaks=1 $(SANITIZED) $(ALL_TESTS) \
	  SAN="-fsanitize=address,undefined $(UNDEFINED)"
ubsan:
	+@$(SANITIZED) $(ALL_TESTS) SAN="-fsanitize=undefined $(UNDEFINED)"
tsan: export TSAN_OPTIONS := suppressions=$(CURDIR)/make/tsan.supp
tsan: all
	+@$(SANITIZED) SAN="-fsanitize=thread" ONLY="$(THREADED_TESTS)" all unit
	+@$(SANITIZED) SAN="-fsanitize=thread" STOPS=3 stop-test
