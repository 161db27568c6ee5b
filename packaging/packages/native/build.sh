#!/usr/bin/env bash
# Compiles the agent and etcd-agentctl into one native binary. See README.md in this directory.
#
#   bash packaging/packages/native/build.sh JARS OUT     JARS: a directory with all jars; OUT: a directory to create
#
# Takes 14 minutes of CPU time and 6 GB of memory. The result is cached until the jars, the JDK or these files change.
set -euo pipefail
export LC_ALL=C
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=packaging/setup.sh
. "$here/../../setup.sh"

# The version of GraalVM's native-image on Maven Central, and the JDK version that it requires.
builder_version=25.0.4
jdk_version=25

# The oldest processor for which the builder uses its AES, GHASH and SHA-256 intrinsics. image.c and preinst list its features.
minimum_cpu=haswell

# The JDK's native libraries that the binary links against. They are installed next to it.
jdk_libraries=(java net nio zip extnet management management_ext)
# Libraries that only the builder requires.
builder_libraries=(prefs verify)

main() {
    [ $# = 2 ] || { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2; exit 2; }
    jars=$(cd "$1" && pwd)
    # Run require in a subshell: it exits if apt does not have this JDK, as on Debian 12, and the error message below is
    # more helpful.
    (require "jdk-$jdk_version") || true
    jdk=$(native_jdk)
    [ -n "$jdk" ] || die "JDK $jdk_version is required to build the native binary (Debian 13: openjdk-$jdk_version-jdk-headless; or Temurin)"
    sh "$here/preinst" install || die "the build runs the native binary, which this processor does not support"
    require mvn cc strip unzip zlib
    local cache_entry
    cache_entry=$cache/native/$(build_inputs | sha256sum | cut -c 1-32)
    if [ ! -d "$cache_entry" ]; then
        mkdir -p "$cache/native"
        (
            flock 9
            [ -d "$cache_entry" ] || compile "$cache_entry"
        ) 9>"$cache/native/lock"
    fi
    rm -rf "$2"
    cp -r "$cache_entry" "$2"
    touch "$cache_entry"
}

# Prints all inputs of the build, for the cache key.
build_inputs() {
    (cd "$jars" && sha256sum -- *.jar)
    (cd "$here" && sha256sum -- build.sh *.java *.c include/*)
    cat "$jdk/release"
    cc --version
}

compile() {
    work=$(mktemp -d "$cache/native/work.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    mkdir -p "$work"/{builder,c,tmp,classes,patch,out}
    log "Compiling the native binary, which takes several minutes; log: $work/log"
    # Run the steps as a background job, because bash would ignore "set -e" in a subshell followed by "||".
    (
        fetch_builder
        builder_options >"$work/builder.options"
        build_jvm_stubs
        compile_java
        run_builder
        check_binary
    ) >"$work/log" 2>&1 &
    wait $! || { tail -n 40 "$work/log" >&2; die "the native build failed"; }
    # Keep the symbols of the latest build, for profiling.
    cp "$work/out/etcd-agent" "$cache/native/etcd-agent.debug"
    strip "$work/out/etcd-agent"
    find "$work/out" -mindepth 1 ! -name etcd-agent ! -name '*.so' -delete
    mv "$work/out" "$1"
    # Keep the five most recently used binaries.
    find "$cache/native" -mindepth 1 -maxdepth 1 -type d ! -name 'work.*' -printf '%T@ %p\n' | sort -rn | sed -n '6,$s/^[^ ]* //p' | xargs -r rm -rf
}

fetch_builder() {
    cat >"$work/pom.xml" <<XML
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.etcdagent</groupId>
  <artifactId>native-image</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.graalvm.nativeimage</groupId>
      <artifactId>svm</artifactId>
      <version>$builder_version</version>
    </dependency>
  </dependencies>
</project>
XML
    mvn -q -B -f "$work/pom.xml" dependency:copy-dependencies -DoutputDirectory="$work/builder"
    compiler=$work/builder/compiler-$builder_version.jar
    modules=$(find "$work/builder" -name '*.jar' ! -path "$compiler" | sort | paste -sd:)
}

# Prints the JVM options that the native-image launcher would pass to the builder. The launcher is not on Maven
# Central. The builder uses JDK internals, so their packages are exported to it.
builder_options() {
    local names module
    names=$(for jar in $compiler ${modules//:/ }; do "$jdk/bin/jar" --describe-module --file "$jar" | sed -n '1s/[ @].*//p'; done | sort -u | paste -sd,)
    printf '%s\n' -XX:+UnlockExperimentalVMOptions -XX:+EnableJVMCI -XX:-UseJVMCICompiler -XX:+UseParallelGC -Xss10m -Xmx6g \
        -Djava.awt.headless=true -Duser.language=en -Duser.country=US \
        -Dorg.graalvm.version="$builder_version" -Dorg.graalvm.vendorversion="$builder_version" -Dorg.graalvm.vendor=none -Dorg.graalvm.vendorurl=none \
        -Dcom.oracle.graalvm.isaot=true -Dorg.graalvm.nativeimage.imagecode=buildtime \
        -Djava.system.class.loader=com.oracle.svm.hosted.NativeImageSystemClassLoader \
        -Djdk.internal.lambda.disableEagerInitialization=true \
        -Djava.lang.invoke.MethodHandle.DONT_INLINE_THRESHOLD=-1 -Djava.lang.invoke.MethodHandle.PROFILE_GWT=false \
        --add-modules=ALL-DEFAULT --enable-native-access="$names" --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow
    # The binary inherits this list. Since JDK 25.0.5, the default starts with X25519MLKEM768, whose provider the builder
    # does not register, so every handshake with an etcd that was built with Go 1.24 or later would fail.
    echo -Djdk.tls.namedGroups=x25519,secp256r1,secp384r1,secp521r1,x448,ffdhe2048,ffdhe3072,ffdhe4096
    for module in java.base jdk.internal.vm.ci java.management jdk.management jdk.jfr java.logging java.instrument jdk.zipfs java.rmi \
        java.naming java.xml java.compiler jdk.attach jdk.internal.jvmstat jdk.management.agent java.management.rmi java.desktop jdk.unsupported; do
        "$jdk/bin/java" --describe-module "$module" | awk -v module="$module" -v names="$names" '
            /^contains/ { package = $2 }
            /^qualified (exports|opens)/ { package = $3 }
            package && !seen[package]++ {
                print "--add-exports=" module "/" package "=" names
                if (module == "java.base") print "--add-opens=" module "/" package "=" names
            }'
    done
    printf '%s\n' --upgrade-module-path "$compiler" --module-path "$modules" --patch-module "org.graalvm.nativeimage.builder=$work/patch"
}

# The builder expects the static JDK libraries that come with GraalVM. Other JDKs have only shared libraries, which call
# into libjvm.so, so the package ships those shared libraries unchanged, together with a stub libjvm.so.
build_jvm_stubs() {
    local cpu library c_dir=$work/c
    for library in "${jdk_libraries[@]}"; do cp "$jdk/lib/lib$library.so" "$work/out"; done
    {
        printf '#include <stdio.h>\n#include <stdlib.h>\n'
        printf 'static void missing(const char *name) { fprintf(stderr, "%%s: not implemented in the native binary\\n", name); abort(); }\n'
        nm -D --undefined-only "$work"/out/*.so | awk '$1 == "U" && /JVM_/ { sub(/@.*/, "", $2); print $2 }' | sort -u |
            grep -vxFf <(grep -o 'JVM_[A-Za-z]*' "$here/jvm.c") | sed 's/.*/void &(void) { missing("&"); }/'
    } >"$c_dir/missing.c"
    printf 'SUNWprivate_1.1 { global: JVM_*; jio_*; local: *; };\n' >"$c_dir/jvm.map"
    cc -O2 -fPIC -shared -s -Wl,-soname,libjvm.so -Wl,--version-script="$c_dir/jvm.map" -o "$work/out/libjvm.so" "$here/jvm.c" "$c_dir/missing.c"
    # The builder reads these headers for every supported architecture. They mirror its Java declarations.
    mkdir "$c_dir/include"
    for cpu in amd64.AMD64 aarch64.AArch64 riscv64.RISCV64; do
        {
            echo 'typedef struct {'
            "$jdk/bin/javap" -cp "$work/builder/svm-$builder_version.jar" "com.oracle.svm.core.${cpu}LibCHelper\$CPUFeatures" |
                sed -n 's/.* boolean \(f[^(]*\)();/char \1;/p'
            echo '} CPUFeatures;'
        } >"$c_dir/include/${cpu%.*}cpufeatures.h"
    done
    cc -O2 -fPIC -I"$here/include" -I"$c_dir/include" -c "$here/image.c" -o "$c_dir/image.o"
    ar rcs "$c_dir/liblibchelper.a" "$c_dir/image.o"
    # The builder requires this archive. It is empty, because liblibchelper.a already defines the functions.
    ar rcs "$c_dir/libjvm.a"
    for library in "${jdk_libraries[@]}" "${builder_libraries[@]}"; do
        cc -O2 -fPIC -I"$jdk/include" -I"$jdk/include/linux" -DLIBRARY="$library" -c "$here/onload.c" -o "$c_dir/$library.o"
        ar rcs "$c_dir/lib$library.a" "$c_dir/$library.o"
    done
}

