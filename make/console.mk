# The web console, which is embedded in the binary.
#   make                 includes it if npm can install its libraries
#   make CONSOLE=0       leaves it out, and needs no npm
#   make CONSOLE=1       fails without it; the default for packages and images
#   make lint-console    Biome and the type check
#   make console-unit    its unit tests
CONSOLE_DIR := $(B)/console
CONSOLE_SRC := $(shell find console/src console/static -type f 2>/dev/null) \
  $(wildcard console/*.json console/scripts/*.py)
PACKAGES_CONSOLE = $(if $(filter 0,$(CONSOLE)),,$(call unless_installed,npm,nodejs npm))
CONSOLE_REQUIRED = CONSOLE=$(or $(CONSOLE),1)

.PHONY: console-deps console-tools console-unit lint-console
# `make run` installs npm while it compiles. A failure only leaves the console out.
console-deps:
	@$(if $(PACKAGES_CONSOLE),./make/deps.sh $(PACKAGES_CONSOLE) || true,:)

# This file changes when CONSOLE=0 is given or dropped.
$(CONSOLE_DIR)/disabled: FORCE
	@mkdir -p $(@D)
	@echo '$(filter 0,$(CONSOLE))' | cmp -s - $@ || echo '$(filter 0,$(CONSOLE))' >$@
# A plain `make` does not wait again for libraries that were unavailable.
CONSOLE_RETRY := $(and $(wildcard $(CONSOLE_DIR)/missing), \
  $(filter 1 console-deps test-programs all-programs,$(CONSOLE) $(MAKECMDGOALS)),FORCE)
$(CONSOLE_DIR)/assets.c: $(CONSOLE_SRC) $(SCHEMA) net/schema/declarations.py \
    $(CONSOLE_DIR)/disabled $(CONSOLE_RETRY) | $(B)/.required $(filter console-deps,$(MAKECMDGOALS))
	@echo "  WEB  console"
	$(Q)python3 console/scripts/bundle.py $(@D) $(CONSOLE)
$(CONSOLE_DIR)/assets.o: $(CONSOLE_DIR)/assets.c
	@echo "  CC   $<"
	$(Q)$(COMPILE)
$(B)/libflotilla.a lint-symbols: $(CONSOLE_DIR)/assets.o

# These are in console/, where editors look for them.
console-tools: console/node_modules/.installed console/generated/apis.ts
console/node_modules/.installed: console/package-lock.json | console-deps
	@echo "  NPM  $<"
	$(Q)cd console && npm ci --include=dev --prefer-offline --loglevel=error >/dev/null
	@touch $@
console/generated/apis.ts: console/scripts/apis.py net/schema/declarations.py $(SCHEMA)
	@mkdir -p $(@D)
	$(Q)python3 $< >$@.new && mv $@.new $@

lint-console: console-tools
	@echo biome, tsc
	@cd console && node_modules/.bin/biome ci --error-on-warnings && node_modules/.bin/tsc
console-unit: console-tools
	@rm -rf $(CONSOLE_DIR)/test
	@console/node_modules/.bin/esbuild console/test/*.test.ts --bundle --platform=node \
	  --log-level=warning --out-extension:.js=.cjs --outdir=$(CONSOLE_DIR)/test
	@node --test $(CONSOLE_DIR)/test/*.cjs
