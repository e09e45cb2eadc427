# The container image: `make image` writes the archive, the same bytes from the
# same commit, and Loading the image into the engine that answers (Docker, else Podman) as
# flotilla:VERSION and flotilla:latest. `make image-test` starts
# deploy/compose.yaml with it and kills, removes and makes again one container
# after the other under load; it starts Docker where none runs.
#
# `make image ARCH=arm64` builds the same for that, on this machine: with a compiler
# for it, and libraries that are only unpacked, below build-arm64/.
# `make compose-test` follows docs/containers.md with the secured cluster of deploy/secure.
# `make kubernetes-test` checks deploy/kubernetes.yaml and plays its pods as containers.
# `make helm-test` runs the Helm chart on a Kubernetes node; it needs micromamba.
# `make testcontainers` has Testcontainers' modules of four languages start the image,
# `make image-table` prints a table of it beside one of Apache Kafka.
# An ARCH of the environment is of other programs, as when Linux is built.
ARCH :=
ifeq ($(filter-out $(shell dpkg --print-architecture 2>/dev/null),$(ARCH)),)
IMAGE_B := $(B)
else ifeq ($(ARCH),arm64)
IMAGE_B := build-arm64
IMAGE_ROOT := $(abspath $(IMAGE_B)/root)
IMAGE_MAKE := B=$(IMAGE_B) SYSROOT=$(IMAGE_ROOT) \
  CC='aarch64-linux-gnu-gcc --sysroot=$(IMAGE_ROOT)'
IMAGE_FROM := --root $(IMAGE_ROOT) --machine aarch64
else
$(error ARCH=$(ARCH) is not supported: use arm64 or this machine's architecture)
endif
IMAGE := $(IMAGE_B)/flotilla-image.tar.gz
PACKAGES_IMAGE := bash busybox binutils ca-certificates openssl
.PHONY: engine image image-archive image-test compose-test kubernetes-test helm-test \
  testcontainers image-table
image-archive: deps
	@./make/deps.sh $(PACKAGES_IMAGE) patch xz-utils $(if $(IMAGE_ROOT),gcc-aarch64-linux-gnu)
	@$(if $(IMAGE_ROOT),./make/sysroot.sh $(ARCH) $(IMAGE_ROOT) $(PACKAGES_LIBRARIES) \
	  $(filter-out binutils,$(PACKAGES_IMAGE)))
	@$(MAKE) --no-print-directory $(IMAGE_MAKE) WERROR=$(WERROR) $(CONSOLE_REQUIRED) \
	  RELINK=FORCE $(IMAGE_B)/flotilla $(IMAGE_B)/curl/libcurl.a $(IMAGE_B)/.header-files
	@python3 deploy/image/build.py --binary $(IMAGE_B)/flotilla --output $(IMAGE) \
	  $(IMAGE_FROM) --time $$(git log -1 --format=%ct 2>/dev/null || echo 0)
image: image-archive
	@for engine in docker podman; do \
	  if $$engine info >/dev/null 2>&1; then \
	    echo "Loading the image into $$engine"; exec $$engine load -q -i $(IMAGE); \
	  fi; \
	done; echo "Neither Docker nor Podman is running. Load the image with \`docker load -i $(IMAGE)\`."
engine:
	@command -v dockerd >/dev/null || ./make/deps.sh docker.io iptables
compose-test: image-archive engine $(B)/venv/.requirements
	@docker compose version >/dev/null 2>&1 || command -v docker-compose >/dev/null || \
	  ./make/deps.sh docker-compose
	@$(B)/venv/bin/python -m pytest -q --build $(B) tests/packaging/test_secure_compose.py
image-test: deps-foreign image-archive engine
	@command -v docker-compose >/dev/null || ./make/deps.sh docker-compose
	@python3 tests/packaging/container_test.py --build $(B) --image $(IMAGE) \
	  --patience $(PATIENCE)
kubernetes-test: image-archive engine
	@./make/deps.sh dnsmasq-base python3-venv
	@python3 tests/packaging/kubernetes_test.py --build $(B) --image $(IMAGE)
HELM_SUITES := lifecycle changes recovery
KUBERNETES_TOOLS := $(abspath $(B))/kubernetes
$(B)/kubernetes/bin/helm:
	@$(REQUIRE_MICROMAMBA)
	@micromamba create -q -y -p $(KUBERNETES_TOOLS) -c conda-forge kubernetes-helm=4.2 \
	  kubernetes-server=1.34 kubernetes-client=1.34 etcd
$(B)/kubernetes/bin/coredns: | $(B)/kubernetes/bin/helm
	@$(REQUIRE_MICROMAMBA)
	@micromamba install -q -y -p $(KUBERNETES_TOOLS) -c conda-forge --freeze-installed coredns
helm-test: image-archive $(B)/kubernetes/bin/helm $(B)/kubernetes/bin/coredns
	@command -v containerd >/dev/null || ./make/deps.sh containerd
	@./make/deps.sh containernetworking-plugins iproute2 iptables python3-yaml
	@for suite in $(or $(SUITE),$(HELM_SUITES)); do \
	  PATH="$(KUBERNETES_TOOLS)/bin:$$PATH" /usr/bin/python3 tests/packaging/helm_test.py \
	    --image $(IMAGE) --logs $(B)/helm-test --suite $$suite || exit; \
	done
testcontainers: deps-foreign image-archive engine
	@python3 tests/packaging/testcontainers_test.py --image $(IMAGE)
image-table: deps-foreign image-archive engine
	@python3 $(BENCH) images --build $(B) --image $(IMAGE)
