// The builder expects static versions of the JDK's native libraries. This file is linked once per library instead, and
// forwards JNI_OnLoad to the shared library.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <jni.h>
#include <string.h>
#define STRINGIFY_IMPL(x) #x
#define STRINGIFY(x) STRINGIFY_IMPL(x)
#define CONCAT_IMPL(a, b) a##b
#define CONCAT(a, b) CONCAT_IMPL(a, b)

jint CONCAT(JNI_OnLoad_, LIBRARY)(JavaVM *vm, void *reserved) {
    void *library = dlopen("lib" STRINGIFY(LIBRARY) ".so", RTLD_LAZY | RTLD_NOLOAD);
    jint (*load)(JavaVM *, void *) = library ? (jint(*)(JavaVM *, void *))dlsym(library, "JNI_OnLoad") : 0;
    if (load) load(vm, reserved);
    if (strcmp(STRINGIFY(LIBRARY), "nio") == 0) {
        // The builder initializes this class at build time. At run time, the library must still create the socket that
        // lets closing a channel interrupt a pending read. Otherwise that read could block forever.
        void (*init)(JNIEnv *, jclass) = (void (*)(JNIEnv *, jclass))dlsym(library, "Java_sun_nio_ch_UnixDispatcher_init");
        JNIEnv *env;
        if (!init || (*vm)->GetEnv(vm, (void **)&env, JNI_VERSION_1_8) != JNI_OK) return JNI_ERR;
        init(env, 0);
    }
    return JNI_VERSION_1_8;
}
