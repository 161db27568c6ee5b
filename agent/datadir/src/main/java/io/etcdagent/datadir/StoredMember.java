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
 * A member of the cluster, as etcd's files describe it.
 *
 * @param id as etcd prints it, in hexadecimal digits
 * @param name empty if the member has not started yet, or the file does not contain it
 * @param peerUrls empty if the file does not contain them
 * @param learner whether it is a learner, which has no vote
 */
@Json
public record StoredMember(String id, String name, List<String> peerUrls, List<String> clientUrls, boolean learner) {

    private static final JsonStream JSON = JsonStream.builder().build();

    /**
     * Reads the JSON that etcd writes about a member (server/etcdserver/api/membership/member.go).  The id in it is ignored, because callers know the id already.
     *
     * @throws IOException if that is not JSON as etcd writes it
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
            // The parser throws its own exception for most mistakes, and the others for a few.
            throw new IOException("what is written about member " + id + " is not JSON as etcd writes it", e);
        }
        return new StoredMember(id, name, peerUrls, clientUrls, learner);
    }

    /** Reads a list. Go writes a list that was never created as null. */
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
