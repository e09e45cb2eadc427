# `make distro-test [DISTROS=trixie:root] [KEEP=folder]`: make run, make check and
# make deb in fresh debootstraps of Debian 12 and 13 (tests/packaging/distro/run.sh). It
# needs root, and tests HEAD, not the uncommitted changes.
DISTROS ?= bookworm:root trixie:tester
.PHONY: distro-test
distro-test:
	@./make/deps.sh debootstrap
	@tests/packaging/distro/run.sh $(if $(KEEP),--keep $(KEEP)) $(DISTROS)
