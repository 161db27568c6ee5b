# The jobs of packaging/test.sh, which runs make in an empty directory. Each job writes its result to a file of its name
# there, so it runs at most once per run. A failed job does not stop make; run-job.sh skips the jobs that depend on it.

tests := $(dir $(lastword $(MAKEFILE_LIST)))

# --- Stages ----------------------------------------------------------------------------------------
# A stage starts when the previous one has ended. Jobs that keep a CPU busy never share a stage with real clusters,
# because elections and the agent's deadlines do not stretch on a busy machine. Jobs start in the order listed: fixtures
# first, then the longest.
#
# Each suite includes the one before it: "short" needs no privileges, "ci" adds the slower Java tests, the static
# checks and test hosts, and "all" adds the long stages.

CPU_JOBS ?= $(shell nproc)
CLUSTER_JOBS ?= $(CPU_JOBS)

# make postpones a job whose prerequisite is still running, so the build needs a stage before the unit tests.
short_build := build etcd-3.5
short_cpu := unit-daemon unit simulation
short_clusters := integration integration-daemon

ci_cpu := shellcheck promtool ruff mypy simulation-ci image-jvm lint image-tools style python unit-ci package-jvm links simulate
ci_clusters := integration-daemon-ci integration-lists-ci integration-ci quickstart
# One at a time, because three JVM agents and their clients keep two CPUs busy.
ci_alone := hosts-jvm remote-jvm

long_cpu := packages image image-trixie image-smoke image-trixie-smoke image-bullseye image-kubelet image-patroni generator kubernetes rclone etcd-3.3 etcd-3.4 etcd-3.5.37 etcd-3.6 etcd-3.7 \
    unit-long mutations simulation-long unit-latest-jdk package-lint runner
long_clusters := golden-long commands guard debian runbook remote maintenance patch-day disturbances disturbances-1 disturbances-3.6 history restore restore-1 restore-5 integration-long integration-3.4 faults integration-extra upgrade \
    procedures advice kubeadm incidents-3.4 incidents-3.6 evidence facts inspect comparison causes field sole quiet power-cuts debian-13 systemd-247 ansible membership-3.4 membership-3.7 package-hosts large-database limits defragment defragment-3.4 defragment-3.6 defragment-3.7 drain-3.5.37 drain-3.6 drain-3.7 restarts-3.4 restarts-3.5.37 restarts-3.6 restarts-3.7 layouts security \
    smoke smoke-13 five-hosts patroni patroni-running patroni-paused patroni-lost patroni-reboots apiserver backups systemd-257 kubespray regressions hosts-3.7 hosts-3.3 readers-3.6 readers-3.7 \
    units units-252-3.4 units-252-3.6 units-257-3.4 units-257-3.6 settings-3.4 settings-3.6 certificates-native certificates-jvm
# These jobs keep two CPUs busy: the first restarts five members in turn under write load, the next two run five or
# more JVM agents, and the last two emulate a machine.
long_alone := guard-five double-failures quickstart-long arm64 selinux

.PHONY: short ci all list-short list-ci list-all
stage = +exec $(MAKE) -f '$(tests)Makefile'

short:
	$(stage) -j $(CPU_JOBS) $(short_build)
	$(stage) -j $(CPU_JOBS) $(short_cpu)
	$(stage) -j $(CLUSTER_JOBS) $(short_clusters)

ci: short
	$(stage) -j $(CPU_JOBS) $(ci_cpu)
	$(stage) -j $(CLUSTER_JOBS) $(ci_clusters)
	$(stage) $(ci_alone)

all: ci
	$(stage) -j $(CPU_JOBS) $(long_cpu)
	$(stage) -j $(CLUSTER_JOBS) $(long_clusters)
	$(stage) $(long_alone)

list-short:
	echo $(short_build) $(short_cpu) $(short_clusters)

list-ci: list-short
	echo $(ci_cpu) $(ci_clusters) $(ci_alone)

list-all: list-ci
	echo $(long_cpu) $(long_clusters) $(long_alone)

# --- Jobs ------------------------------------------------------------------------------------------
# Each recipe is: $(job) KIND MINUTES COMMAND. The kind selects the job's input files; see run-job.sh. MINUTES is its
# timeout, and the commands are in commands.sh.

job = exec bash '$(tests)run-job.sh' $@ '$^'

# Fixtures

etcd-3.3 etcd-3.4 etcd-3.5 etcd-3.5.37 etcd-3.6 etcd-3.7:
	$(job) tool 15 provide_etcd $(@:etcd-%=%)
promtool shellcheck ruff mypy generator kubernetes rclone:
	$(job) tool 15 provide_$@
