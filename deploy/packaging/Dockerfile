# The libraries and programs that deploy/release puts into the images of one architecture.
FROM debian:bookworm-slim
ARG HOST_ARCH
ARG HOST_CPU
ENV DEBIAN_FRONTEND=noninteractive HOST_ARCH=$HOST_ARCH HOST_CPU=$HOST_CPU
RUN dpkg --add-architecture $HOST_ARCH && apt-get update && apt-get upgrade -y && \
    if [ $HOST_CPU != $(uname -m) ]; then emulator=qemu-user; fi && \
    apt-get install -y --no-install-recommends ca-certificates python3 binutils-$(echo $HOST_CPU | tr _ -)-linux-gnu $emulator \
        $(printf "%s:$HOST_ARCH " libbsd0 libcurl4 libexpat1 libgcc-s1 libgssapi-krb5-2 libsmartcols1 libssl3 libtinfo6 zlib1g)
# The programs of the compat image, which would replace this system's own if they were installed.
WORKDIR /programs
RUN for name in bash busybox netcat-openbsd libc-bin; do \
        apt-get download $name:$HOST_ARCH && dpkg-deb --extract ${name}_*.deb . || exit; \
    done
