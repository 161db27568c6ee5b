package io.etcdagent.daemon.http;

import io.etcdagent.daemon.storage.ReadAccess;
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
 * Serves the API on a Unix socket. The kernel says which user is at the other end: root and the agent's own user may do
 * everything. Any other user who can open the socket may only observe.
 *
 * <p>The socket is bound under a temporary name in the same directory, and renamed when its group and mode are right.
 * So the file is either complete or not there at all, and it replaces the file of a dead agent in one step. Netty
 * deletes the name that it has bound, whatever file has that name by then. With a temporary name it cannot delete
 * another agent's socket.
 */
public final class UnixListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(UnixListener.class);

    private static final String FORBIDDEN_HINT =
            "root and the user that the agent runs as may do everything: try sudo.";

    /** The package creates this group. Its members may connect. */
    private static final String GROUP = "etcd-agent";

    private static final String TEMP_SUFFIX = ".new";

    /** sun_path holds 108 bytes, the last of which is zero (unix(7)). */
    private static final int MAX_PATH_BYTES = 107;

    /** The bits of a mode that say what kind of file it is, and their value for a socket (inode(7)). */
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
     * Opens the socket with mode 0660, and serves it until this is closed. Do not call it on an event loop.
     *
     * @param socket its directory must exist; the file of a dead agent is replaced
     * @param eventLoops an epoll event loop group; like the threads, it stays the caller's
     * @param operatorPool answer the requests of operators
     * @param observerPool answer the requests of those who may only observe, so that they never keep an operator waiting
     * @param streamPool write streamed bodies, each for as long as its client takes
     * @throws IOException if the socket cannot be opened, with a message for operators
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
            throw new IOException("The socket of a dead agent cannot be removed: " + e, e);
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
            throw new IOException("The control socket " + socket + " cannot be opened: "
                    + bindFuture.cause().getMessage());
        }
        UnixListener unixListener = new UnixListener(path, bindFuture.channel(), operatorServer, observerServer);
        try {
            unixListener.publish(tempPath);
            return unixListener;
        } catch (IOException e) {
            unixListener.close();
            throw new IOException("The control socket " + path + " cannot be created: " + e, e);
        }
    }

    private static void checkPath(Path path, Path tempPath) throws IOException {
        int length = tempPath.toString().getBytes(StandardCharsets.UTF_8).length;
        if (length > MAX_PATH_BYTES) {
            throw new IOException("The path of the control socket is too long: " + path + " has "
                    + (length - TEMP_SUFFIX.length()) + " bytes, and Linux allows "
                    + (MAX_PATH_BYTES - TEMP_SUFFIX.length()) + ". Choose a shorter one.");
        }
        Path directory = Objects.requireNonNull(path.getParent(), "an absolute path to a file has a parent");
        if (!Files.isDirectory(directory)) {
            throw new IOException("The directory of the control socket does not exist: " + directory
                    + ". To create the package's /run/etcd-agent: systemd-tmpfiles --create");
        }
    }

    /**
     * Fails if another process may be using the file. Only a socket that refuses connections certainly has no listener.
     */
    private static void checkNotInUse(Path path) throws IOException {
        if (!Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            return;
        }
        // Devices and pipes refuse a connection, too, and must not be replaced.
        int mode = (Integer) Files.getAttribute(path, "unix:mode", LinkOption.NOFOLLOW_LINKS);
        if ((mode & S_IFMT) != S_IFSOCK) {
            throw new IOException(
                    "There is something other than a socket at " + path + ". Check what it is, and move it away.");
        }
        try (SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            // Non-blocking, because a listener whose queue is full would keep us waiting.
            channel.configureBlocking(false);
            channel.connect(UnixDomainSocketAddress.of(path));
        } catch (ConnectException e) {
            return;
        } catch (IOException e) {
            throw new IOException("It is not known whether an agent listens on " + path + ": " + e.getMessage(), e);
        }
        throw new IOException("Another process answers on " + path
                + ". There can be only one agent per member; see which process it is: ss -xlp src " + path);
    }

    /** Sets the group of the bound socket, then the mode that lets the group in, and then the final name. */
    private void publish(Path tempPath) throws IOException {
        try {
            GroupPrincipal group =
                    path.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByGroupName(GROUP);
            Files.getFileAttributeView(tempPath, PosixFileAttributeView.class).setGroup(group);
        } catch (UserPrincipalNotFoundException e) {
            log.debug("there is no group {}", GROUP);
        } catch (IOException e) {
            log.warn(
                    "the control socket could not be given to the group {}, so only root and this agent's own user and"
                            + " group can connect: {}",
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
     * Removes the socket file, unless it belongs to another agent by now. Then lets running answers finish, and closes
     * every connection. Do not call it on an event loop.
     */
    @Override
    public void close() {
        listener.close().awaitUninterruptibly();
        try {
            if (fileKey != null && Files.exists(path, LinkOption.NOFOLLOW_LINKS) && fileKey.equals(readFileKey(path))) {
                Files.deleteIfExists(path);
            }
        } catch (IOException e) {
            log.warn("the control socket could not be removed; the next agent will replace it: {}", e.toString());
        }
        observerServer.close();
        operatorServer.close();
    }

    /**
     * The users of this machine.
     *
     * @param agentUid the effective user id of this process
     * @param names user names by id, for people to read. Users of a directory service, and new ones, are missing
     */
    record LocalUsers(int agentUid, Map<Integer, String> names) {

        private static final Path PASSWD = Path.of("/etc/passwd");

        static LocalUsers read() throws IOException {
            int agentUid = ReadAccess.effectiveUid();
            try {
                return new LocalUsers(agentUid, parsePasswd(Files.readAllLines(PASSWD, StandardCharsets.ISO_8859_1)));
            } catch (IOException e) {
                log.info("{} cannot be read, so users are shown by number only: {}", PASSWD, e.getMessage());
                return new LocalUsers(agentUid, Map.of());
            }
        }

        /** Parses the lines of passwd(5). If an id has several names, the first one counts, as in the C library. */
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
            return new Caller(client + " pid=" + pid, client, role);
        }
    }
}