compile_java() {
    # Ship Netty's native library next to the binary. From a jar, it would have to be extracted at every start.
    unzip -q -o -j "$jars"/netty-transport-native-epoll-*-linux-x86_64.jar 'META-INF/native/*.so' -d "$work/out"
    strip --strip-unneeded "$work"/out/libnetty*.so
    class_path=$(find "$jars" -name '*.jar' ! -name '*-linux-x86_64.jar' | sort | paste -sd:)
    "$jdk/bin/javac" -d "$work/classes" -cp "$class_path:$modules" "$here/Program.java"
    "$jdk/bin/javac" -d "$work/patch" --patch-module "org.graalvm.nativeimage.builder=$here" --module-path "$modules:$compiler" "$here/ProgressReporterCHelper.java"
    "$jdk/bin/java" -cp "$work/builder/svm-$builder_version.jar" "$here/PatchBuilder.java" "$work/patch"
}

run_builder() {
    local linker_options library
    linker_options=("-H:NativeLinkerOption=-Wl,-rpath,\$ORIGIN" "-H:NativeLinkerOption=$work/out/libjvm.so")
    for library in "${jdk_libraries[@]}"; do linker_options+=("-H:NativeLinkerOption=$work/out/lib$library.so"); done
    # The binary inherits the builder's encoding of file names. The JDK's patch release may differ from the builder's.
    # shellcheck disable=SC2046 # split into options
    LC_ALL=C.UTF-8 JVMCI_VERSION_CHECK=ignore "$jdk/bin/java" @"$work/builder.options" \
        --module org.graalvm.nativeimage.builder/com.oracle.svm.hosted.NativeImageGeneratorRunner \
        -imagecp "$work/classes:$class_path" -H:Class=Program -H:Name=etcd-agent -H:Path="$work/out" -H:TempDirectory="$work/tmp" \
        -H:CLibraryPath="$work/c,$here" -H:ImageBuildID=00000000-0000-4000-8000-000000000000 \
        -H:FallbackThreshold=0 -H:+UnlockExperimentalVMOptions "${linker_options[@]}" \
        -H:Features="Program\$EncodingCheck,Program\$Reflection" -H:Optimize=s -H:MicroArchitecture="$minimum_cpu" -H:-UseContainerSupport \
        -H:-ParseRuntimeOptions -H:-DeleteLocalSymbols -H:EnableMonitoringFeatures=threaddump -R:+ExitOnOutOfMemoryError $(library_options)
}

