# The libraries: checked before anything is compiled, and found by pkg-config.
# libraft must be exactly 0.15.0; libraft.py says where it comes from.
# LIBRAFT_SOURCE=/path/to/raft_0.15.0.orig.tar.gz builds it without a network.
# The unit tests, the simulator and the fuzzers link a second copy that has
# libraft's own asserts; LIBRAFT_ASSERTS=0 links the ordinary one instead.
PKG_CONFIG ?= pkg-config
ifneq ($(SYSROOT),)
PKG_CONFIG := env PKG_CONFIG_SYSROOT_DIR=$(SYSROOT) \
  PKG_CONFIG_LIBDIR=$(firstword $(wildcard $(SYSROOT)/usr/lib/*/pkgconfig)):$(SYSROOT)/usr/share/pkgconfig \
  pkg-config
endif
REQUIRED := libuv:1.44 libisal:2.19 zlib:1.2.11 snappy liblz4 libzstd smartcols:2.29 \
  jansson:2.14 rdkafka:1.9 yaml-0.1 expat libpcre2-8:10.32 liburing:2.1 openssl:3.0
HEADER_LIBRARIES := uthash.h utlist.h
MODULES := $(foreach r,$(REQUIRED),$(firstword $(subst :, ,$(r))))

# $(call once,VARIABLE,pkg-config arguments) runs pkg-config at the first use,
# which is after `make deps` has installed the libraries.
once = $(eval $(1) := $$(shell $(PKG_CONFIG) $(2) 2>/dev/null))$($(1))
MODULE_CFLAGS = $(call once,MODULE_CFLAGS,--cflags $(MODULES))
MODULE_LIBS = $(call once,MODULE_LIBS,--libs $(MODULES))
CHECK_LIBS = $(call once,CHECK_LIBS,--libs check)

RAFT_A := $(B)/libraft/libraft.a
RAFT_TEST_A := $(if $(filter 0,$(LIBRAFT_ASSERTS)),$(RAFT_A),$(B)/libraft/asserts/libraft.a)
# As system headers, so that our warnings do not apply to them.
LIBRARY_CFLAGS = -isystem $(B)/libraft/include $(patsubst -I%,-isystem %,$(MODULE_CFLAGS))
SYSTEM_LIBS = $(LDFLAGS) $(MODULE_LIBS) -lpthread -lm
LIBS = $(RAFT_A) $(SYSTEM_LIBS)
TEST_LIBS = $(CHECK_LIBS)

REQUIRE = CC="$(CC)" CPPFLAGS="$(CPPFLAGS)" PKG_CONFIG="$(PKG_CONFIG)" ./make/require.sh
$(B)/.required: make/require.sh make/libraries.mk
	@$(REQUIRE) $(REQUIRED) libcurl $(HEADER_LIBRARIES)
	@mkdir -p $(@D) && touch $@
$(B)/.required-by-tests: $(B)/.required
	@$(REQUIRE) check
	@touch $@
$(UNIT_OBJ): | $(B)/.required-by-tests

# The system's header-only libraries and its libraft are copied into every build. An
# updated file has the time of its package, so this stamp compares their contents.
HEADER_FILES = $(filter $(addprefix %/,$(HEADER_LIBRARIES)),$(shell $(CC) $(CPPFLAGS) -M \
  $(addprefix -include ,$(HEADER_LIBRARIES)) -x c /dev/null 2>/dev/null))
EMBEDDED_SUM = $(shell cat /dev/null $(HEADER_FILES) \
  $(wildcard $(shell $(PKG_CONFIG) --variable=libdir raft 2>/dev/null)/libraft.a) | cksum)
EMBEDDED := $(B)/.embedded
$(EMBEDDED): $(if $(wildcard $(EMBEDDED)),$(if $(findstring $(EMBEDDED_SUM),$(file <$(EMBEDDED))),,FORCE)) \
    | $(B)/.required
	@[ -e $@ ] || first=yes; echo '$(EMBEDDED_SUM)' >$@; [ -z "$$first" ] || touch -d @1 $@
$(LIB_OBJ) $(TOOL_OBJ) $(RAFT_A): $(EMBEDDED)
# For the bill of materials, because a link map does not show them.
$(B)/.header-files: FORCE | $(B)/.required
	@echo $(HEADER_FILES) >$@

# This file changes when LIBRAFT_SOURCE names another archive.
$(B)/libraft/source: $(if $(LIBRAFT_SOURCE),FORCE)
	@mkdir -p $(@D)
	@echo '$(LIBRAFT_SOURCE)' | cmp -s - $@ || echo '$(LIBRAFT_SOURCE)' >$@
$(B)/libraft/libraft.a $(B)/libraft/asserts/libraft.a: make/libraft.py \
    $(B)/libraft/source | $(B)/.required
	$(Q)python3 make/libraft.py $(@D) $(if $(filter-out $(RAFT_A),$@),--asserts) \
	  --source="$$(cat $(B)/libraft/source)" --cc="$(CC)" --pkg-config="$(PKG_CONFIG)" \
	  --cflags="$(OPT) -fno-omit-frame-pointer $(CPPFLAGS) $(CFLAGS)"