image image-jvm image-tools image-trixie image-smoke image-trixie-smoke image-bullseye image-kubelet image-patroni:
	$(job) tool 15 provide_image $@
build:
	$(job) build 12 build package
package-jvm: build
	$(job) package 10 package jvm deb
packages: build
	$(job) package 35 package native jvm deb rpm

# Static checks, and the test of this scheduler

lint:
	$(job) java 12 maven -ntp -Plint -Denforcer.skip test-compile
style: shellcheck
	$(job) all 10 check_style
python: ruff mypy
	$(job) all 5 check_python
links: package-jvm
	$(job) all 2 check_links
package-lint: packages
	$(job) all 15 check_packages
runner:
	$(job) all 5 bash packaging/tests/runner-test.sh

# Java tests. Their tags decide the tier, and pom.xml selects the first. The patterns only spread a tier over the CPUs.

up_to_ci := '-DexcludedGroups=extra | long'
only_ci := $(up_to_ci) '-Dgroups=ci & !sample'
with_extra := -DexcludedGroups=long
only_extra := $(with_extra) -Dgroups=extra
with_long := -DexcludedGroups=none
only_long := $(with_long) -Dgroups=long

daemon := io/etcdagent/daemon/**/*
simulation_tests := io/etcdagent/simulation/**/*Test
unit_tests := *Test,!$(simulation_tests)

# Java tests without etcd

unit: build
	$(job) java 10 java_tests '$(unit_tests),!$(daemon)'
unit-daemon: build
	$(job) java 10 java_tests '$(daemon)Test'
unit-ci: build
	$(job) java 10 java_tests '$(unit_tests)' $(only_ci)
unit-long: build
	$(job) java 15 java_tests '$(unit_tests)' $(only_long)
unit-latest-jdk: build
	$(job) java 10 on_latest_jdk java_tests '$(unit_tests)' $(up_to_ci)
simulation: build
	$(job) java 10 simulation_tests '$(simulation_tests)'
simulation-ci: build
	$(job) java 25 simulation_tests '$(simulation_tests)' $(only_ci)
simulation-long: build
	$(job) java 30 simulation_tests '$(simulation_tests)' $(with_long) -Dsimulation.long=true
simulate: build
	$(job) all 5 simulate_seeds 5
mutations: build
	$(job) java 30 java_tests 'SafetyRulesTest#simulation*' $(with_long) -Dsimulation.rules=all

# Java tests with a real etcd

integration: build etcd-3.5
	$(job) java 10 with_etcd 3.5 java_tests '*IT,!$(daemon)'
integration-daemon: build etcd-3.5
	$(job) java 10 with_etcd 3.5 java_tests '$(daemon)IT'
integration-ci: build etcd-3.5 promtool
	$(job) java 10 with_promtool with_etcd 3.5 java_tests '*IT,!$(daemon),!HostListGoldenIT,!SeveralHostsIT' $(only_ci)
integration-lists-ci: build etcd-3.5
	$(job) java 10 with_etcd 3.5 java_tests HostListGoldenIT,SeveralHostsIT $(only_ci)
integration-daemon-ci: build etcd-3.5 promtool
	$(job) java 10 with_promtool with_etcd 3.5 java_tests '$(daemon)IT' $(only_ci)
golden-long: build etcd-3.5
	$(job) java 10 with_etcd 3.5 java_tests '*GoldenIT' $(only_long)
integration-extra: build etcd-3.5
	$(job) java 20 with_etcd 3.5 java_tests '*IT,!FaultMatrixIT' $(only_extra)
integration-long: build etcd-3.5 promtool generator
	$(job) java 45 with_generator with_promtool with_etcd 3.5 java_tests '*IT,!*GoldenIT,!RecoverMultipleFailuresIT,!EveryCommandIT,!GeneratedSettingsIT,!EtcdctlComparisonIT' $(only_long)
integration-3.4: build etcd-3.4 promtool
	$(job) java 45 on_latest_jdk with_promtool with_etcd 3.4 java_tests '*IT' $(with_extra)
readers-3.6 readers-3.7: readers-%: build etcd-%
	$(job) java 8 with_etcd $* java_tests MvccStoreIT,WalReaderIT,DataReaderIT,UsageReaderIT $(with_long)
settings-3.4 settings-3.6: settings-%: build etcd-%
	$(job) java 15 with_etcd $* java_tests GeneratedSettingsIT $(with_long)
certificates-native certificates-jvm: certificates-%: packages etcd-3.6
	$(job) java 20 with_packaged_agent $* with_etcd 3.6 java_tests EtcdctlComparisonIT $(only_long)
commands: packages etcd-3.5
	$(job) java 30 with_native_ctl with_etcd 3.5 java_tests EveryCommandIT $(with_long)
