# The same image as `make image` writes, for a machine with Docker alone:
#
#     docker build -t flotilla .
FROM debian:12 AS build
# The image takes libc and bash from this system. To get newer security updates than a
# cached layer has, build with --pull --no-cache.
RUN apt-get -qq update && apt-get -qq -y upgrade && \
  apt-get -qq -y --no-install-recommends install make
WORKDIR /src
COPY . .
RUN make -j"$(nproc)" image-archive && python3 deploy/image/build.py --unpack /image

FROM scratch
COPY --from=build /image/ /
USER 1000:0
ENV PATH=/usr/bin:/usr/sbin:/opt/kafka/bin LANG=C.UTF-8
EXPOSE 9092 9093 9644
# Upgrades depend on this: see deploy/image/root/etc/kafka/docker/data-directory.
VOLUME /var/lib/kafka/data
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=6 \
  CMD ["/usr/lib/flotilla/health"]
CMD ["/etc/kafka/docker/run"]
