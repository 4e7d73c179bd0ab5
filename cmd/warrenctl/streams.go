package main

var listStreams = list{
	name:   "list_streams",
	short:  "List streams with their offsets, size, retention and highest lag",
	path:   func(vhost string) string { return path("queues", vhost) + "?kind=stream" },
	banner: func(o *options) { o.banner("Listing streams in vhost %s ...", o.vhost) },
	columns: []column{
		col("name"), col("messages"), streamCol("first_offset"), streamCol("last_offset"), streamCol("size_bytes"),
		timeCol("first_timestamp", "stream.first_timestamp"), timeCol("last_timestamp", "stream.last_timestamp"),
		streamCol("max_bytes"), streamCol("max_bytes_source"), streamCol("max_age_seconds"), streamCol("max_age_source"),
		col("policy"), col("operator_policy"), col("arguments"), col("publish_rate", "message_stats.publish_details.rate"),
		col("consumers"), streamCol("max_offset_lag"), streamCol("max_lag_seconds"), streamCol("stored_offsets"), col("vhost"),
	},
	defaults: []string{"name", "first_offset", "last_offset", "size_bytes", "consumers", "max_offset_lag", "max_lag_seconds"},
}

func streamCol(name string) column { return col(name, "stream."+name) }

var listStreamConsumers = list{
	name:   "list_stream_consumers",
	short:  "List the stream consumers of all reachable nodes, with their offsets and lag",
	path:   func(vhost string) string { return path("consumers", vhost) },
	banner: func(o *options) { o.banner("Listing stream consumers in vhost %s ...", o.vhost) },
	only:   "next_offset",
	columns: []column{
		col("stream", "queue.name"), col("consumer_tag"), col("connection_name", "channel_details.user_provided_name", "channel_details.connection_name"),
		col("user", "channel_details.user"), col("node", "channel_details.node"), col("next_offset"), col("offset_lag"), col("lag_seconds"),
		col("messages_consumed", "messages_delivered"), col("messages_unacknowledged"), col("prefetch_count"), col("arguments"),
	},
	defaults: []string{"stream", "consumer_tag", "node", "next_offset", "offset_lag", "lag_seconds"},
}
