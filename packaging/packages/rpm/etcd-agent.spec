# Packages a finished file tree. packaging/package.sh creates the tree and defines the macros that are not defined here.

# The files are packaged as they are, with the modes that they have in the tree.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# These settings make the package reproducible.
%global _buildhost localhost
%global clamp_mtime_to_source_date_epoch 1
%global use_source_date_epoch_as_buildtime 1
# The JVM package is noarch, but contains Netty's native library for each supported architecture.
%global _binaries_in_noarch_packages_terminate_build 0

%if "%{runtime}" == "native"
Name:           etcd-agent
%global other_package etcd-agent-jvm
Requires:       %{libraries}
%else
Name:           etcd-agent-jvm
%global other_package etcd-agent
Requires:       (java-17-headless or java-21-headless or java-25-headless or java-headless >= 1:17)
%endif
Version:        %{package_version}
Release:        1
Summary:        Keeps etcd members healthy and restarts them one at a time
License:        Apache-2.0 AND GPL-2.0-only WITH Classpath-exception-2.0 AND BSD-3-Clause AND MIT
Group:          System Environment/Daemons
Packager:       %{maintainer}
%if %{defined homepage}
URL:            %{homepage}
%endif
# The bundled libraries are private, so they must not satisfy the dependencies of other packages.
AutoReqProv:    no
Requires:       systemd >= 246
Requires:       util-linux
Suggests:       iproute
Conflicts:      %{other_package}

%description
A small daemon that runs next to each etcd member on systemd hosts. It monitors
the health of its member and of the cluster, and takes a member down only when
the cluster can spare it: one at a time, under a lock in etcd. Installing,
upgrading or removing this package never stops etcd.

%install
mkdir -p %{buildroot}
cp -a %{tree}/. %{buildroot}
install -D -m 0644 -t %{buildroot}/usr/share/licenses/%{name} %{_sourcedir}/../doc/copyright

%if "%{runtime}" == "native"
%pre -f %{_sourcedir}/../native/preinst
%else
%pre
%endif
# rpm resets the mode of a configuration file, and the rehearsal is switched off by its mode. %%post restores that.
rm -f /run/etcd-agent-rehearsal.off
if [ -f /etc/etcd-agent/backup.d/rehearsal ] && [ ! -x /etc/etcd-agent/backup.d/rehearsal ]; then
    touch /run/etcd-agent-rehearsal.off || :
fi

%post -f %{_sourcedir}/post

%preun -f %{_sourcedir}/preun
# If the other package replaces this one, it has already been installed. Treat that as an upgrade.
[ ! -d /usr/share/licenses/%{other_package} ] || set -- 1

%postun -f %{_sourcedir}/postun
[ ! -d /usr/share/licenses/%{other_package} ] || set -- 1

%if "%{runtime}" == "jvm"
%posttrans
# Create the optional class data sharing archive of etcd-agentctl, now that the old version's jars are gone.
/usr/libexec/etcd-agent/etcd-agent-dump-classes </dev/null >/dev/null 2>&1 || :

%transfiletriggerin -- /usr/lib/jvm
# A Java update invalidates that archive.
/usr/libexec/etcd-agent/etcd-agent-dump-classes </dev/null >/dev/null 2>&1 || :
%endif

%files
%config(noreplace) /etc/default/etcd-agent
%dir /etc/etcd-agent
%dir /etc/etcd-agent/*.d
%config(noreplace,missingok) /etc/etcd-agent/*.d/*
/usr/bin/*
/usr/sbin/*
/usr/libexec/etcd-agent
/usr/lib/systemd/system/*
/usr/lib/systemd/system-preset/*
/usr/lib/sysusers.d/*
/usr/lib/tmpfiles.d/*
/usr/share/bash-completion/completions/*
/usr/share/etcd-agent
%doc /usr/share/doc/etcd-agent
%doc /usr/share/man/man?/*
%license /usr/share/licenses/%{name}

%changelog
* %{changelog_date} %{maintainer} - %{version}-%{release}
- See /usr/share/doc/etcd-agent/CHANGELOG.md.
