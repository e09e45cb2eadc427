# `make help`: the targets that most people need.
define HELP
Build and run
  make                  build build/flotilla; `make deps` installs what it needs
  make run              start a local cluster of three brokers
  make install          install into PREFIX (/usr/local)
  make deb              build the Debian package
  make image            build the container image
Test
  make check            the quick checks, before a commit
  make test             the main tests, before a pull request
  make test-list        list all parts of the tests; `make test PART=name` runs one
  make unit ONLY=wal    run one unit test program
  make sim SEED=7       replay one seed of the simulator
Maintain
  make format           format the C sources
  make docs             regenerate the reference pages
  make bench            measure performance beside Kafka

make/README.md has the other targets.
endef
.PHONY: help
help:
	@:$(info $(HELP))
