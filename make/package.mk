# Release artifacts. `make portable` links build/portable/flotilla, which needs only
# libc. `make source` writes a source tarball, and `make deb` a Debian package of that
# binary. All are reproducible for a given commit. `make deb-test` installs, runs,
# removes and purges the package in a disposable copy of this system.
# `make portable-test` starts the binary on glibc 2.34, and scans it and the image with Syft.
# `make dist` collects these, the image and the Helm chart in build/dist, and
# `make dist-test` checks them. Run `make version` after editing the file VERSION.
PORTABLE := $(B)/portable/flotilla
PORTABLE_OBJ := $(patsubst %.c,$(B)/%.o,$(wildcard tools/portable/*.c)) $(B)/portable/libcurl.o
# g++ for libstdc++, which snappy needs
PACKAGES_PORTABLE := nasm g++ patch xz-utils
PACKAGES_DEB := debhelper
# Only libraries that every system has are linked dynamically. ISA-L follows
# libcrypto, because both define gf_mul and some linkers take the first one.
LIBS_PORTABLE = $(LDFLAGS) $(RAFT_A) $(B)/static/libsmartcols.a \
  -Wl,-Bstatic $(firstword $(shell $(PKG_CONFIG) --libs-only-l libuv-static)) -lrdkafka \
  $(B)/curl/libcurl.a -lexpat \
  -lsnappy -ljansson -lyaml -lpcre2-8 -luring -lssl -lcrypto -llz4 -lzstd -lz \
  $(shell $(PKG_CONFIG) --silence-errors --libs-only-l libxxhash) \
  $(B)/static/libisal.a -lstdc++ -Wl,-Bdynamic -static-libgcc -lpthread -ldl -lm
.PHONY: portable
portable: deps
	@./make/deps.sh $(PACKAGES_PORTABLE)
	@$(MAKE) --no-print-directory $(JOBS) WERROR=$(WERROR) $(CONSOLE_REQUIRED) all $(PORTABLE)
# The sources of the libraries that are built here, by the Debian package that has the same code.
SOURCE_PACKAGES := $(patsubst %,$(B)/sources/%/package,libisal-dev libsmartcols-dev \
  libcurl4-openssl-dev)
$(SOURCE_PACKAGES): FORCE
	$(Q)./make/source.sh update $(@D) $(notdir $(@D))
$(B)/static/%.a: $(B)/sources/%-dev/package make/static.sh make/source.sh
	@echo "  LIB  $@"
	$(Q)CC="$(CC)" ./make/static.sh $(<D) $@
$(B)/curl/libcurl.a: $(B)/sources/libcurl4-openssl-dev/package make/curl.sh make/source.sh
	@echo "  LIB  $@"
	$(Q)CC="$(CC)" ./make/curl.sh $(<D) $(@D)
# Takes the place of the object in libflotilla.a, which loads libcurl at run time.
$(B)/portable/libcurl.o: base/env/http/libcurl.c $(B)/base/env/http/libcurl.o
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS_ALL) -DLIBCURL_LINKED -c -o $@ $<
# Stripped, because the symbols contain build paths. Always linked again, because an
# updated library has the time of its package, which can be older than the binary.
$(PORTABLE): $(TOOL_OBJ) $(PORTABLE_OBJ) $(B)/libflotilla.a $(B)/static/libisal.a \
    $(B)/static/libsmartcols.a $(B)/curl/libcurl.a $(RAFT_A) $(B)/.header-files FORCE
	@mkdir -p $(@D)
	@echo "  LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -s -pie -Wl,-z,relro,-z,now,-Map=$@.map -o $@ $(TOOL_OBJ) \
	  $(PORTABLE_OBJ) $(B)/libflotilla.a $(LIBS_PORTABLE)
	$(Q)./make/glibc.sh $@
	$(Q)python3 make/bundled.py $@ $(B)

.PHONY: portable-test version source dist dist-test deb deb-test
$(B)/artifact-tools/bin/syft:
	@$(REQUIRE_MICROMAMBA)
	@micromamba create -q -y -p $(abspath $(B))/artifact-tools -c conda-forge syft \
	  sysroot_linux-64=2.34
portable-test: portable $(B)/artifact-tools/bin/syft $(B)/venv/.requirements
	@$(MAKE) --no-print-directory image-archive
	@$(B)/venv/bin/python -m pytest -q --build $(B) tests/packaging/test_artifacts.py
DIST = flotilla-$(RELEASE)
version:
	@./make/version.sh
# The source tarball is made from HEAD, so the binaries must be too. The package
# and the image share object files, so they are built one after the other.
dist:
	@changes=$$(git status --porcelain) && [ -z "$$changes" ] || { echo \
	  "make dist needs a git clone without uncommitted files; see git status." >&2; exit 1; }
	@$(MAKE) --no-print-directory source deb
	@$(MAKE) --no-print-directory image-archive
	@./make/dist.sh $(B)
dist-test: dist $(B)/venv/.requirements
	@cd $(B)/dist && ../venv/bin/python -m pytest -q $(CURDIR)/tests/packaging/test_dist.py
source:
	@mkdir -p $(B)
	@git archive --prefix=$(DIST)/ \
	  --add-virtual-file="$(DIST)/.released:$$(./make/released.sh)" HEAD | \
	  gzip -9n >$(B)/$(DIST).tar.gz
	@echo $(B)/$(DIST).tar.gz
deb: portable
	@./make/deps.sh $(PACKAGES_DEB)
	@./deploy/debian/build.sh $(PORTABLE) $(B)
# Links and packages a second time to check reproducibility.
deb-test: deb
	@./make/deps.sh lintian iproute2 systemd
	@mv $(B)/flotilla_*.deb $(PORTABLE) $(B)/static
	@umask 077; TZ=Asia/Tokyo $(MAKE) --no-print-directory deb
	@cmp $(B)/flotilla_*.deb $(B)/static/flotilla_*.deb
	@rm $(B)/static/flotilla*
	@python3 tests/packaging/deb_test.py $(B)/flotilla_*.deb
