# Two images (see deploy/README.md):
#   docker build -f deploy/Dockerfile -t kvorum .                          the binary and its libraries
#   docker build -f deploy/Dockerfile -t kvorum:compat --target compat .   plus a shell and Kafka's tools
FROM debian:bookworm-slim AS build
# Optional mirrors of Debian, PyPI and conda-forge. tests/conda has the toolchain's versions and checksums.
ARG DEBIAN_MIRROR
ARG DEBIAN_SECURITY_MIRROR
ARG PIP_INDEX_URL
ARG CONDA_CHANNEL_ALIAS
RUN find /etc/apt -path '*/sources.list*' -type f -exec sed -i -E \
        -e "s,http://deb.debian.org/debian( |$),${DEBIAN_MIRROR:-http://deb.debian.org/debian}\\1," \
        -e "s,http://deb.debian.org/debian-security,${DEBIAN_SECURITY_MIRROR:-&}," {} + && \
    apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        ca-certificates binutils libc6-dev meson ninja-build pkg-config python3-venv libevent-dev \
        protobuf-compiler protobuf-c-compiler libprotobuf-c-dev libssl-dev libzstd-dev liblz4-dev \
        zlib1g-dev libsnappy-dev libjansson-dev libsmartcols-dev libpcre2-dev libre2-dev uthash-dev \
        libcurl4-openssl-dev libexpat1-dev libkrb5-dev libprotobuf-dev libprotoc-dev libyaml-dev \
        busybox netcat-openbsd && \
    rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY .python-version ./
COPY deploy/tools deploy/
COPY tests/lib.sh tests/
COPY tests/conda tests/conda
RUN deploy/tools
ENV PATH=/src/build-tools/bin:$PATH
COPY meson.build meson_options.txt ./
COPY proto proto
COPY replication replication
COPY coordinator coordinator
COPY broker broker
COPY deploy/monitoring/rules.yml deploy/monitoring/
# For "kvorum --version": --build-arg KVORUM_COMMIT=$(git rev-parse --short=8 HEAD)
ARG KVORUM_COMMIT
RUN meson setup /build -Dtests=false -Dprotobuf=enabled -Doptimization=2 -Ddebug=false -Db_pch=true && \
    ninja -C /build
COPY deploy/image image
RUN image/assemble /build/broker/kvorum /image

FROM scratch AS base
COPY --from=build /image/small /
# KVORUM_CONTAINER makes the broker look for mounted volumes and configuration files.
# The stop timeout ends a controlled shutdown within the usual grace period of 30 s.
ENV PATH=/usr/bin KVORUM_CONTAINER=1 KAFKA_KVORUM_STOP_TIMEOUT_MS=25000
USER 10001:10001
VOLUME /var/lib/kvorum
EXPOSE 9092
STOPSIGNAL SIGTERM

# No health check, as in Kafka's images: setups also use this image for containers without a broker.
FROM base AS compat
COPY --from=build /image/compat /
ENV PATH=/usr/local/bin:/usr/bin
ENTRYPOINT ["/usr/libexec/kvorum/entrypoint"]
CMD ["server"]

# The last stage is the default target.
FROM base AS small
WORKDIR /var/lib/kvorum
HEALTHCHECK --interval=2s --timeout=2s --start-period=10s --retries=15 \
    CMD ["kvorum", "health", "--local", "--quiet"]
ENTRYPOINT ["kvorum"]
CMD ["server"]
