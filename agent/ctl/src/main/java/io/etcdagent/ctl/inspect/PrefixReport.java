package io.etcdagent.ctl.inspect;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import java.util.List;

/** The output of {@code prefixes -o json}: the lines of the API's stream, as one document. */
@Json
public record PrefixReport(InspectHeader header, DatabaseUsage usage, List<PrefixSizeView> prefixes) {}
