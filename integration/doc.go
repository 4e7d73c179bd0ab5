// Package integration tests Warren as its users meet it: with real server processes, clients in
// several languages, and real faults. It has no shortcuts into the server. Package harness starts,
// kills and restarts the nodes. Package chaos runs random faults for hours.
//
// Tests with a cluster of their own call t.Parallel, and run four at a time (-parallel) after all
// others. Tests that share a cluster, measure something, or look at the load of a node run alone.
//
// A test that needs more than Go, or is slow, is listed in extended.txt. "make test" leaves it out.
//
// A comment "row: SECTION ROW" above a test, or a case of one, names the row of
// docs/compat/rows.txt that it proves. "make gen" writes docs/compatibility.md from these comments.
//
// The tests build the programs under cmd/ once, into a temporary directory. These environment
// variables change a run:
//
//	WARREN_BIN        a directory with ready-made warren, warrenctl and warrenperf
//	WARREN_TEST_PEER  comma-separated AMQP URLs of a running broker: the tests
//	                  of client behaviour run against it instead of Warren. With
//	                  RabbitMQ 4 behind it this proves what they expect; tests
//	                  that need to start and stop processes are skipped
//	WARREN_TEST_MQTT  comma-separated addresses, HOST:PORT, of another MQTT
//	                  server, such as Mosquitto: TestMQTTConformance tests it
//	WARREN_TEST_KEEP  set: data directories and logs are kept after success too
//	WARREN_REPORT     a file, to whose end some tests write what they measured,
//	                  in Markdown
//	WARREN_CALM, WARREN_MIXED, WARREN_BACKLOG, WARREN_MANY_QUEUES, WARREN_MANY_CONNECTIONS
//	                  larger runs of the tests that name them; deploy/bench/measure.sh
//	                  sets them
//	CI                set to true: a missing client or docker fails a test
//	                  that would otherwise be skipped
package integration
