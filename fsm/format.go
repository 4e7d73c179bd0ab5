package fsm

/*
The format of a snapshot, version 2. Numbers are unsigned varints; strings and tables follow their
length.

    "WARRENFR" (records) or "WARRENFS" (all messages), version (1 byte)
    version of the machine, index, term, now, time without a leader, hash, last id
    epochs:    count; number, node, name, nonce, last batch, witness
    closing:   count; numbers of removed epochs that still have connections
    vhosts:    count; name, topology (see topology/snapshot.go), per exchange: ids of its policies, 0, and
               log index if it is not durable; count; queues, oldest first (then those of delayed messages, histories and retained messages): id, declaration, log index, owner's epoch
               and connection, ids of its policies, default timeout, flags, active consumer if any, per lane: next sequence, counted
               from its base; distance back to its newest arrival mark, its time, count; older marks, the newest first:
               distance in sequences and in milliseconds; then 11 counters
    per epoch, and for the sessions of clients that are away:
               count; connections: number, vhost, exclusive queues' ids,
               count; channels: number, prefetch, last ordinal, whether it has no timeouts,
               time until which they are postponed,
               count; consumers: id, queue id, declaration, priority, limit, delivered, gone
    ids of the waiting consumers, line after line, 0
    per queue, records:  chunks: distance to the one before + 1, flags, bitmap of what is present (unless
                         all), bitmap of delivered before (unless none), first size (of the body, of
                         the rest), the size of each message (unless all have the first one),
                         count; parts: distance to the one before, slots, messages; at the end 0
    per queue, messages: distance to the one before, delivered before, first size (once in a
                         chunk), exchange, key, properties, body; at the end 0
    per stream, instead of these two: count; stored offsets: name, offset (zigzag), time; then the
                         offset of the first message, and of the first that came with the
                         newest entry; runs: messages, their bytes, bytes of their bodies, time of the
                         first, milliseconds to the last, flags, count; digests of filter values; then, at
                         the end of all 0
                 records:  count; parts: messages
                 messages: milliseconds since the one before, exchange, key, properties, body
    per channel: deliveries: distance to the one before, queue id, sequence, consumer id; at the end 0
    sections:  tag, length, bytes; ascending, none empty; at the end 0
    CRC-64 (ECMA) of all of the above, 8 bytes, big endian

Optional state is in sections (sections.go). An unknown tag is an error.

    1          live epochs with a last failure (see noteFailure): number, that batch
    2          removed epochs: count; number, node, nonce, last batch, last failure
    3          time of the last batch; count; shares with turns: vhost, whether of background work; debts: vhost, two sums
    4          runs of waiting commands, in pieces: vhost, epoch, lane, progress of the lane, batch, time, log index,
               position, commands
    5          per vhost with jobs: vhost, id, count; kind, name, epoch, connection, channel, from, to, after,
               disposition, whether the node was lost, count; numbers
    23         per queue with x-expires: id, time of its last use
    24         deadlines, in pieces of some 64 KiB: per chunk that has any: queue id, place,
               count; distance in slots, distance in milliseconds (zigzag)
    25         tries, in the same way: distance in slots, acquired, failed, parked
    26         when deliveries were made, in pieces: per channel with unsettled deliveries, gets or revoked ones: epoch,
               connection, number, id; marks: distance of the ordinal, distance in milliseconds (zigzag); 0; ordinals
               that were revoked: distance; 0
    27         until when messages are set aside, as deadlines; the last two bits: why a dying one dies
    30         per cache that there is of an exchange or queue: vhost, name, whether of a queue, next number;
               values: distance to the one before, digest, time of its end or 0; at the end 0
    31         per vhost with delayed messages: vhost, end of a pause; count; spans that are not over: key,
               messages they had;
               count; exchanges: name, messages; messages: distance to the one before, due; at the end 0
    40         policies: count; vhost, whether of an operator, id, name, pattern, what it applies to, priority, definition
    41         per vhost with a rollout: vhost, id, time, flags, phase, next name, deleted queues left, target and
               position of an interrupted search, id of the new policy, the old policy if there is one
    42         parameters: count; vhost, component, name, JSON, author, flags, bookmark
    44         global parameters: count; name, JSON
    50         users: revision, begun; count; name, id, hash, algorithm, tags, permissions, topic permissions
    60         vhosts that are more than a name: count; name, description, count, tags, default queue type,
               whether protected, limits (count; name, value)
    61         users with limits: count; name, limits
    62         counted connections: count; epoch, number, vhost, user, count, channels
    63         a Seed was applied: 1
    90         sessions of MQTT clients: vhost, client, id, epoch and number of the connection, expiry, will,
               its delay, lease time at which the client left, time until which its timer is postponed, progress,
               time at which the client left
    91         per channel that remembers something of QoS 2: epoch, connection, number; ordinals of deliveries that
               the client has received: distance; 0; identifiers of its publishes: distance; 0
    92         per vhost with retained messages: vhost; topics: name, distance of the message's sequence (zigzag)
    100        clock offsets, oldest first: wall time of the change, offset (both in two's complement)
    101        capacities: epoch, disk ceiling, disk, memory, backlog, whether congested

Records are not part of these bytes, because nodes may have different ones for the same state. They
follow in the order of the parts (RecordWriter.Refer, RecordReader.Next). A record holds messages:
slot in the chunk (in a stream the milliseconds since the one before), exchange, key, properties,
body. Every message is read as ready; reading a delivery
makes its message unacknowledged, so no message can be held twice.
*/
