package io.etcdagent.daemon.api.http;

import io.netty.handler.codec.DefaultHeaders.NameValidator;
import io.netty.handler.codec.http.DefaultHttpHeadersFactory;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpHeaders;
import io.netty.handler.codec.http.HttpHeadersFactory;
import io.netty.handler.codec.http.TooLongHttpHeaderException;

/**
 * Limits the number of header or trailer fields of a request. Netty limits only their total size, but a three-byte
 * field occupies more than 100 bytes of heap.
 */
record BoundedHeadersFactory(DefaultHttpHeadersFactory delegate) implements HttpHeadersFactory {

    static final int MAX_FIELDS = 64;

    @Override
    public HttpHeaders newHeaders() {
        // Netty validates the name of each field that is added.
        return delegate.withNameValidator(new NameValidator<>() {
                    private int count;

                    @Override
                    public void validateName(CharSequence name) {
                        // The aggregator adds Content-Length, even to a request that was rejected.
                        if (!HttpHeaderNames.CONTENT_LENGTH.contentEqualsIgnoreCase(name) && ++count > MAX_FIELDS) {
                            throw new TooLongHttpHeaderException("more than " + MAX_FIELDS + " header fields");
                        }
                        delegate.getNameValidator().validateName(name);
                    }
                })
                .newHeaders();
    }

    @Override
    public HttpHeaders newEmptyHeaders() {
        return newHeaders();
    }
}
