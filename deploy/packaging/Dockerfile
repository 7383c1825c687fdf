# The tools and libraries with which deploy/release builds for one architecture. The context is deploy/.
FROM debian:bookworm-slim
ENV DEBIAN_FRONTEND=noninteractive
RUN apt-get update && apt-get upgrade -y && \
    apt-get install -y --no-install-recommends build-essential ca-certificates debhelper meson patchelf
ARG HOST_ARCH
ENV HOST_ARCH=$HOST_ARCH
COPY debian/control /deploy/debian/
RUN dpkg --add-architecture $HOST_ARCH && apt-get update && \
    if [ $HOST_ARCH != $(dpkg --print-architecture) ]; then cross=1; fi && \
    apt-get build-dep -y --no-install-recommends ${cross:+-P cross -a $HOST_ARCH} /deploy && \
    apt-get install -y --no-install-recommends ${cross:+crossbuild-essential-$HOST_ARCH} libtinfo6:$HOST_ARCH libbsd0:$HOST_ARCH
# The programs of the compat image, which would replace this system's own if they were installed.
WORKDIR /programs
RUN for name in bash busybox netcat-openbsd libc-bin; do \
        apt-get download $name:$HOST_ARCH && dpkg-deb --extract ${name}_*.deb . || exit; \
    done
