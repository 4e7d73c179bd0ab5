// Known arguments and policy keys, as suggestions for forms: {name, kind, help, value}.

const number = (name, help) => ({ name, kind: "number", help });
const text = (name, help, value) => ({ name, kind: "text", help, value });
const yes = (name, help) => ({ name, kind: "boolean", help, value: "true" });

export const queueArguments = [
  number("x-message-ttl", "time to live of messages, milliseconds"),
  number("x-expires", "the queue is deleted after it was unused for this time, milliseconds"),
  number("x-max-length", "maximum number of ready messages"),
  number("x-max-length-bytes", "maximum size of all ready messages, bytes"),
  text("x-overflow", "when the queue is full: drop-head, reject-publish, reject-publish-dlx", "reject-publish"),
  text("x-dead-letter-exchange", "exchange for messages that expire, are rejected or exceed the limit"),
  text("x-dead-letter-routing-key", "routing key of dead letters; default: their own"),
  text("x-dead-letter-strategy", "at-least-once keeps dead letters until a queue accepts them", "at-least-once"),
  yes("x-single-active-consumer", "only one consumer at a time receives messages"),
  number("x-max-priority", "highest priority of messages, up to 255"),
  number("x-delivery-limit", "how often a message may be requeued"),
  text("x-delayed-retry-type", "which requeued messages wait before redelivery: all, failed, returned, disabled", "all"),
  number("x-delayed-retry-min", "shortest delay, milliseconds"),
  number("x-delayed-retry-max", "longest delay, milliseconds"),
  number("x-consumer-timeout", "acknowledgement timeout, milliseconds"),
  yes("x-message-deduplication", "messages with a known x-deduplication-header are dropped"),
];

export const exchangeArguments = [
  text("alternate-exchange", "exchange for unroutable messages"),
  text("x-delayed-type", "for x-delayed-message: exchange type that routes", "direct"),
  number("x-recent-history-length", "for x-recent-history: number of messages to keep"),
  text("hash-header", "for x-consistent-hash: header to hash instead of the routing key"),
  text("hash-property", "for x-consistent-hash: property to hash instead of the routing key"),
  number("x-cache-size", "for x-message-deduplication: number of messages to remember"),
  number("x-cache-ttl", "for x-message-deduplication: how long to remember them, milliseconds"),
];

export const policyKeys = [
  number("message-ttl", "time to live of messages, milliseconds"),
  number("expires", "queues are deleted after they were unused for this time, milliseconds"),
  number("max-length", "maximum number of ready messages"),
  number("max-length-bytes", "maximum size of all ready messages, or of a stream, bytes"),
  text("max-age", "how long a stream keeps messages", "7D"),
  text("overflow", "when a queue is full: drop-head, reject-publish, reject-publish-dlx", "reject-publish"),
  text("dead-letter-exchange", "exchange for messages that expire, are rejected or exceed the limit"),
  text("dead-letter-routing-key", "routing key of dead letters"),
  text("dead-letter-strategy", "at-least-once keeps dead letters until a queue accepts them", "at-least-once"),
  number("delivery-limit", "how often a message may be requeued"),
  text("delayed-retry-type", "which requeued messages wait before redelivery: all, failed, returned, disabled", "all"),
  number("delayed-retry-min", "shortest delay, milliseconds"),
  number("delayed-retry-max", "longest delay, milliseconds"),
  number("consumer-timeout", "acknowledgement timeout, milliseconds"),
  text("alternate-exchange", "exchange for unroutable messages"),
];

export const userTags = [
  ["management", "may log in and see its own objects"],
  ["policymaker", "also manages policies and parameters"],
  ["monitoring", "also sees all connections, channels and nodes"],
  ["administrator", "full access"],
  ["impersonator", "may publish with another user's user-id"],
];

export const vhostLimits = [
  ["max-connections", "connections"],
  ["max-queues", "queues"],
  ["max-message-bytes", "bytes of messages"],
  ["max-topology-bytes", "bytes of topology"],
];
export const userLimits = [
  ["max-connections", "connections"],
  ["max-channels", "channels"],
];
