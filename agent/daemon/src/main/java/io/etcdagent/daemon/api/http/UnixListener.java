package io.etcdagent.daemon.api.http;

import io.etcdagent.datadir.files.CurrentUser;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.epoll.EpollDomainSocketChannel;
import io.netty.channel.epoll.EpollServerDomainSocketChannel;
import io.netty.channel.unix.DomainSocketAddress;
import io.netty.channel.unix.PeerCredentials;
import io.netty.util.concurrent.EventExecutor;
import java.io.IOException;
import java.net.ConnectException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipalNotFoundException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the API on a Unix socket. Callers are identified by their peer credentials: root and the agent's user are
 * operators, and all other users are observers.
 *
 * <p>The socket is bound under a temporary name and renamed after its group and mode have been set, which atomically
 * replaces a stale socket. The temporary name also protects the socket of an agent that starts later: on close, Netty
 * deletes the path that it bound, even if another socket has replaced the file.
 */
public final class UnixListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(UnixListener.class);

    private static final String FORBIDDEN_HINT = "Try sudo: only root and the agent's user have full access.";

    /** The group whose members may connect. It is created when the package is installed. */
    private static final String GROUP = "etcd-agent";

    private static final String TEMP_SUFFIX = ".new";

    /** The maximum length of a socket path: sun_path holds 108 bytes, including the terminating NUL (unix(7)). */
    private static final int MAX_PATH_BYTES = 107;

    /** The file type mask and the socket file type from inode(7). */
    private static final int S_IFMT = 0170000;

    private static final int S_IFSOCK = 0140000;

    private final Path path;
    private final Channel listener;
    private final HttpServer operatorServer;
    private final HttpServer observerServer;
    private @Nullable Object fileKey;

    private UnixListener(Path path, Channel listener, HttpServer operatorServer, HttpServer observerServer) {
        this.path = path;
        this.listener = listener;
        this.operatorServer = operatorServer;
        this.observerServer = observerServer;
    }

    /**
     * Opens the socket with mode 0660 and starts serving. Must not be called on an event loop. The caller retains
     * ownership of the event loops and executors.
     *
     * @param socket the socket path. Its directory must exist, and a stale socket is replaced
     * @param eventLoops an epoll event loop group
     * @throws IOException with a user-facing message if the socket cannot be opened
     */
    public static UnixListener open(
            Path socket,
            List<Router.Route> routes,
            HttpServer.Limits limits,
            EventLoopGroup eventLoops,
            Executor operatorPool,
            Executor observerPool,
            Executor streamPool)
            throws IOException {
        Path path = socket.toAbsolutePath();
        Path tempPath = path.resolveSibling(path.getFileName() + TEMP_SUFFIX);
        checkPath(path, tempPath);
        checkNotInUse(path);
        checkNotInUse(tempPath);
        try {
            Files.deleteIfExists(tempPath);
        } catch (IOException e) {
            throw new IOException("Cannot remove the stale socket: " + e, e);
        }
        LocalUsers users = LocalUsers.read();

        EventExecutor eventLoop = eventLoops.next();
        Router router = new Router(routes, FORBIDDEN_HINT, new AuditLog(System::nanoTime));
        HttpServer.Service service = new HttpServer.Service(router, operatorPool, observerPool, streamPool);
        HttpServer operatorServer = new HttpServer(service, limits, eventLoop);
        HttpServer observerServer =
                new HttpServer(service, limits.withMaxConnections(Math.max(1, limits.maxConnections() / 2)), eventLoop);
        ChannelFuture bindFuture = new ServerBootstrap()
                .group(eventLoops)
                .channelFactory(EpollServerDomainSocketChannel::new)
                .childHandler(new ChannelInitializer<EpollDomainSocketChannel>() {
                    @Override
                    protected void initChannel(EpollDomainSocketChannel channel) throws IOException {
                        PeerCredentials peer = channel.peerCredentials();
                        Caller caller = users.caller(peer.uid(), peer.pid());
                        (caller.role() == Role.OPERATE ? operatorServer : observerServer).serve(channel, caller);
                    }
                })
                .bind(new DomainSocketAddress(tempPath.toString()))
                .awaitUninterruptibly();
        if (!bindFuture.isSuccess()) {
            throw new IOException(
                    "Cannot open the control socket " + socket + ": "
                            + bindFuture.cause().getMessage(),
                    bindFuture.cause());
        }
        UnixListener unixListener = new UnixListener(path, bindFuture.channel(), operatorServer, observerServer);
        try {
            unixListener.publish(tempPath);
            return unixListener;
        } catch (IOException e) {
            unixListener.close();
            throw new IOException("Cannot create the control socket " + path + ": " + e, e);
        }
    }

    private static void checkPath(Path path, Path tempPath) throws IOException {
        int length = tempPath.toString().getBytes(StandardCharsets.UTF_8).length;
        if (length > MAX_PATH_BYTES) {
            throw new IOException("The control socket path is too long: " + path + " has "
                    + (length - TEMP_SUFFIX.length()) + " bytes (limit: "
                    + (MAX_PATH_BYTES - TEMP_SUFFIX.length()) + ").");
        }
        Path directory = Objects.requireNonNull(path.getParent(), "socket path has no parent");
        if (!Files.isDirectory(directory)) {
            throw new IOException("The control socket directory does not exist: " + directory
                    + ". To create /run/etcd-agent: systemd-tmpfiles --create");
        }
    }

    /**
     * Fails if another process may be using the path. Only a refused connection proves that a socket has no listener.
     */
    private static void checkNotInUse(Path path) throws IOException {
        if (!Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            return;
        }
        // Devices and pipes also refuse connections, but must not be replaced.
        int mode = (Integer) Files.getAttribute(path, "unix:mode", LinkOption.NOFOLLOW_LINKS);
        if ((mode & S_IFMT) != S_IFSOCK) {
            throw new IOException(path + " exists and is not a socket. Inspect the file, then move or delete it.");
        }
        try (SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            // Non-blocking, because connecting to a listener with a full backlog would block.
            channel.configureBlocking(false);
            channel.connect(UnixDomainSocketAddress.of(path));
        } catch (ConnectException e) {
            return;
        } catch (IOException e) {
            throw new IOException(
                    "Cannot determine whether an agent is listening on " + path + ": " + e.getMessage(), e);
        }
        throw new IOException("Another process is listening on " + path
                + ". Only one agent can run per member. To find the process: ss -xlp src " + path);
    }

    /**
     * Sets the socket's group and then its mode, so that the wrong group never has access, and renames it into place.
     */
    private void publish(Path tempPath) throws IOException {
        try {
            GroupPrincipal group =
                    path.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByGroupName(GROUP);
            PosixFileAttributeView view = Files.getFileAttributeView(tempPath, PosixFileAttributeView.class);
            // In the service, the socket inherits the group from its directory, and the sandbox denies chown(2).
            if (!view.readAttributes().group().equals(group)) {
                view.setGroup(group);
            }
        } catch (UserPrincipalNotFoundException e) {
            log.debug("Group {} does not exist", GROUP);
        } catch (IOException e) {
            log.warn(
                    "Cannot assign the control socket to group {}, so only root and the agent's user and group can"
                            + " connect: {}",
                    GROUP,
                    e.getMessage());
        }
        Files.setPosixFilePermissions(tempPath, PosixFilePermissions.fromString("rw-rw----"));
        fileKey = readFileKey(tempPath);
        Files.move(tempPath, path, StandardCopyOption.ATOMIC_MOVE);
    }

    private static @Nullable Object readFileKey(Path path) throws IOException {
        return Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                .fileKey();
    }

    /**
     * Removes the socket file unless another agent has replaced it, waits for in-flight responses and closes all
     * connections. Must not be called on an event loop.
     */
    @Override
    public void close() {
        listener.close().awaitUninterruptibly();
        try {
            if (fileKey != null && Files.exists(path, LinkOption.NOFOLLOW_LINKS) && fileKey.equals(readFileKey(path))) {
                Files.deleteIfExists(path);
            }
        } catch (IOException e) {
            log.warn("Cannot remove the control socket, which will be replaced on the next start: {}", e.toString());
        }
        observerServer.close();
        operatorServer.close();
    }

    /**
     * Maps peer credentials to callers.
     *
     * @param agentUid the effective UID of this process
     * @param names the user names by UID, for display only. Directory service users and users added later are missing
     */
    record LocalUsers(int agentUid, Map<Integer, String> names) {

        private static final Path PASSWD = Path.of("/etc/passwd");

        static LocalUsers read() throws IOException {
            int agentUid = CurrentUser.effectiveUid();
            try {
                return new LocalUsers(agentUid, parsePasswd(Files.readAllLines(PASSWD, StandardCharsets.ISO_8859_1)));
            } catch (IOException e) {
                log.info("Cannot read {}, so users are shown by UID only: {}", PASSWD, e.getMessage());
                return new LocalUsers(agentUid, Map.of());
            }
        }

        /** Parses passwd(5) lines. If a UID has several names, the first one wins, as in the C library. */
        static Map<Integer, String> parsePasswd(List<String> passwd) {
            Map<Integer, String> names = new HashMap<>();
            for (String line : passwd) {
                String[] fields = line.split(":", -1);
                if (fields.length >= 3 && fields[2].matches("[0-9]{1,9}")) {
                    names.putIfAbsent(Integer.parseInt(fields[2]), fields[0]);
                }
            }
            return names;
        }

        Caller caller(int uid, int pid) {
            String client = "uid=" + uid + (names.containsKey(uid) ? " (" + names.get(uid) + ")" : "");
            Role role = uid == 0 || uid == agentUid ? Role.OPERATE : Role.OBSERVE;
            return new Caller(
                    client + " pid=" + pid, client, role, /* local= */ true, names.getOrDefault(uid, "user " + uid));
        }
    }
}
