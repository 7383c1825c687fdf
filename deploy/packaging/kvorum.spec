# The tarball's files as an RPM that behaves like the Debian package. deploy/release defines the macros kvorum_*.
# The binary is already stripped, and may be for another CPU.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio

Name: kvorum
Version: %{kvorum_version}
Release: %{kvorum_release}
Summary: Kafka-compatible broker and admin command
License: Apache-2.0
# rpmbuild adds the libraries that the binary links. It loads these on demand.
Requires: libcurl.so.4()(64bit), libexpat.so.1()(64bit), libgssapi_krb5.so.2()(64bit)
Requires(pre): /usr/sbin/groupadd, /usr/sbin/useradd
Recommends: ca-certificates
Provides: user(kvorum), group(kvorum)

%description
Kvorum replicates partitions across brokers and elects their leaders through
a built-in Raft quorum. Existing Kafka clients connect to it unchanged.

The service is installed but not started, because a node keeps the id and the
cluster of its first start. Edit /etc/kvorum/server.properties first.

%install
mkdir -p "%{buildroot}"
cd "%{buildroot}"
cp -a "%{kvorum_tree}" usr
install -D -m 644 -t etc/kvorum usr/share/doc/kvorum/server.properties
install -D -m 644 -t usr/lib/systemd/system usr/share/doc/kvorum/kvorum.service

%pre
# The package does not own /var/lib/kvorum, so the data and its user outlive it.
getent group kvorum >/dev/null || groupadd --system kvorum
getent passwd kvorum >/dev/null || useradd --system --gid kvorum --home-dir /var/lib/kvorum --shell /sbin/nologin kvorum

%post
# After an upgrade, the operator restarts the nodes, one at a time.
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%preun
[ "$1" -gt 0 ] || [ ! -d /run/systemd/system ] || systemctl disable --now kvorum.service || true

%files
%defattr(-, root, root)
%dir %attr(750, root, kvorum) /etc/kvorum
%config(noreplace) /etc/kvorum/server.properties
/usr/bin/kvorum
/usr/lib/systemd/system/kvorum.service
/usr/share/bash-completion/completions/kvorum.bash
/usr/share/doc/kvorum
/usr/share/fish/vendor_completions.d/kvorum.fish
/usr/share/man/man1/kvorum.1
/usr/share/zsh/site-functions/_kvorum
