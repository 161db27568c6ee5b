package io.etcdagent.ctl.kubernetes;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * Writes every stored field of a Kubernetes message, in the form that the API server's JSON has. The descriptors do not
 * say where that form differs from protobuf's, so those few cases are listed here.
 */
record MessageWriter(YamlDocument yaml) {

    /** The fields whose own fields stand in their place, because Go embeds their struct. */
    private static final Set<String> EMBEDDED = Set.of(
            "ephemeralContainerCommon",
            "handler",
            "ingressRuleValue",
            "localObjectReference",
            "persistentVolumeSource",
            "rule",
            "ruleWithOperations",
            "volumeSource");

    private static final Map<String, String> JSON_NAMES =
            Map.of("Webhooks", "webhooks", "Expression", "expression", "Name", "name");

    private static final DateTimeFormatter MICRO_TIME = DateTimeFormatter.ofPattern(
                    "uuuu-MM-dd'T'HH:mm:ss.SSSSSS'Z'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    /** The seconds from 1970 to the year 10000, which no time of RFC 3339 reaches in either direction. */
    private static final long MAX_SECONDS = 253_402_300_800L;

    /** Adds the fields to the mapping that is open. */
    void writeFields(Message message) throws LimitException {
        for (Map.Entry<FieldDescriptor, Object> entry : message.getAllFields().entrySet()) {
            FieldDescriptor field = entry.getKey();
            if (entry.getValue() instanceof Message embedded
                    && EMBEDDED.contains(field.getName())
                    && !hasUnknownFields(embedded)) {
                writeFields(embedded);
            } else {
                yaml.addString(JSON_NAMES.getOrDefault(field.getName(), field.getName()));
                writeField(field, entry.getValue());
            }
        }
        writeNumbered(message.getUnknownFields());
    }

    private void writeField(FieldDescriptor field, Object value) throws LimitException {
        if (field.isMapField() && ((List<?>) value).stream().noneMatch(entry -> hasUnknownFields((Message) entry))) {
            yaml.beginMapping();
            for (Object entry : (List<?>) value) {
                writeValue(get((Message) entry, 1));
                writeValue(get((Message) entry, 2));
            }
            yaml.endMapping();
        } else {
            writeValue(value);
        }
    }

    private void writeValue(Object value) throws LimitException {
        if (value instanceof Message message) {
            writeMessage(message);
        } else if (value instanceof UnknownFieldSet fields) {
            yaml.beginMapping();
            writeNumbered(fields);
            yaml.endMapping();
        } else if (value instanceof List<?> elements) {
            yaml.beginSequence();
            for (Object element : elements) {
                writeValue(element);
            }
            yaml.endSequence();
        } else if (value instanceof ByteString bytes) {
            yaml.addString(Base64.getEncoder().encodeToString(bytes.toByteArray()));
        } else if (value instanceof String text) {
            yaml.addString(text);
        } else {
            yaml.addLiteral(value.toString());
        }
    }

    private void writeMessage(Message message) throws LimitException {
        if (hasUnknownFields(message) || !writeShortForm(message)) {
            yaml.beginMapping();
            writeFields(message);
            yaml.endMapping();
        }
    }

    /** Writes a message that JSON shows as a plain value, and returns whether it is one. */
    private boolean writeShortForm(Message message) throws LimitException {
        switch (message.getDescriptorForType().getName()) {
            case "Time" -> {
                return writeTime(message, DateTimeFormatter.ISO_INSTANT);
            }
            case "MicroTime" -> {
                return writeTime(message, MICRO_TIME);
            }
            case "FieldsV1", "RawExtension", "JSON" -> {
                ByteString json = (ByteString) get(message, 1);
                return json.isValidUtf8() && yaml.addJson(json.toStringUtf8());
            }
            case "Quantity", "ExtraValue", "Verbs" -> writeValue(get(message, 1));
            case "IntOrString" -> writeValue(get(message, (Long) get(message, 1) == 0 ? 2 : 3));
            default -> {
                return false;
            }
        }
        return true;
    }

    private boolean writeTime(Message time, DateTimeFormatter format) throws LimitException {
        long seconds = (Long) get(time, 1);
        if (seconds <= -MAX_SECONDS || seconds >= MAX_SECONDS) {
            return false;
        }
        if (time.getAllFields().isEmpty()) {
            yaml.addLiteral("null");
        } else {
            yaml.addString(format.format(Instant.ofEpochSecond(seconds, (Integer) get(time, 2))));
        }
        return true;
    }

    /** Writes the fields that the descriptors lack under their numbers. Their types are a guess, as with protoc. */
    private void writeNumbered(UnknownFieldSet fields) throws LimitException {
        for (Map.Entry<Integer, UnknownFieldSet.Field> entry : fields.asMap().entrySet()) {
            UnknownFieldSet.Field field = entry.getValue();
            List<Object> values = new ArrayList<>(field.getVarintList());
            values.addAll(field.getFixed32List());
            values.addAll(field.getFixed64List());
            values.addAll(field.getGroupList());
            field.getLengthDelimitedList().forEach(bytes -> values.add(guessType(bytes)));
            yaml.addLiteral(entry.getKey().toString());
            writeValue(values.size() == 1 ? values.get(0) : values);
        }
    }

    /** Returns text, the fields of a message, or else the bytes. A message usually begins with a line feed. */
    private static Object guessType(ByteString bytes) {
        boolean isText = bytes.isValidUtf8()
                && bytes.toStringUtf8().chars().allMatch(unit -> unit >= ' ' || unit == '\n' || unit == '\t');
        if (isText && (bytes.isEmpty() || bytes.byteAt(0) != '\n')) {
            return bytes.toStringUtf8();
        }
        try {
            CodedInputStream input = bytes.newCodedInput();
            input.enableAliasing(true);
            UnknownFieldSet fields = UnknownFieldSet.parseFrom(input);
            input.checkLastTagWas(0);
            return fields;
        } catch (IOException e) {
            return isText ? bytes.toStringUtf8() : bytes;
        }
    }

    private static boolean hasUnknownFields(Message message) {
        return message.getUnknownFields().getSerializedSize() > 0;
    }

    private static Object get(Message message, int number) {
        return message.getField(message.getDescriptorForType().findFieldByNumber(number));
    }
}
