<?php
// What applications do with php-amqplib: each check prints "ok NAME".
// AMQP_ADDRS holds HOST:PORT of all nodes. The last check waits until its node is killed.

require 'PhpAmqpLib/autoload.php';

use PhpAmqpLib\Connection\AMQPStreamConnection;
use PhpAmqpLib\Exception\{AMQPIOException, AMQPProtocolChannelException, AMQPRuntimeException};
use PhpAmqpLib\Message\AMQPMessage;
use PhpAmqpLib\Wire\AMQPTable;

const WAIT = 60; // seconds

// Connects to the first node that answers.
function connect()
{
    $hosts = [];
    foreach (explode(',', getenv('AMQP_ADDRS')) as $address) {
        [$host, $port] = explode(':', $address);
        $hosts[] = ['host' => $host, 'port' => $port, 'user' => 'guest', 'password' => 'guest'];
    }
    return AMQPStreamConnection::create_connection($hosts, ['connection_timeout' => WAIT, 'read_write_timeout' => WAIT]);
}

function check($name, $check)
{
    $connection = connect();
    $check($connection->channel(), $connection);
    echo "ok $name\n";
}

function want($what, $got, $expected)
{
    if ($got !== $expected) {
        throw new LogicException("$what: " . var_export($got, true) . ', want ' . var_export($expected, true));
    }
}

function durable_queue($ch, $name, $arguments = [])
{
    $ch->queue_declare($name, durable: true, auto_delete: false, arguments: new AMQPTable($arguments + ['x-queue-type' => 'quorum']));
}

function exclusive_queue($ch)
{
    return $ch->queue_declare('', exclusive: true)[0];
}

// Starts a consumer, and returns a function that waits for its next message.
function consume($ch, $queue, $no_ack = true)
{
    $messages = new SplQueue();
    $ch->basic_consume($queue, no_ack: $no_ack, callback: $messages->enqueue(...));
    return function () use ($ch, $messages) {
        while ($messages->isEmpty()) {
            $ch->wait(timeout: WAIT);
        }
        return $messages->dequeue();
    };
}

check('errors', function ($ch, $connection) {
    durable_queue($ch, 'errors');
    foreach ([406 => ['errors', false], 404 => ['none', true]] as $code => [$queue, $passive]) {
        try {
            $connection->channel()->queue_declare($queue, $passive);
            throw new LogicException("no error, want $code");
        } catch (AMQPProtocolChannelException $e) {
            want('reply code', $e->getCode(), $code);
        }
    }
});

check('properties', function ($ch) {
    $headers = ['int' => -3, 'long' => 1 << 40, 'boolean' => true, 'text' => 'é', 'nested' => ['list' => [1, 2]]];
    $properties = ['content_type' => 'text/plain', 'delivery_mode' => 2, 'priority' => 3, 'correlation_id' => 'c',
        'message_id' => 'm', 'timestamp' => 1700000000, 'user_id' => 'guest'];
    $large = random_bytes(300000); // several frames
    $queue = exclusive_queue($ch);
    $ch->basic_publish(new AMQPMessage($large, $properties + ['application_headers' => new AMQPTable($headers)]), '', $queue);
    $m = consume($ch, $queue)();
    want('headers', $m->get('application_headers')->getNativeData(), $headers);
    foreach ($properties as $name => $value) {
        want($name, $m->get($name), $value);
    }
    want('the same body', $m->getBody() === $large, true);
});

check('return', function ($ch) {
    $ch->set_return_listener(function ($code) use (&$returned) {
        $returned = $code;
    });
    $ch->basic_publish(new AMQPMessage(''), 'amq.direct', 'none', mandatory: true);
    $ch->wait(timeout: WAIT);
    want('reply code', $returned, 312);
});

check('transaction', function ($ch) {
    $queue = exclusive_queue($ch);
    $ch->tx_select();
    $ch->basic_publish(new AMQPMessage('rolled back'), '', $queue);
    $ch->tx_rollback();
    $ch->basic_publish(new AMQPMessage('committed'), '', $queue);
    $ch->tx_commit();
    want('first message', $ch->basic_get($queue, true)->getBody(), 'committed');
});

check('dead letter', function ($ch) {
    $dead = exclusive_queue($ch);
    durable_queue($ch, 'rejecting', ['x-dead-letter-exchange' => '', 'x-dead-letter-routing-key' => $dead]);
    $ch->basic_publish(new AMQPMessage(''), '', 'rejecting');
    consume($ch, 'rejecting', no_ack: false)()->reject(false);
    $death = consume($ch, $dead)()->get('application_headers')->getNativeData()['x-death'][0];
    want('reason and count', [$death['reason'], $death['count']], ['rejected', 1]);
});

check('direct reply-to', function ($ch, $connection) {
    $queue = exclusive_queue($ch);
    $reply = consume($ch, 'amq.rabbitmq.reply-to');
    $ch->basic_publish(new AMQPMessage('ping', ['reply_to' => 'amq.rabbitmq.reply-to']), '', $queue);
    $server = $connection->channel();
    $server->basic_publish(new AMQPMessage('pong'), '', consume($server, $queue)()->get('reply_to'));
    want('reply', $reply()->getBody(), 'pong');
});

// Publishes and consumes as docs/clients.md recommends, until 100 messages after it has reconnected.
// The library does not reconnect by itself.
check('failover', function ($ch) {
    durable_queue($ch, 'orders');
    $confirmed = 0;
    $received = [];
    $work = function ($count) use (&$confirmed, &$received) {
        $connection = connect();
        [$out, $in] = [$connection->channel(), $connection->channel()];
        $out->confirm_select();
        $out->set_nack_handler(fn () => throw new LogicException('a message was refused'));
        $in->basic_qos(0, 10, false);
        $next = consume($in, 'orders', no_ack: false);
        $receive = function () use ($next, &$received) {
            $m = $next();
            // Message 0 stays unacknowledged until it is redelivered.
            if ($m->getBody() !== '0' || $m->isRedelivered()) {
                $received[$m->getBody()] = true;
                $m->ack();
            }
        };
        for (; $count > 0; $count--) {
            $out->basic_publish(new AMQPMessage("$confirmed", ['delivery_mode' => 2]), '', 'orders');
            $out->wait_for_pending_acks(WAIT);
            $confirmed++;
            $receive();
            if ($confirmed === 100) {
                echo 'connected to port ', (int) explode(':', getenv('AMQP_ADDRS'))[1], "\n"; // the first node
            }
        }
        while (count($received) < $confirmed) {
            $receive();
        }
    };
    try {
        $work(INF);
    } catch (AMQPIOException | AMQPRuntimeException) {
        $work(100);
    }
    want('different messages received', count($received), $confirmed);
});

echo "ok all\n";
