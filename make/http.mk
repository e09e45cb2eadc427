# The OpenAPI file, as the bytes of a C array.
$(B)/gen/http/v1/openapi.inc: http/v1/openapi.yaml
	@mkdir -p $(@D)
	$(Q)od -An -v -tu1 $< | sed 's/[0-9][0-9]*/&,/g' >$@
$(B)/http/v1/v1.o: $(B)/gen/http/v1/openapi.inc
# The linters wait only for this target.
$(GEN_DIR)/.stamp: | $(B)/gen/http/v1/openapi.inc
