package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import io.avaje.json.JsonException;
import io.avaje.json.JsonReader;
import io.avaje.json.stream.JsonStream;
import io.avaje.jsonb.Json;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * A cluster member as recorded in the database file.
 *
 * @param id the member ID in hexadecimal
 * @param name empty if the member has not started or the name is not recorded
 * @param learner whether the member is non-voting
 */
@Json
public record StoredMember(String id, String name, List<String> peerUrls, List<String> clientUrls, boolean learner) {

    private static final JsonStream JSON = JsonStream.builder().build();

    /**
     * Parses etcd's JSON representation of a member, as defined in etcd's {@code
     * server/etcdserver/api/membership/member.go}. The ID in the JSON is ignored in favor of {@code id}.
     *
     * @throws IOException if the JSON is malformed
     */
    public static StoredMember read(String id, ByteString json) throws IOException {
        String name = "";
        List<String> peerUrls = List.of();
        List<String> clientUrls = List.of();
        boolean learner = false;
        try (JsonReader reader = JSON.reader(json.toByteArray())) {
            reader.beginObject();
            while (reader.hasNextField()) {
                switch (reader.nextField()) {
                    case "name" -> name = reader.readString();
                    case "peerURLs" -> peerUrls = readStrings(reader);
                    case "clientURLs" -> clientUrls = readStrings(reader);
                    case "isLearner" -> learner = reader.readBoolean();
                    default -> reader.skipValue();
                }
            }
            reader.endObject();
        } catch (JsonException | IndexOutOfBoundsException | IllegalArgumentException | ArithmeticException e) {
            // The parser throws general runtime exceptions for some malformed input.
            throw new IOException("invalid JSON for member " + id, e);
        }
        return new StoredMember(id, name, peerUrls, clientUrls, learner);
    }

    /** Reads a string array. Go serializes a nil slice as null. */
    private static List<String> readStrings(JsonReader reader) {
        List<String> strings = new ArrayList<>();
        if (!reader.isNullValue()) {
            reader.beginArray();
            while (reader.hasNextElement()) {
                strings.add(reader.readString());
            }
            reader.endArray();
        }
        return strings;
    }
}