# Checks that the native binary has every command and option, by comparing its completion script with that of the JVM.
# picocli finds them by reflection, and a native binary silently omits those that are not registered.
check_binary() {
    ln -s etcd-agent "$work/out/etcd-agentctl"
    "$work/out/etcd-agentctl" completion >"$work/completion"
    diff "$work/completion" <("$jdk/bin/java" -cp "$class_path" io.etcdagent.ctl.Main completion)
}

# Translates the jars' META-INF/native-image settings into builder options. Classes are initialized at run time, so
# that they see the host's settings, except for individual classes that require build-time initialization.
library_options() {
    local jar file
    for jar in ${class_path//:/ }; do
        for file in $(unzip -Z1 "$jar" 'META-INF/native-image/*' 2>/dev/null); do
            case ${file##*/} in
                reflect-config.json) echo "-H:ReflectionConfigurationResources=$file" ;;
                jni-config.json) echo "-H:JNIConfigurationResources=$file" ;;
                reachability-metadata.json) echo "-H:ReachabilityMetadataResources=$file" ;;
                native-image.properties)
                    unzip -p "$jar" "$file" | sed -n 's/^[^#]*--initialize-at-build-time=\([^ ]*[A-Z][^ ]*\).*/-H:ClassInitialization=\1:build_time/p'
                    ;;
            esac
        done
    done
}

main "$@"