faults: build etcd-3.5
	$(job) java 40 with_etcd 3.5 java_tests FaultMatrixIT $(with_extra) -Dfaults=all
double-failures: build etcd-3.5
	$(job) java 15 with_etcd 3.5 java_tests RecoverMultipleFailuresIT $(with_long)

quickstart: build etcd-3.5
	$(job) java 4 test_quickstart
quickstart-long: build etcd-3.4 etcd-3.5
	$(job) java 12 test_concurrent_and_interrupted_quickstarts

# The packages on hosts with a real systemd. The first argument of host_tests is the timeout of a scenario in seconds.

native := packages image etcd-3.5

hosts-jvm: package-jvm image-jvm etcd-3.5
	$(job) hosts 20 host_tests 600 --runtime jvm
remote-jvm: package-jvm image-tools etcd-3.5
	$(job) hosts 20 host_tests 600 --runtime jvm --etcd 3.5 remote_command_through_list restore_whole_cluster units_generated
debian: $(native) etcd-3.6 promtool
	$(job) hosts 50 host_tests 300 --all
kubespray: $(native)
	$(job) hosts 7 host_tests 300 --etcd 3.5 --layout kubespray
kubeadm: packages image-kubelet etcd-3.5 etcd-3.6 kubernetes
	$(job) hosts 25 host_tests 450 --layout kubeadm
five-hosts: $(native) etcd-3.6
	$(job) hosts 13 host_tests 300 --etcd 3.6 --layout kubespray --hosts 5 rolling_restart_under_load agent_crashes_during_rollout
hosts-3.3: $(native) etcd-3.3
	$(job) hosts 6 host_tests 300 --etcd 3.3 rolling_restart_under_load
hosts-3.7: $(native) etcd-3.7
	$(job) hosts 11 host_tests 300 --etcd 3.7 rolling_restart_under_load backup_rehearsal_and_corruption
layouts: $(native)
	$(job) hosts 22 host_tests 300 --etcd 3.5 --suite layouts
units: $(native)
	$(job) hosts 15 host_tests 300 --etcd 3.5 --suite units
units-252-3.4 units-252-3.6: units-252-%: $(native) etcd-%
	$(job) hosts 28 generated_units 252$(subst .,,$*)000 --etcd $*
units-257-3.4 units-257-3.6: units-257-%: packages image-trixie etcd-3.5 etcd-%
	$(job) hosts 28 generated_units 257$(subst .,,$*)000 --release trixie --etcd $*
debian-13: packages image-trixie etcd-3.5 etcd-3.5.37
	$(job) hosts 20 host_tests 450 --release trixie --etcd 3.5.37 --suite platforms
systemd-247: packages image-bullseye etcd-3.5
	$(job) hosts 10 host_tests 300 --release bullseye --etcd 3.5 least_privilege dependent_services_keep_running platform_unit platform_helper_unavailable units_generated
systemd-257: packages image-trixie etcd-3.5
	$(job) hosts 7 host_tests 300 --release trixie --etcd 3.5 dependent_services_keep_running
patroni: packages image-patroni etcd-3.5
	$(job) hosts 14 host_tests 750 --etcd 3.5 patroni_keeps_running
patroni-running patroni-paused patroni-lost: patroni-%: packages image-patroni etcd-3.5
	$(job) hosts 20 host_tests 1050 --etcd 3.5 patroni_restore_$*
patroni-reboots: packages image-patroni etcd-3.5
	$(job) hosts 14 host_tests 750 --etcd 3.5 patroni_switches_over_for_reboots
apiserver: $(native) image-tools kubernetes
	$(job) hosts 15 host_tests 450 --etcd 3.5 apiserver_follows_restore apiserver_nodes_are_drained apiserver_objects_are_decoded apiserver_sees_undeleted_objects
backups: $(native) image-tools
	$(job) hosts 25 host_tests 450 --etcd 3.5 --suite backups
power-cuts: $(native)
	$(job) hosts 30 host_tests 600 --suite power_cuts
large-database: $(native)
	$(job) hosts 18 host_tests 600 --etcd 3.5 --suite large_database
limits: $(native)
	$(job) hosts 20 host_tests 300 --etcd 3.5 --suite limits
defragment: $(native)
	$(job) hosts 40 host_tests 600 --etcd 3.5 --suite defragment
defragment-3.4 defragment-3.6 defragment-3.7: defragment-%: $(native) etcd-%
	$(job) hosts 12 host_tests 600 --etcd $* defragment_stops_members defragment_survives_start_by_service
drain-3.5.37 drain-3.6 drain-3.7: drain-%: $(native) etcd-%
	$(job) hosts 12 host_tests 300 --etcd $* --suite drain
