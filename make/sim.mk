# The simulator: one seed with its event hash, or N seeds from SEED on. MODE is
# whole (whole brokers and clients), raft (Raft groups alone: faster) or members
# (of groups whose members come and go). CUT is what a shrunk seed is cut down to (tests/sim/main.c).
SEED ?= 1
N ?= 100
MODE ?= raft
SIM_MODE = $(filter raft members,$(MODE))
# gcc's inline memcpy is slow for the simulated disks' pages.
$(B)/tests/sim/sim_image.o: private CFLAGS_ALL += -fno-builtin
.PHONY: sim sim-seeds
sim: MODE := whole
sim: $(B)/sim_main $(if $(filter registers,$(CUT)),$(REGISTER_CHECK))
	@$(B)/sim_main $(SIM_MODE) $(SEED) $(CUT)
sim-seeds: $(B)/sim_main
	@$(B)/sim_main $(SIM_MODE) $(SEED) $(N)
# Seeds of whole brokers in two processes, those that once failed first; totals.
# sim-ci runs SIM_SEEDS of them and fails when they do not do enough.
SIM_SEEDS ?= 320
# sim-brief: N seeds of one minute each, with faults and changes all the time.
.PHONY: sim-whole sim-brief sim-ci
sim-whole: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N)
sim-brief: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief faults=$$(($(N) * 25)) \
	  joined=$$(($(N) / 2)) drained=$$(($(N) / 3)) wiped=$$(($(N) / 4)) \
	  removed=$$(($(N) / 6)) forced=$$(($(N) / 20))
.PHONY: sim-gateway
sim-gateway: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief gateway faults=$$(($(N) * 20))
# Brief seeds with a share group: N directly, and a third as many through gateways.
.PHONY: sim-queues
sim-queues: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief queues \
	  deliveries=$$(($(N) * 500)) dead=$$(($(N) * 20))
	@tests/sim/seeds.py $(B)/sim_main $$(($(SEED) + $(N))) $$(($(N) / 3)) brief gateway queues
# Brief seeds in which files are corrupted at crashes.
.PHONY: sim-corrupt
sim-corrupt: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief corrupt \
	  rotten=$$(($(N) * 2)) forced=$$(($(N) / 5))
# Brief seeds with tiered topics: N, and an eighth as many each with a share group
# and with corrupt files.
.PHONY: sim-tier
sim-tier: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief tier pages=$(N) \
	  remote=$$(($(N) * 300)) deleted=$(N) copies=$$(($(N) / 8))
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $$(($(N) / 8)) brief queues tier
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $$(($(N) / 8)) brief corrupt tier
# Two linked clusters: N seeds from SEED on.
.PHONY: sim-links
sim-links: $(B)/sim_main
	@$(B)/sim_main links 711 1 >/dev/null # an isolated leader misses the failover
	@$(B)/sim_main links 684 1 >/dev/null # the same for DeleteRecords
	@$(B)/sim_main links 408 1 >/dev/null # an open transaction has lost its records
	@$(B)/sim_main links $(SEED) $(N)
# sim-registers: N brief seeds in which compare-and-set registers must be linearizable.
.PHONY: sim-registers
sim-registers: $(B)/sim_main $(REGISTER_CHECK)
	@tests/sim/seeds.py $(B)/sim_main $(SEED) $(N) brief registers faults=$$(($(N) * 20)) \
	  swaps=$$(($(N) * 400)) conflicts=$$(($(N) * 400)) retried=$$(($(N) * 20)) unchecked=1
# sim-registry: N seeds of the schema registry under faults.
.PHONY: sim-registry
sim-registry: $(B)/sim_main
	@$(B)/sim_main registry 112 1 >/dev/null # a deposed leader reports an old end
	@$(B)/sim_main registry 110 1 >/dev/null # new replicas exist before the forced recovery
	@$(B)/sim_main registry $(SEED) $(N)
# sim-liveness: N seeds that require service while a minority stays faulty.
.PHONY: sim-liveness
sim-liveness: $(B)/sim_main
	@$(B)/sim_main liveness 154 1 >/dev/null # a disk hangs while its peers are overloaded
	@$(B)/sim_main liveness $(SEED) $(N)
# sim-space: N seeds of erasure and compaction on small disks.
.PHONY: sim-space
sim-space: $(B)/sim_main
	@$(B)/sim_main space $(SEED) $(N)
# sim-year: a year of churn, with SCALE times the usual number of clients.
.PHONY: sim-year
sim-year: SCALE = 1
sim-year: $(B)/sim_main
	@$(B)/sim_main year $(SEED) $(SCALE)
sim-ci: $(B)/sim_main
	@tests/sim/seeds.py $(B)/sim_main 1 $(SIM_SEEDS) seeds=$(SIM_SEEDS) \
	  days=$$(($(SIM_SEEDS) * 94))e-4 \
	  acknowledged=$$(($(SIM_SEEDS) * 3125)) faults=$$(($(SIM_SEEDS) * 94))
# The same seeds with gcc, clang and gcc's sanitizers: the same event hashes.
HASH_SEEDS ?= 2 3 8
.PHONY: sim-hashes
sim-hashes: $(B)/sim_main
	@./make/deps.sh clang
	@$(MAKE) --no-print-directory CC=$(CLANG) B=$(B)/clang $(B)/clang/sim_main
	@$(MAKE) --no-print-directory B=$(B)/asan OPT="-O1 -g1" \
	  SAN="-fsanitize=address,undefined $(UNDEFINED)" $(B)/asan/sim_main
	@ASAN_OPTIONS=detect_leaks=0 tests/sim/hashes.sh "$(HASH_SEEDS)" \
	  $(B)/sim_main $(B)/clang/sim_main $(B)/asan/sim_main
# Defects that the simulator alone must find (tests/fault/planted.txt).
.PHONY: planted
planted:
	@./make/deps.sh ccache
	@PATH="/usr/lib/ccache:$$PATH" python3 tests/fault/planted.py $(ONLY)
