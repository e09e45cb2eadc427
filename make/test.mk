# The tiers of tests (docs/testing.md). Each installs and builds what it needs.
#   make check       before each commit
#   make test        before a pull request
#   make test-ci     the rest of what CI runs
#   make test-release every part, with fewer seeds and shorter soaks; resumes too
#   make test-all    everything, at full size; resumes after an interruption
#   make test-status the parts of test-all that have not passed on this commit
#   make test-list   the parts; PART=name,name runs only those, PART=kind one kind
#   make unit [ONLY=wal] [CASE=name] [TEST=name]   one unit test program, case or test
#   make integration [ONLY=expression]    pytest's -k
.PHONY: check test test-ci test-release test-all test-list test-status check-programs \
  test-programs all-programs test-packages all-packages unit unit-quick unit-slow integration
SUBMAKE := $(MAKE) --no-print-directory -s -j$$(nproc)
TEST_PYTHON := $(B)/venv/bin/python
RUN_TIER = exec $(TEST_PYTHON) tests/tiers/run_tier.py $@ --build $(B) --parts "$(PART)"
COMMA := ,
# These runs take hours, so a missing micromamba is reported before they start.
WHOLE_KINDS = $(filter all cluster alone benchmark,$(subst $(COMMA), ,$(or $(PART),all)))

check: deps
	@./make/deps.sh $(PACKAGES_FAST_LINKER)
	+@$(SUBMAKE) check-programs
	@$(RUN_TIER)
test: deps
	@./make/deps.sh $(PACKAGES_FAST_LINKER) kcat
	+@$(SUBMAKE) $(if $(PART),all-packages all-programs,test-packages test-programs)
	@$(RUN_TIER)
test-ci test-release test-all: deps
	@$(if $(and $(filter-out test-ci,$@),$(WHOLE_KINDS)),$(REQUIRE_MICROMAMBA))
	@./make/deps.sh $(PACKAGES_FAST_LINKER)
	+@$(SUBMAKE) all-packages all-programs
	@$(RUN_TIER)
test-list:
	@python3 tests/tiers/run_tier.py list
test-status:
	@python3 tests/tiers/run_tier.py status --build $(B)

UNIT_BIN := $(patsubst %.c,$(B)/unit/%,$(notdir $(UNIT_SRC)))
# The programs that take more than three seconds, the slowest first.
UNIT_SLOW := $(addprefix $(B)/unit/test_, \
  group_reads snapshot_cost overload last_use \
  repair partition_cluster write_once tier_read transaction file_jobs share_schedule catchup \
  rest_api bootstrap_users crash_points transactions env_tls transport_tls tier_log \
  fault_loops tier_deletion metadata_cluster wal recycle link_sync regions schedule_model \
  read_cache wal_crash wal_receipt deleted_files store_rules checker raft_random \
  tier_rebuild roster_cluster coordinator data_dirs compaction diverged wrong_clock \
  next_step demotion undelete certificates delivery_model confluent_sim link_fetcher \
  share_survival link_roles dead_letters batch write_scheduling fetch_idle migration busy_disks \
  quiet_partitions erasure copy_space removed_segments small_transfer many_transfers)
UNIT_QUICK := $(filter-out $(UNIT_SLOW),$(UNIT_BIN))
# Long simulations, which are several times slower with sanitizers. With SAMPLE=1,
# each of their loop tests runs only for its first and last value.
UNIT_SAMPLED := $(addprefix $(B)/unit/test_, \
  repair overload partition_cluster tier_read catchup file_jobs link_sync rest_api \
  tier_log compaction transaction write_once)

# Compiling these takes longer than running their own code.
$(UNIT_SRC:%.c=$(B)/%.o): private OPT := $(OPT:-O2=-O1)

# Parts run side by side, so everything that they share is built before.
check-programs: $(B)/venv/.requirements all $(B)/sim_main $(UNIT_QUICK)
test-programs: check-programs $(JEPSEN_PROGRAMS)
all-programs: test-programs $(UNIT_SLOW) console-tools $(B)/store-shell $(B)/schema-shell \
  $(REGISTER_CHECK)