restarts-3.4 restarts-3.5.37 restarts-3.6 restarts-3.7: restarts-%: packages image-patroni etcd-3.5 etcd-% kubernetes
	$(job) hosts 20 host_tests 600 --etcd $* patroni_outlasts_restarts apiserver_outlasts_restarts
guard: $(native) promtool
	$(job) hosts 40 host_tests 900 --suite guard
guard-five: $(native) promtool
	$(job) hosts 30 host_tests 1650 --etcd 3.5 --hosts 5 guard_serializes_restarts
procedures: $(native)
	$(job) hosts 28 host_tests 450 --etcd 3.5 --suite procedures
advice: $(native) etcd-3.6 promtool
	$(job) hosts 65 host_tests 450 --etcd 3.5 --suite advice
incidents-3.4 incidents-3.6: incidents-%: $(native) etcd-% promtool
	$(job) hosts 50 host_tests 450 --etcd $* --suite incidents
evidence: $(native) etcd-3.4 etcd-3.5 etcd-3.6 promtool
	$(job) hosts 55 host_tests 450 --etcd 3.5 --suite evidence
causes: $(native) image-tools etcd-3.6
	$(job) hosts 25 host_tests 450 --etcd 3.6 --suite causes
field: $(native) image-tools promtool
	$(job) hosts 25 host_tests 450 --etcd 3.5 --suite field
sole: $(native)
	$(job) hosts 12 host_tests 300 --etcd 3.5 --hosts 1 --suite sole
quiet: $(native) image-tools etcd-3.5.37 etcd-3.6
	$(job) hosts 40 host_tests 1500 --etcd 3.5.37 --suite quiet
security: $(native)
	$(job) hosts 13 host_tests 300 --hosts 1 --suite security
upgrade: $(native) image-tools etcd-3.4 etcd-3.5.37 etcd-3.6 etcd-3.7
	$(job) hosts 30 host_tests 450 --suite upgrade
membership-3.4 membership-3.7: membership-%: $(native) etcd-%
	$(job) hosts 25 host_tests 600 --etcd $* --hosts 1 --suite membership
package-hosts: $(native) image-tools
	$(job) hosts 20 host_tests 900 --suite packages
smoke: packages image-smoke etcd-3.5 etcd-3.6
	$(job) hosts 15 host_tests 300 --etcd 3.6 --hosts 1 --suite smoke
smoke-13: packages image-trixie-smoke etcd-3.5
	$(job) hosts 10 host_tests 300 --release trixie --etcd 3.5 --hosts 1 smoke_test_passes
arm64: packages
	$(job) hosts 60 machine_tests arm64 etcd-agent-jvm
selinux: packages
	$(job) hosts 40 machine_tests selinux etcd-agent etcd-agent-jvm
ansible: $(native) image-tools
	$(job) hosts 30 host_tests 1500 --suite ansible
remote: $(native) image-tools
	$(job) hosts 42 host_tests 900 --etcd 3.5 --suite remote
maintenance: $(native) image-tools
	$(job) hosts 40 host_tests 900 --etcd 3.5 --suite maintenance
patch-day: $(native) image-tools
	$(job) hosts 30 host_tests 1200 --etcd 3.5 --suite patch_day
disturbances: $(native) image-tools
	$(job) hosts 30 host_tests 900 --suite disturbances
disturbances-1: $(native) image-tools
	$(job) hosts 8 host_tests 300 --etcd 3.5 --hosts 1 disturbance_wal_is_deleted
disturbances-3.6: $(native) image-tools etcd-3.6
	$(job) hosts 15 host_tests 600 --etcd 3.6 disturbance_wal_is_deleted disturbance_wal_is_busy
facts: $(native) image
	$(job) hosts 12 host_tests 600 --etcd 3.5 --suite facts
inspect: $(native) image
	$(job) hosts 25 host_tests 900 --etcd 3.5 --suite inspect
comparison: $(native) image-tools
	$(job) hosts 35 host_tests 1200 --etcd 3.5 --suite comparison
history: $(native) image-tools
	$(job) hosts 25 host_tests 900 --etcd 3.5 --suite history
restore: $(native) image-tools etcd-3.6
	$(job) hosts 32 host_tests 450 --etcd 3.5 --suite restore
restore-1 restore-5: restore-%: $(native) image-tools
	$(job) hosts 8 host_tests 300 --hosts $* restore_whole_cluster
runbook: $(native) image-tools etcd-3.5.37 etcd-3.6 promtool rclone
	$(job) hosts 65 host_tests 900 --etcd 3.5.37 --suite runbook
regressions: $(native)
	$(job) hosts 12 bash agent/host-tests/cases.sh
