# `make bench` measures the rows of docs/performance.md and prints the tables.
# `make bench-report` also writes them into the documentation, and
# `make bench-tables` does so from the saved results. See tests/bench/README.md.
.PHONY: bench bench-report bench-tables
BENCH := tests/bench/bench.py
BENCH_OPTIONS = --build $(B) $(if $(SYSTEMS),--systems $(SYSTEMS)) \
  $(if $(ROUNDS_BENCH),--rounds $(ROUNDS_BENCH)) $(ARGS)
bench bench-report: deps-foreign
	@$(MAKE) --no-print-directory all $(B)/bench/baseline $(B)/bench/slow_volume
	@python3 $(BENCH) $(BENCH_OPTIONS) $(if $(ROWS),--rows "$(ROWS)") \
	  $(if $(filter bench-report,$@),--publish)
bench-tables:
	@python3 $(BENCH) $(BENCH_OPTIONS) --saved --publish

# Further workloads: TLS, transactions, consumer groups, record sizes and NATS.
.PHONY: bench-workloads
SCALE ?= 1.0
bench-workloads: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 $(BENCH) workloads $(BENCH_OPTIONS) --only "$(ROWS)" --scale $(SCALE) \
	  $(if $(TOGETHER),--together)

$(B)/bench/baseline: $(patsubst %.c,$(B)/%.o,$(call sources,tests/bench/baseline)) \
    $(B)/libflotilla.a $(RAFT_A)
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS)

$(B)/bench/slow_volume: $(B)/tests/bench/slow_volume.o
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ -pthread

# Designs of the write path by their disk I/O alone. ARGS='PARTITIONS RUN_KIB'.
.PHONY: bench-designs
bench-designs: $(B)/bench/storage_designs
	@$< "$${TMPDIR:-/tmp}" $(ARGS)
$(B)/bench/storage_designs: $(B)/tests/bench/storage_designs.o
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS)

# The requests of tiered partitions to their bucket in a simulated month.
.PHONY: bench-tier-requests
bench-tier-requests: $(B)/bench/tier_requests
	@$<

# What moving partitions costs: its speed beside a synced cp, the time left that is
# told at half way, and the latency of producers meanwhile.
.PHONY: bench-moves
MOVES_MB ?= 5000
MOVES_SECONDS ?= 60
bench-moves: all
	@python3 $(BENCH) moves --build $(B) --mb $(MOVES_MB) \
	  --seconds $(MOVES_SECONDS)

# Three brokers become five, then three others, and a directory is wiped: under load,
# with kills.
.PHONY: bench-growth
GROWTH_MB ?= 500
bench-growth: all
	@python3 $(BENCH) growth --build $(B) --mb $(GROWTH_MB)

# Many partitions: creation, idle cost, load over all, a broker killed, restart.
# PARTS of idle, wire, rdkafka, kill, restart, again; crash (kill -9 of all) on request.
.PHONY: scale
PARTITIONS ?= 10000
PARTS ?= idle,wire,rdkafka,kill,restart,again
scale: all
	@python3 $(BENCH) scale --build $(B) --partitions $(PARTITIONS) \
	  --parts $(PARTS)

# Time and memory of a backup, its verification and its restore, at each size.
.PHONY: bench-backup
BACKUP_MB ?= 500,5000
bench-backup: all
	@python3 $(BENCH) backup --build $(B) --mb $(BACKUP_MB) $(ARGS)

# A gateway listener and the direct listeners of one cluster, in turns.
.PHONY: bench-gateway
bench-gateway: all
	@python3 $(BENCH) gateway --build $(B) $(ARGS)

# One partition across three regions, beside the capacity of the links. Needs root.
.PHONY: bench-regions
bench-regions: all
	@./make/deps.sh iproute2 procps vde-switch vde-wirefilter
	@unshare --net python3 $(BENCH) regions --build $(B) $(ARGS)

# Share groups beside Kafka: rate, CPU, latency, failover and memory.
.PHONY: bench-queues
bench-queues: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 $(BENCH) queues --build $(B) --scale $(SCALE) $(ARGS)

# Conditional writes per second, beside NATS JetStream.
.PHONY: bench-conditional
bench-conditional: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 $(BENCH) conditional --build $(B) $(ARGS)

# A million scheduled jobs: latency, lateness, traffic, failover and memory.
.PHONY: bench-schedule
bench-schedule: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 $(BENCH) schedule --build $(B) $(ARGS)

# A schema registry with 100,000 versions, and the cost of schema validation.
.PHONY: bench-registry
bench-registry: all
	@python3 $(BENCH) registry --build $(B) $(ARGS)

# A cluster link beside MirrorMaker 2, and the failover of many partitions.
.PHONY: bench-links
bench-links: deps-foreign
	@$(MAKE) --no-print-directory all
	@python3 $(BENCH) links --build $(B) $(ARGS)

# What clients see while one broker is half broken, beside Kafka. Needs root.
.PHONY: bench-gray
bench-gray: deps-foreign jepsen-build $(B)/venv/.requirements $(B)/bench/slow_volume
	@./make/deps.sh btrfs-progs xfsprogs
	@tests/harness/kafka_jars.sh $(B)/kafka
	@$(B)/venv/bin/python $(BENCH) gray --build $(B) $(ARGS)

# Full and uneven load, a busy core and three regions must demote no broker.
.PHONY: bench-healthy
bench-healthy: all
	@./make/deps.sh iproute2 procps vde-switch vde-wirefilter
	@unshare --net python3 $(BENCH) healthy --build $(B) $(ARGS)