test-packages:
	@[ "$$(id -u)" != 0 ] || ./make/deps.sh $(PACKAGES_JEPSEN)
all-packages: deps-foreign
	@./make/deps.sh $(PACKAGES_JEPSEN) $(FUZZ_PACKAGES)
$(B)/venv/.requirements: tests/requirements.txt
	@echo "  PIP  $<"
	$(Q)$(NEW_VENV) $(@D)
	$(Q)$(TEST_PYTHON) -m pip -q --disable-pip-version-check install --no-compile -r $<
	@touch $@

UNIT_CHOSEN := $(if $(filter unit,$(MAKECMDGOALS)),$(ONLY:test_%=%))
ifneq ($(filter-out $(UNIT_BIN),$(UNIT_CHOSEN:%=$(B)/unit/test_%)),)
$(error unknown unit test: tests/unit/*/test_$(UNIT_CHOSEN).c does not exist)
endif
unit: $(or $(UNIT_CHOSEN:%=$(B)/unit/test_%),$(UNIT_SLOW) $(UNIT_QUICK))
unit-quick: $(UNIT_QUICK)
unit-slow: $(UNIT_SLOW)
unit unit-quick unit-slow:
	@$(if $(CASE),CK_RUN_CASE=$(CASE)) $(if $(TEST),FLOTILLA_UNIT_TEST=$(TEST)) \
	  $(if $(SAMPLE),FLOTILLA_SAMPLED_PROGRAMS="$(UNIT_SAMPLED)") \
	  ./tests/unit/run.sh $^

integration: deps
	+@$(SUBMAKE) $(B)/venv/.requirements all $(B)/jepsen-check $(B)/store-shell \
	  $(B)/schema-shell $(B)/unit/test_object_store
	@$(TEST_PYTHON) -m pytest --build=$(B) -m "not benchmark" \
	  $(if $(ONLY),-k "$(ONLY)",tests/integration) $(ARGS)

# N random sequences of operations from SEED on (tests/integration/lifecycle).
.PHONY: lifecycle
lifecycle: deps
	+@$(SUBMAKE) $(B)/venv/.requirements all
	@LIFECYCLE_SEED=$(SEED) LIFECYCLE_N=$(N) \
	  $(TEST_PYTHON) -m pytest -qs --build=$(B) tests/integration/lifecycle $(ARGS)

# MIB of records pass through brokers with a tenth as much disk, to real S3 servers.
MIB = 10240
.PHONY: tier-test
tier-test: deps
	+@$(SUBMAKE) $(B)/venv/.requirements all
	@TIER_TEST_MIB=$(MIB) $(TEST_PYTHON) -m pytest -qs --build=$(B) \
	  tests/integration/tier/test_tier_at_scale.py $(ARGS)

# Over a hundred test programs are linked, and mold does that five times as fast.
PACKAGES_FAST_LINKER := mold
HAVE_MOLD = $(shell $(CC) -fuse-ld=mold -Wl,--version >/dev/null 2>&1 && echo yes)
FAST_LINKER = $(if $(HAVE_MOLD),-fuse-ld=mold)
$(B)/unit/%: private SYSTEM_LIBS += $(FAST_LINKER)
$(B)/unit/%: private TEST_LIBS += -Wl,--wrap=_mark_point # support/mark_point.c
$(B)/unit/%: private TEST_LIBS += -Wl,--wrap=_tcase_add_test # support/runner/one_test.c
$(B)/unit/test_file_jobs: private TEST_LIBS += -Wl,--wrap=env_work_submit
$(B)/unit/test_removed_segments: private TEST_LIBS += -Wl,--wrap=env_work_submit \
  -Wl,--wrap=env_disk_read_submit
$(B)/unit/test_batch_lanes: private TEST_LIBS += -Wl,--wrap=env_long_submit
$(B)/unit/test_data_dirs: private TEST_LIBS += -Wl,--wrap=env_same_space
$(B)/unit/test_disk_space: private TEST_LIBS += -Wl,--wrap=env_fs_space
$(B)/sim_main: private SYSTEM_LIBS += $(FAST_LINKER)
$(B)/fuzz_%: private SYSTEM_LIBS += $(FAST_LINKER)
