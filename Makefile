# Flotilla's build. `make` builds; `make deps` installs what the build needs;
# `make run` and `make test` do everything by themselves. See `make help`.
MAKEFLAGS += -rR
# These count on make's command line alone: what the environment has by such
# names is of other programs.
OPTIONS := ARGS B CASE CHAOS CUT DIR FROM FUZZ_SEED GROWTH_MB HASH_SEEDS \
  IMAGE_FROM IMAGE_MAKE IMAGE_ROOT KAFKA_VERSION KINDS LOAD MATRIX \
  MODE MOVES_MB MOVES_SECONDS MUTANT_ARGS N NEMESIS NODES ONLY OPT PACE \
  PART PARTITIONS PARTS PATIENCE RATE RECORDS REPLAY ROUNDS \
  ROUNDS_BENCH ROWS \
  SAN SANITIZED_SEEDS SCALE SEED SET SHARDS SHORT STOPS SYSTEMS TARGET TESTS \
  TIME TOGETHER V WORKLOAD WRITE
OPTIONS += BACKUP_MB CONSOLE DISTROS KEEP LIBRAFT_ASSERTS SAMPLE SUITE TEST WERROR
$(foreach o,$(OPTIONS),$(if $(filter environment,$(origin $(o))),$(eval undefine $(o))))
CC ?= gcc
ifeq ($(origin CC),default)
CC := gcc
endif
B ?= build
# V=1 shows the commands.
Q := $(if $(V),,@)
# For a make within a recipe: all cores, unless the user has given -j.
JOBS = $(if $(filter -j%,$(MAKEFLAGS)),,-j$$(nproc))
# Line tables are enough for backtraces and profiles. Full debug information
# (CFLAGS=-g) makes the build a third slower, and does not change the code.
OPT ?= -O2 -g1
WARN := -std=c11 -D_GNU_SOURCE -Wall -Wextra -Wpedantic -Wconversion \
  -Wsign-conversion -Wshadow -Wundef -Wmissing-prototypes -Wcast-qual -Wvla \
  -Wformat=2 -Wswitch-enum
# Warnings are errors for developers and in CI, but not for the goals of a user,
# whose compiler may be newer than ours. WERROR=1 or WERROR=0 overrides this.
USER_GOALS := all run install deps deb portable image image-archive clean \
  console-deps dist source version help
WERROR ?= $(if $(filter-out $(USER_GOALS),$(MAKECMDGOALS)),1,0)
ifeq ($(WERROR),1)
WARN += -Werror
endif
# librdkafka's macros use what clang calls an extension.
ifneq ($(findstring clang,$(CC)),)
WARN += -Wno-gnu-statement-expression
endif
CFLAGS_ALL = $(WARN) $(OPT) -fno-omit-frame-pointer $(SAN) -iquote . \
  -iquote $(B)/gen $(LIBRARY_CFLAGS) $(CPPFLAGS) $(CFLAGS)
# An object that was compiled with warnings has them in a file beside it. A
# build with -Werror compiles those objects again, and only those.
COMPILE = $(CC) $(CFLAGS_ALL) -MMD -MP -c -o $@ $< 2>$@.warnings; status=$$?; \
  if [ -s $@.warnings ]; then cat $@.warnings >&2; else rm $@.warnings; fi; \
  exit $$status
# Where the libraries are, if not in this system (make image ARCH=...). What the
# environment says by this name is of other programs.
SYSROOT :=

