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
SANITIZED = $(MAKE) --no-print-directory $(JOBS) B=$(B)/$@ OPT="-O1 -g1"
ALL_TESTS = N=$(SANITIZED_SEEDS) all unit sim-seeds
# Only base/env and the client library in tools/ start threads.
THREADED_TESTS = $(basename $(notdir $(shell \
  grep -l -e env_uv -e thread_pool -e '"tools/' $(UNIT_SRC))))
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

# The sanitized parts of CI share one build with ASan and UBSan. It is
# unoptimized, because compiling takes longer than these tests, and made by
# clang, which has libFuzzer. Its pointer-overflow check is off because, unlike
# that of `make asan`, it rejects NULL + 0 for an empty array. It counts coverage
# for `make sanitized-fuzz`, but does not trace comparisons, which is slow.
SANITIZED_B := $(B)/sanitized
SANITIZED_UNITS := $(addprefix $(SANITIZED_B)/unit/test_, \
  acl admission backup base batch checkpoint config confluent connection \
  delivery fetch_session foreign_batch http jwt link_client link_decide \
  log_compare metadata_image mirror partition producer_state proxy_header sasl \
  roll_markers scram share_group tls transactions wal_receipt wire \
  avro json_schema protobuf store_model)
.PHONY: sanitized-build sanitized-unit sanitized-corpus sanitized-sim sanitized-brief \
  sanitized-links sanitized-fuzz
# Parts that run at the same time take turns.
sanitized-build: deps
	@./make/deps.sh $(FUZZ_PACKAGES)
	@mkdir -p $(SANITIZED_B)
	+@flock $(SANITIZED_B) $(MAKE) --no-print-directory $(JOBS) B=$(SANITIZED_B) \
	  CC=clang CONSOLE=0 OPT="-O0 -gline-tables-only" \
	  SAN="-fsanitize=address,undefined -fno-sanitize-recover=undefined \
	  -fsanitize-coverage=inline-8bit-counters,pc-table \
	  -fno-sanitize=pointer-overflow -D__SANITIZE_ADDRESS__" \
	  all fuzz-build $(SANITIZED_B)/sim_main $(SANITIZED_UNITS)
sanitized-unit: sanitized-build
	@./tests/unit/run.sh $(SANITIZED_UNITS)
sanitized-corpus: sanitized-build
	@./tests/fuzz/fuzz.sh corpus $(SANITIZED_B) 0 $(FUZZ_TARGETS)
sanitized-fuzz: sanitized-build
	@FUZZ_SEED=$(FUZZ_SEED) ./tests/fuzz/fuzz.sh run $(SANITIZED_B) $(TIME) $(TARGET)
sanitized-sim: sanitized-brief sanitized-links
sanitized-brief: sanitized-build
	@tests/sim/seeds.py $(SANITIZED_B)/sim_main 1 1 brief no-regressions
sanitized-links: sanitized-build
	@$(SANITIZED_B)/sim_main links 1 1
