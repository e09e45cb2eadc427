# The linters. Each gate is a target of its own, and installs what it needs.
#   make lint-quick   the files that differ from main: before a commit
#   make lint-fast    all files, all gates but cppcheck: what CI runs
#   make lint         cppcheck as well
#   make lint-workflows   actionlint on .github/workflows; needs Go
#   make format       formats the C sources
#   make compile_commands.json
# ruff.toml lists the old Python files that ruff and mypy leave alone.
LINT_DIRS := $(LIB_DIRS) tools jepsen tests
LINT_FILES := $(shell find $(LINT_DIRS) -name '*.[ch]' 2>/dev/null | sort)
LINT_C = $(filter %.c,$(LINT_FILES))
LINT_VENV := $(B)/lint
CLANG ?= clang
# Every release of clang-format formats differently, so its version is pinned.
CLANG_FORMAT ?= $(LINT_VENV)/bin/clang-format
CLANG_TIDY ?= clang-tidy
CPPCHECK ?= cppcheck
ACTIONLINT := go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.7
LINT_FLAGS = $(filter-out -Werror,$(WARN)) -iquote . -iquote $(B)/gen $(LIBRARY_CFLAGS) \
  $(CPPFLAGS)
CLANG_FLAGS = $(LINT_FLAGS) -Wno-gnu-statement-expression
LINT_HEADERS := $(GEN_HEADERS) $(B)/gen/tools/commit.h
# $(call for_files,FILES) COMMAND: on all cores.
for_files = printf '%s\n' $(1) | xargs -r -P $$(nproc) -n 8

.PHONY: lint lint-fast lint-quick lint-layers lint-headers lint-symbols \
  lint-selftest lint-warnings lint-clang lint-deps lint-format lint-cppcheck \
  lint-tidy lint-python lint-ruff lint-mypy lint-workflows format compile_commands.json
# lint-tidy reports clang's warnings too, which saves lint-clang's time.
lint-fast: lint-deps
	@$(MAKE) --no-print-directory $(JOBS) lint-warnings lint-layers lint-headers \
	  lint-symbols lint-selftest lint-format lint-python lint-console lint-tidy
lint: lint-fast
	@$(MAKE) --no-print-directory lint-cppcheck
lint-quick:
	@changed=$$(tests/lint/changed.sh) && \
	sources=$$(echo "$$changed" | grep '\.[ch]$$' | xargs) && \
	$(MAKE) --no-print-directory $(JOBS) LINT_FILES="$$sources" lint-layers lint-ruff \
	  $${sources:+lint-format lint-tidy} \
	  $$(echo "$$changed" | grep -q '^console/' && echo lint-console) \
	  $$(echo "$$changed" | grep -v -E '^(tests|jepsen)/' | grep -q '\.py$$' && echo lint-mypy)
lint-deps: deps
	@./make/deps.sh clang-tidy

$(LINT_VENV)/.requirements: tests/lint/requirements.txt
	@./make/deps.sh python3-venv
	@echo "  PIP  $<"
	$(Q)$(NEW_VENV) $(@D)
	$(Q)$(@D)/bin/pip -q --disable-pip-version-check install --no-compile -r $<
	@touch $@

# The program compiles without a warning, also if `make` built it before.
lint-warnings: all
# Nothing includes upward, and handlers ask before they look.
lint-layers:
	@echo $@
	@tests/lint/layers.sh
	@tests/lint/access.sh
	@tests/lint/removal.sh
	@tests/lint/loop_files.py
# Every header compiles alone.
lint-headers: $(GEN_HEADERS)
	@echo $@
	@tests/lint/headers.sh . $(CC) $(LINT_FLAGS) -Werror -Wno-unused-macros
# Clock, randomness, files, sockets and threads come through base/env only.
lint-symbols: $(LIB_OBJ) $(GEN_OBJ)
	@echo $@
	@tests/lint/symbols.sh tests/lint/symbols.allow $(B) $^
# The other compiler warns of nothing either.
lint-clang: $(LINT_HEADERS)
	@./make/deps.sh clang
	@echo $@
	@$(call for_files,$(LINT_C)) $(CLANG) $(CLANG_FLAGS) -Werror -fsyntax-only
# Each of the gates above catches the faults planted for it.
lint-selftest: $(LINT_VENV)/.requirements
	@echo $@
	@PATH="$(abspath $(LINT_VENV))/bin:$$PATH" tests/lint/selftest.sh $(CC)
lint-format: $(LINT_VENV)/.requirements
	@echo clang-format
	@$(call for_files,$(LINT_FILES)) $(CLANG_FORMAT) --dry-run -Werror
format: $(LINT_VENV)/.requirements
	@$(call for_files,$(LINT_FILES)) $(CLANG_FORMAT) -i
# Two old headers have macros whose argument, a string literal, takes no parentheses.
# The first entry that matches the end of a file's name applies.
lint-tidy: export TIDY_FILES := [{name: base/codec/wire.h, lines: [[1, 1]]}, \
  {name: coordinator/impl.h, lines: [[1, 1]]}, {name: .c}, {name: .h}]
# Without carets, clang does not count the warnings in system headers aloud.
lint-tidy: $(LINT_HEADERS)
	@./make/deps.sh clang-tidy
	@echo clang-tidy
	@$(call for_files,$(LINT_C)) sh -c '$(CLANG_TIDY) --quiet \
	  --line-filter="$$TIDY_FILES" "$$@" -- $(CLANG_FLAGS) -fno-caret-diagnostics' $@
lint-workflows:
	@echo actionlint
	@$(ACTIONLINT) .github/workflows/*.yml
lint-python: lint-ruff lint-mypy
lint-ruff: $(LINT_VENV)/.requirements
	@echo ruff
	@$(LINT_VENV)/bin/ruff check -q .
# The files that ruff checks, except the tests.
lint-mypy: $(LINT_VENV)/.requirements
	@echo mypy
	@$(LINT_VENV)/bin/mypy --strict --no-error-summary --cache-dir $(LINT_VENV)/mypy \
	  $$($(LINT_VENV)/bin/ruff check --show-files . | xargs -d '\n' realpath --relative-to=. | \
	    grep '\.py$$' | grep -v -E '^(tests|jepsen)/')
# (What is suppressed are its mistakes about uthash, ASSERT and what else does
# not return, and what the compiler and the sanitizers know better.)
lint-cppcheck: $(GEN_HEADERS)
	@./make/deps.sh cppcheck
	@echo cppcheck
	@$(CPPCHECK) --quiet --error-exitcode=1 --std=c11 --inline-suppr -j $$(nproc) \
	  --enable=warning,portability --suppress=missingIncludeSystem \
	  --suppress=uninitvar --suppress=nullPointerRedundantCheck \
  --suppress=nullPointerArithmeticRedundantCheck \
  --suppress=arrayIndexOutOfBoundsCond --suppress=negativeIndex \
	  --suppress=unknownMacro --suppress=pointerSize \
	  --suppress=shiftTooManyBitsSigned \
	  --suppress=uninitStructMember --suppress=internalAstError --library=tests/lint/cppcheck.cfg \
	  -D__STDC_VERSION__=201112L -I . -I $(B)/gen $(LINT_C)

# For clangd and other editors' tools.
compile_commands.json: $(LINT_HEADERS)
	@python3 make/compile_commands.py $(LINT_C) -- $(CC) $(CFLAGS_ALL) >$@
