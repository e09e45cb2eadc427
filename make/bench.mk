# Figures of this machine. SYSTEMS=all measures Apache Kafka and NATS beside
# it, taking turns (NATS needs Go); ROWS=text takes the rows with it in the name;
# TOGETHER=1 warms each system once and keeps them all up. tests/bench/README.md
# has the other options.
.PHONY: bench
SYSTEMS ?= flotilla,baseline
ROUNDS_BENCH ?= 3
ROWS ?=
SCALE ?= 1.0
bench: deps-foreign
	@$(MAKE) --no-print-directory all $(B)/bench/baseline
	@python3 tests/bench/bench.py --build $(B) --rounds $(ROUNDS_BENCH) \
	  --systems $(SYSTEMS) --only "$(ROWS)" --scale $(SCALE) \
	  $(if $(TOGETHER),--together) $(ARGS)

$(B)/bench/baseline: $(patsubst %.c,$(B)/%.o,$(call sources,tests/bench/baseline)) \
    $(B)/libflotilla.a $(RAFT_A)
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS)

# Designs of the write path by their disk I/O alone. ARGS='PARTITIONS RUN_KIB'.
.PHONY: bench-designs
bench-designs: $(B)/bench/storage_designs
	@$< "$${TMPDIR:-/tmp}" $(ARGS)
$(B)/bench/storage_designs: $(B)/tests/bench/storage_designs.o
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS)

# What moving partitions costs: its speed beside a synced cp, the time left that is
# told at half way, and the latency of producers meanwhile.
.PHONY: bench-moves
MOVES_MB ?= 5000
MOVES_SECONDS ?= 60
bench-moves: all
	@python3 tests/bench/moves.py --build $(B) --mb $(MOVES_MB) \
	  --seconds $(MOVES_SECONDS)

# Three brokers become five, then three others, and a directory is wiped: under load,
# with kills.
.PHONY: bench-growth
GROWTH_MB ?= 500
bench-growth: all
	@python3 tests/bench/growth.py --build $(B) --mb $(GROWTH_MB)

# Many partitions: creation, idle cost, load over all, a broker killed, restart.
# PARTS of idle, wire, rdkafka, kill, restart, again; crash (kill -9 of all) on request.
.PHONY: scale
PARTITIONS ?= 10000
PARTS ?= idle,wire,rdkafka,kill,restart,again
scale: all
	@python3 tests/bench/scale.py --build $(B) --partitions $(PARTITIONS) \
	  --parts $(PARTS)

# Time and memory of a backup, its verification and its restore, at each size.
.PHONY: bench-backup
BACKUP_MB ?= 500,5000
bench-backup: all
	@python3 tests/bench/backup_bench.py --build $(B) --mb $(BACKUP_MB) $(ARGS)

# A gateway listener and the direct listeners of one cluster, in turns.
.PHONY: bench-gateway
bench-gateway: all
	@python3 tests/bench/gateway_bench.py --build $(B) $(ARGS)

# One partition across three regions, beside the capacity of the links. Needs root.
.PHONY: bench-regions
bench-regions: all
	@./make/deps.sh iproute2 procps vde-switch vde-wirefilter
	@unshare --net python3 tests/bench/regions_bench.py --build $(B) $(ARGS)

# Share groups beside Kafka: rate, CPU, latency, failover and memory.
.PHONY: bench-queues
bench-queues: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 tests/bench/queue_bench.py --build $(B) --scale $(SCALE) $(ARGS)

# A million scheduled jobs: latency, lateness, traffic, failover and memory.
.PHONY: bench-schedule
bench-schedule: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 tests/bench/schedule_bench.py --build $(B) $(ARGS)

# A cluster link beside MirrorMaker 2, and the failover of many partitions.
.PHONY: bench-links
bench-links: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 tests/bench/link_bench.py --build $(B) $(ARGS)

# What clients see while one broker is half broken, beside Kafka. Needs root.
.PHONY: bench-gray
bench-gray: deps-foreign jepsen-build $(B)/venv/.requirements
	@tests/harness/kafka_jars.sh $(B)/kafka
	@$(B)/venv/bin/python tests/bench/gray/gray_bench.py --build $(B) $(ARGS)
