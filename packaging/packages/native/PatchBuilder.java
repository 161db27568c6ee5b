import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.Annotation;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.attribute.RuntimeVisibleAnnotationsAttribute;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDescs;
import java.lang.constant.MethodTypeDesc;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Lets the builder 25.0.4 work with newer JDKs, in which {@code Reference.get()} calls a native method that the builder
 * does not know. The binary would fail at its first use of a reference. The patch makes {@code get()} read the field, as
 * it does in older JDKs. Delete this file once the builder substitutes {@code Reference.get0()}.
 *
 * <p>Requires the builder on the class path. The argument is the output directory.
 */
final class PatchBuilder {

    private static final String CLASS_FILE = "com/oracle/svm/core/heap/Target_java_lang_ref_Reference.class";
    private static final Annotation SUBSTITUTE = Annotation.of(ClassDesc.of("com.oracle.svm.core.annotate.Substitute"));

    public static void main(String[] args) throws IOException {
        ClassModel target;
        try (InputStream in = PatchBuilder.class.getResourceAsStream("/" + CLASS_FILE)) {
            target = ClassFile.of().parse(in.readAllBytes());
        }
        ClassTransform removeGet = ClassTransform.dropping(element ->
                element instanceof MethodModel method && method.methodName().equalsString("get"));
        ClassTransform addGet = ClassTransform.endHandler(builder -> builder.withMethod(
                "get",
                MethodTypeDesc.of(ConstantDescs.CD_Object),
                0,
                method -> method.with(RuntimeVisibleAnnotationsAttribute.of(SUBSTITUTE))
                        .withCode(code -> code.aload(0)
                                .getfield(target.thisClass().asSymbol(), "referent", ConstantDescs.CD_Object)
                                .areturn())));
        Path output = Path.of(args[0], CLASS_FILE);
        Files.createDirectories(output.getParent());
        Files.write(output, ClassFile.of().transformClass(target, removeGet.andThen(addGet)));
    }
}
