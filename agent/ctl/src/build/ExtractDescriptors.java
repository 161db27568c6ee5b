import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.FileDescriptor;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/**
 * Writes the descriptors of Kubernetes' protobuf messages to a file, during the build. The jar that has them takes 13
 * MB, and needs a newer protobuf than gRPC's.
 *
 * <p>Usage: {@code ExtractDescriptors JAR FILE}, with that jar and its protobuf on the class path.
 */
final class ExtractDescriptors {

    public static void main(String[] arguments) throws IOException, ReflectiveOperationException {
        Set<FileDescriptor> files = new LinkedHashSet<>();
        for (String name : listOuterClasses(arguments[0])) {
            add((FileDescriptor) Class.forName(name).getMethod("getDescriptor").invoke(null), files);
        }
        FileDescriptorSet.Builder set = FileDescriptorSet.newBuilder();
        files.forEach(file -> set.addFile(file.toProto()));
        Path target = Path.of(arguments[1]);
        Files.createDirectories(target.getParent());
        Files.write(target, set.build().toByteArray());
    }

    /** protoc generates one outer class for each .proto file. They are sorted, so that the build is reproducible. */
    private static List<String> listOuterClasses(String jar) throws IOException {
        try (JarFile entries = new JarFile(jar)) {
            return entries.stream()
                    .map(JarEntry::getName)
                    .filter(name -> name.endsWith(".class") && !name.contains("$"))
                    .map(name -> name.substring(0, name.lastIndexOf('.')).replace('/', '.'))
                    .sorted()
                    .toList();
        }
    }

    /** Adds a file after those that it imports. */
    private static void add(FileDescriptor file, Set<FileDescriptor> files) {
        file.getDependencies().forEach(dependency -> add(dependency, files));
        files.add(file);
    }
}
