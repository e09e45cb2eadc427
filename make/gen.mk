# The wire's structs and tables, generated from net/schema into $(B)/gen/schema.
SCHEMA := $(wildcard net/schema/*.schema)
GEN_DIR := $(B)/gen/schema
GEN_NAMES := $(SCHEMA:net/schema/%.schema=%) apis
GEN_H := $(patsubst %,$(GEN_DIR)/%.h,$(GEN_NAMES) handlers policies previews)
GEN_C := $(GEN_NAMES:%=$(GEN_DIR)/%.c)
GEN_OBJ := $(GEN_C:%.c=%.o)
# What must be there before anything is compiled. The generator leaves files
# alone that stay the same, so the stamp carries the time.
GEN_HEADERS := $(GEN_DIR)/.stamp $(B)/gen/base/release.h

# The version of the binary, the image, the Debian package and the Helm chart.
RELEASE := $(file <VERSION)
$(B)/gen/base/release.h: VERSION
	@mkdir -p $(@D)
	@echo '#define FLOTILLA_RELEASE "$(RELEASE)"' >$@

# The stamp lists the schemas, so that a deleted one is noticed too.
$(GEN_DIR)/.stamp: net/schema/generate.py net/schema/declarations.py $(SCHEMA) \
    $(if $(filter-out $(SCHEMA),$(file <$(GEN_DIR)/.stamp)),FORCE) | $(RAFT_A)
	@mkdir -p $(@D)
	@echo python3 net/schema/generate.py
	@python3 net/schema/generate.py $(GEN_DIR) $(SCHEMA)
	@python3 net/schema/declarations.py $(GEN_DIR) $(SCHEMA)
	@echo $(SCHEMA) >$@
$(GEN_H) $(GEN_C): $(GEN_DIR)/.stamp
	@:
$(GEN_OBJ): $(GEN_DIR)/%.o: $(GEN_DIR)/%.c
	@echo "  CC   $<"
	$(Q)$(COMPILE)