# $(call sources,FOLDERS): their C files, including those in subfolders.
sources = $(sort $(foreach d,$(1),$(wildcard $(d)/*.c $(d)/*/*.c $(d)/*/*/*.c \
  $(d)/*/*/*/*.c)))
LIB_DIRS := base config auth raft partition metadata coordinator broker client link net registry \
  http monitoring
LIB_SRC := $(call sources,$(LIB_DIRS))
LIB_OBJ := $(LIB_SRC:%.c=$(B)/%.o)
TOOL_OBJ := $(patsubst %.c,$(B)/%.o,$(filter-out tools/portable/%,$(call sources,tools)))
SIM_OBJ := $(patsubst %.c,$(B)/%.o,$(wildcard tests/sim/*.c))
WHOLE_OBJ := $(patsubst %.c,$(B)/%.o,$(call sources,tests/sim/whole tests/sim/links \
  tests/sim/year tests/sim/registry tests/sim/client))
UNIT_SRC := $(wildcard tests/unit/*/test_*.c)
UNIT_OBJ := $(patsubst %.c,$(B)/%.o,$(call sources,tests/unit))

.PHONY: all
all: $(B)/flotilla $(B)/libflotilla.a

# The other parts use the variables of these two in their prerequisites.
FIRST_PARTS := make/libraries.mk make/gen.mk
include $(FIRST_PARTS) $(filter-out $(FIRST_PARTS),$(sort $(wildcard make/*.mk)))

$(B)/libflotilla.a: $(LIB_OBJ) $(GEN_OBJ)
	@rm -f $@
	@echo "  AR   $@"
	$(Q)ar rcs $@ $^

# The image's bill of materials comes from the link map, so `make image` sets RELINK.
# Running tests may start the program meanwhile, so it is replaced in one step.
RELINK :=
$(B)/flotilla: $(TOOL_OBJ) $(B)/libflotilla.a $(RAFT_A) $(RELINK)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@.new $(TOOL_OBJ) $(B)/libflotilla.a $(LIBS) \
	  $(if $(RELINK),-Xlinker -Map=$@.map)
	@mv $@.new $@

# Each tests/unit/FOLDER/test_x.c is a program of its own, $(B)/unit/test_x,
# linked with the library and with the simulator's environment.
SIM_LIB_OBJ := $(filter-out $(B)/tests/sim/main%.o,$(SIM_OBJ))
# What several of them share is a library too: a program that has a stand-in for
# part of the house must not get what needs the real one.
UNIT_COMMON := $(filter $(B)/tests/unit/support/%,$(UNIT_OBJ))
unit_object = $(filter %/$(1).o,$(UNIT_OBJ))
$(B)/libunit.a: $(UNIT_COMMON)
	@echo "  AR   $@"
	@rm -f $@
	$(Q)ar rcs $@ $^
$(B)/libtools.a: $(filter-out $(B)/tools/main.o,$(TOOL_OBJ))
	@echo "  AR   $@"
	@rm -f $@
	$(Q)ar rcs $@ $^
.SECONDEXPANSION:
$(UNIT_BIN): $(B)/unit/%: $$(call unit_object,$$*) $(B)/libunit.a $(SIM_LIB_OBJ) \
    $(CHECKER_OBJ) $(B)/libtools.a $(B)/libflotilla.a $(RAFT_TEST_A)
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS) $(TEST_LIBS)

$(B)/sim_main: $(SIM_OBJ) $(WHOLE_OBJ) $(CHECKER_OBJ) $(REGISTER_OBJ) $(B)/libflotilla.a \
    $(RAFT_TEST_A)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -o $@ $^ $(SYSTEM_LIBS)

# Which commit the binary is of; the file changes only when that does.
COMMIT := $(or $(firstword $(shell ./make/released.sh 2>/dev/null)),unknown)
$(B)/gen/tools/commit.h: FORCE
	@mkdir -p $(@D)
	@echo '#define FLOTILLA_COMMIT "$(COMMIT)"' | cmp -s - $@ || \
	  echo '#define FLOTILLA_COMMIT "$(COMMIT)"' >$@
$(B)/tools/cli/cli.o: $(B)/gen/tools/commit.h
.PHONY: FORCE
FORCE:

# The manual page and the completions come from the command table. What is
# installed is uninstalled; configuration and data are not touched.
PREFIX ?= /usr/local
INSTALL_TO := $(DESTDIR)$(PREFIX)
MAN_PAGE := share/man/man1/flotilla.1
COMPLETION_BASH := share/bash-completion/completions/flotilla
COMPLETION_ZSH := share/zsh/site-functions/_flotilla
COMPLETION_FISH := share/fish/vendor_completions.d/flotilla.fish
INSTALLED := $(addprefix $(INSTALL_TO)/,bin/flotilla $(MAN_PAGE) \
  $(COMPLETION_BASH) $(COMPLETION_ZSH) $(COMPLETION_FISH))
.PHONY: install uninstall
install: $(B)/flotilla
	install -d $(dir $(INSTALLED))
	install -m 755 $(B)/flotilla $(INSTALL_TO)/bin/flotilla
	$(B)/flotilla man >$(INSTALL_TO)/$(MAN_PAGE)
	$(B)/flotilla completion bash >$(INSTALL_TO)/$(COMPLETION_BASH)
	$(B)/flotilla completion zsh >$(INSTALL_TO)/$(COMPLETION_ZSH)
	$(B)/flotilla completion fish >$(INSTALL_TO)/$(COMPLETION_FISH)
uninstall:
	rm -f $(INSTALLED)

$(B)/%.o: %.c | $(GEN_HEADERS)
	@mkdir -p $(@D)
	@echo "  CC   $<"
	$(Q)$(COMPILE)

# $(B) also holds other builds and large downloads, which would slow every make.
OBJECT_DIRS := $(wildcard $(addprefix $(B)/,$(LIB_DIRS) tools tests jepsen gen console))
built = $(if $(OBJECT_DIRS),$(shell find $(OBJECT_DIRS) -name '$(1)' -type f))
-include $(call built,*.d)
ifeq ($(WERROR),1)
$(basename $(call built,*.o.warnings)): FORCE
endif

.SECONDARY: $(UNIT_OBJ) $(CHECKER_OBJ)
.PHONY: clean
clean:
	rm -rf $(B)
