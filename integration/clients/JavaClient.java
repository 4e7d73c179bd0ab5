// What applications do with RabbitMQ's client for Java: each check prints "ok NAME".
// AMQP_ADDRS holds HOST:PORT of all nodes. The last check waits until its node is killed.

import com.rabbitmq.client.*;
import java.io.IOException;
import java.util.*;
import java.util.concurrent.*;

public class JavaClient {
    static final int WAIT = 60; // seconds
    static final Map<String, Object> QUORUM = Map.of("x-queue-type", "quorum");

    static Connection connection;

    interface Check {
        void run(Channel ch) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        // Automatic recovery of the connection and its topology is on by default.
        connection = new ConnectionFactory().newConnection(Address.parseAddresses(System.getenv("AMQP_ADDRS")));
        check("errors", JavaClient::errors);
        check("properties", JavaClient::properties);
        check("return", JavaClient::unroutable);
        check("transaction", JavaClient::transaction);
        check("dead letter", JavaClient::deadLetter);
        check("direct reply-to", JavaClient::directReplyTo);
        check("failover", JavaClient::failover);
        connection.close();
        System.out.println("ok all");
    }

    static void check(String name, Check check) {
        try {
            check.run(connection.createChannel());
            System.out.println("ok " + name);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1); // the client's threads would keep the process alive
        }
    }

    static void want(String what, Object got, Object expected) {
        if (!Objects.equals(got, expected)) {
            throw new AssertionError(what + ": " + got + ", want " + expected);
        }
    }

    static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(queue.poll(WAIT, TimeUnit.SECONDS), "nothing arrived");
    }

    static BlockingQueue<Delivery> consume(Channel ch, String queue, boolean autoAck) throws IOException {
        var deliveries = new LinkedBlockingQueue<Delivery>();
        ch.basicConsume(queue, autoAck, (tag, delivery) -> deliveries.add(delivery), tag -> {});
        return deliveries;
    }

    static String body(Delivery d) {
        return new String(d.getBody());
    }

    static void errors(Channel ch) throws Exception {
        ch.queueDeclare("errors", true, false, false, QUORUM);
        wantClose(406, c -> c.queueDeclare("errors", false, false, false, null));
        wantClose(404, c -> c.queueDeclarePassive("none"));
    }

    static void wantClose(int code, Check refused) throws Exception {
        try {
            refused.run(connection.createChannel());
            throw new AssertionError("no error, want " + code);
        } catch (IOException e) {
            var close = (AMQP.Channel.Close) ((ShutdownSignalException) e.getCause()).getReason();
            want("reply code", close.getReplyCode(), code);
        }
    }

    static void properties(Channel ch) throws Exception {
        Map<String, Object> headers = Map.of("byte", (byte) -1, "short", (short) -2, "int", -3, "long", 1L << 40,
            "float", 1.5f, "double", 2.5, "decimal", new java.math.BigDecimal("12.34"), "boolean", true,
            "time", new Date(1_700_000_000_000L), "nested", Map.of("list", List.of(1, 2)));
        var sent = new AMQP.BasicProperties.Builder().headers(headers).contentType("text/plain").deliveryMode(2)
            .priority(3).correlationId("c").messageId("m").timestamp(new Date(0)).userId("guest").build();
        var large = new byte[300_000]; // several frames
        new Random(1).nextBytes(large);
        String queue = ch.queueDeclare().getQueue();
        ch.basicPublish("", queue, sent, large);
        Delivery d = next(consume(ch, queue, true));
        want("headers", d.getProperties().getHeaders(), headers);
        want("properties", d.getProperties().builder().headers(null).build().toString(),
            sent.builder().headers(null).build().toString());
        want("the same body", Arrays.equals(d.getBody(), large), true);
    }

    static void unroutable(Channel ch) throws Exception {
        var codes = new LinkedBlockingQueue<Integer>();
        ch.addReturnListener(returned -> codes.add(returned.getReplyCode()));
        ch.basicPublish("amq.direct", "none", true, null, new byte[0]);
        want("reply code", next(codes), 312);
    }

    static void transaction(Channel ch) throws Exception {
        String queue = ch.queueDeclare().getQueue();
        ch.txSelect();
        ch.basicPublish("", queue, null, "rolled back".getBytes());
        ch.txRollback();
        ch.basicPublish("", queue, null, "committed".getBytes());
        ch.txCommit();
        want("first message", new String(ch.basicGet(queue, true).getBody()), "committed");
    }

    static void deadLetter(Channel ch) throws Exception {
        String dead = ch.queueDeclare().getQueue();
        ch.queueDeclare("rejecting", true, false, false, Map.of("x-dead-letter-exchange", "", "x-dead-letter-routing-key", dead));
        ch.basicPublish("", "rejecting", null, new byte[0]);
        ch.basicReject(next(consume(ch, "rejecting", false)).getEnvelope().getDeliveryTag(), false);
        var deaths = (List<?>) next(consume(ch, dead, true)).getProperties().getHeaders().get("x-death");
        var death = (Map<?, ?>) deaths.get(0);
        want("reason", death.get("reason").toString(), "rejected");
        want("count", death.get("count"), 1L); // Spring AMQP casts it to Long
    }

    static void directReplyTo(Channel ch) throws Exception {
        String queue = ch.queueDeclare().getQueue(), replyTo = "amq.rabbitmq.reply-to";
        var replies = consume(ch, replyTo, true);
        ch.basicPublish("", queue, new AMQP.BasicProperties.Builder().replyTo(replyTo).build(), "ping".getBytes());
        Channel server = connection.createChannel();
        server.basicPublish("", next(consume(server, queue, true)).getProperties().getReplyTo(), null, "pong".getBytes());
        want("reply", body(next(replies)), "pong");
    }

    // Publishes and consumes as docs/clients.md recommends, until 100 messages after the recovery.
    static void failover(Channel ch) throws Exception {
        var recovered = new CountDownLatch(1);
        ((Recoverable) connection).addRecoveryListener(new RecoveryListener() {
            public void handleRecoveryStarted(Recoverable r) {}

            public void handleRecovery(Recoverable r) {
                recovered.countDown();
            }
        });
        ch.queueDeclare("orders", true, false, false, QUORUM);
        ch.confirmSelect();
        Channel in = connection.createChannel();
        in.basicQos(10);
        String exclusive = in.queueDeclare().getQueue();
        in.queueBind(exclusive, "amq.fanout", "");
        var broadcasts = consume(in, exclusive, true);

        // Message 0 stays unacknowledged until it is redelivered.
        Set<Integer> received = ConcurrentHashMap.newKeySet();
        in.basicConsume("orders", false, (tag, d) -> {
            int n = Integer.parseInt(body(d));
            if (n == 0 && !d.getEnvelope().isRedeliver()) {
                return;
            }
            received.add(n);
            if (n == 100 && recovered.getCount() > 0) {
                System.out.println("connected to port " + connection.getPort());
            }
            try {
                in.basicAck(d.getEnvelope().getDeliveryTag(), false);
            } catch (IOException | ShutdownSignalException e) {
                // The cluster redelivers the message.
            }
        }, tag -> {});

        int confirmed = 0;
        for (int after = 0; after < 100; ) {
            try {
                ch.basicPublish("", "orders", MessageProperties.PERSISTENT_BASIC, Integer.toString(confirmed).getBytes());
                want("confirm", ch.waitForConfirms(WAIT * 1000), true);
                confirmed++;
                after += recovered.getCount() == 0 ? 1 : 0;
            } catch (IOException | ShutdownSignalException e) {
                want("first failure", after, 0);
                want("recovered", recovered.await(WAIT, TimeUnit.SECONDS), true);
            }
        }
        for (long end = System.nanoTime() + WAIT * 1_000_000_000L; received.size() < confirmed && System.nanoTime() < end; ) {
            Thread.sleep(20);
        }
        want("different messages received", received.size(), confirmed);
        ch.basicPublish("amq.fanout", "", null, "to all".getBytes());
        want("recovered exclusive queue", body(next(broadcasts)), "to all");
    }
}
