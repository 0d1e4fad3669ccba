package conformance

import "net/http"

// version1 is the kind of answer that clients ask nsqlookupd for since 1.0.
const version1 = "application/vnd.nsq; version=1.0"

func readChecks() []check {
	return []check{
		required("http-ping", "", httpGo+"pingHandler", "GET /ping is answered 200 OK.",
			get("/ping", 200, "OK")),
		required("http-info", "", httpGo+"doInfo", "GET /info has the version, by which clients choose their requests.",
			object("/info", "version")),
		required("http-topics", "", httpGo+"doTopics", "GET /topics has a list of topics, which is never null.",
			object("/topics", "topics")),
		required("http-nodes", "", httpGo+"doNodes", "GET /nodes has a list of producers, which is never null.",
			object("/nodes", "producers")),
		required("http-debug", "", httpGo+"doDebug", "GET /debug is answered with an object.",
			object("/debug")),
		required("http-lookup-missing", "", httpGo+"doLookup", "GET /lookup without a topic is answered 400 MISSING_ARG_TOPIC.",
			get("/lookup", 400, message("MISSING_ARG_TOPIC"))),
		required("http-lookup-unknown", "", httpGo+"doLookup", "GET /lookup of an unknown topic is answered 404 TOPIC_NOT_FOUND.",
			get("/lookup?topic=$", 404, message("TOPIC_NOT_FOUND"))),
		required("http-channels-missing", "", httpGo+"doChannels", "GET /channels without a topic is answered 400 MISSING_ARG_TOPIC.",
			get("/channels", 400, message("MISSING_ARG_TOPIC"))),
		required("http-channels-unknown", "", httpGo+"doChannels", "GET /channels of an unknown topic is answered 200 with an empty list.",
			get("/channels?topic=$", 200, `{"channels":[]}`)),
		required("http-query-bad", "", httpGo+"doLookup", "A query with a wrong escape is answered 400 INVALID_REQUEST.",
			get("/lookup?topic=%zz", 400, message("INVALID_REQUEST")), get("/channels?topic=%zz", 400, message("INVALID_REQUEST"))),
		required("http-path-unknown", "", httpGo+"newHTTPServer", "An unknown path is answered 404 NOT_FOUND.",
			get("/conformance/unknown", 404, message("NOT_FOUND"))),
		required("http-method-post", "", httpGo+"newHTTPServer", "POST on a path for GET is answered 405 METHOD_NOT_ALLOWED.",
			post("/ping", 405, message("METHOD_NOT_ALLOWED")), post("/topics", 405, message("METHOD_NOT_ALLOWED")), post("/nodes", 405, message("METHOD_NOT_ALLOWED"))),
		required("http-method-head", "", httpGo+"newHTTPServer", "HEAD on a path for GET is answered 405.",
			ask(http.MethodHead, "/ping", 405, ""), ask(http.MethodHead, "/topics", 405, "")),
		required("http-options", "", httpGo+"newHTTPServer", "OPTIONS is answered with the methods of the path in the header Allow.",
			header(http.MethodOptions, "/topics", "Allow", "GET, OPTIONS")),
		known("http-options-order", "", httpGo+"newHTTPServer", "The header Allow lists the methods in alphabetical order.",
			"nsqlookupd 1.2.0 has OPTIONS last, because its router is older",
			header(http.MethodOptions, "/topic/create", "Allow", "OPTIONS, POST")),
		required("http-json", "", answersGo+"RespondV1", "Answers, also errors, have the Content-Type `application/json; charset=utf-8`.",
			header(http.MethodGet, "/topics", "Content-Type", "application/json; charset=utf-8"), header(http.MethodGet, "/lookup", "Content-Type", "application/json; charset=utf-8")),
		required("http-version", "", answersGo+"RespondV1", "Answers, also errors, have the header `X-NSQ-Content-Type: nsq; version=1.0`.",
			header(http.MethodGet, "/topics", "X-NSQ-Content-Type", "nsq; version=1.0"), header(http.MethodGet, "/lookup", "X-NSQ-Content-Type", "nsq; version=1.0")),
		required("http-accept", "", answersGo+"V1", "A client that accepts `"+version1+"` gets the same answer as others.",
			accept(version1), get("/channels?topic=$", 200, `{"channels":[]}`), header(http.MethodGet, "/topics", "X-NSQ-Content-Type", "nsq; version=1.0")),
		known("http-pprof", "", httpGo+"newHTTPServer", "GET /debug/pprof/cmdline is answered 200.",
			"a proxy in front of it, or an auth file of raftlookupd, may refuse it",
			statusOf("/debug/pprof/cmdline", 200)),
	}
}

func changeChecks() []check {
	const created = `{"channels":[],"producers":[]}`
	return []check{
		required("topic-create", NeedsWrite, httpGo+"doCreateTopic", "POST /topic/create is answered 200 without a body, and /lookup has the topic with two empty lists.",
			does("/topic/create?topic=$"), topics("$"), get("/lookup?topic=$", 200, created)),
		required("topic-create-again", NeedsWrite, httpGo+"doCreateTopic", "Creating a topic or channel that exists is answered 200, and keeps what it has.",
			nsqd("a", "$ c"), does("/topic/create?topic=$"), does("/channel/create?topic=$&channel=c"), producers("$", "a"), channels("$", "c")),
		required("topic-create-bad", NeedsWrite, httpGo+"doCreateTopic", "POST /topic/create is answered 400 MISSING_ARG_TOPIC or INVALID_ARG_TOPIC.",
			post("/topic/create", 400, message("MISSING_ARG_TOPIC")), post("/topic/create?topic=$!", 400, message("INVALID_ARG_TOPIC")),
			post("/topic/create?topic=$OVER", 400, message("INVALID_ARG_TOPIC")), topics()),
		required("channel-create", NeedsWrite, httpGo+"doCreateChannel", "POST /channel/create creates the channel, and its topic.",
			does("/channel/create?topic=$&channel=c"), topics("$"), get("/lookup?topic=$", 200, `{"channels":["c"],"producers":[]}`)),
		required("channel-arguments", NeedsWrite, argsGo+"GetTopicChannelArgs", "/channel/create and /channel/delete say which argument is missing or invalid, with 400.",
			badArguments("/channel/create"), badArguments("/channel/delete"), topics()),
		required("channel-delete", NeedsWrite, httpGo+"doDeleteChannel", "POST /channel/delete deletes the channel, and leaves its topic.",
			does("/channel/create?topic=$&channel=c"), does("/channel/create?topic=$&channel=d"), does("/channel/delete?topic=$&channel=c"), channels("$", "d"), topics("$")),
		required("channel-delete-unknown", NeedsWrite, httpGo+"doDeleteChannel", "POST /channel/delete of an unknown channel is answered 404 CHANNEL_NOT_FOUND.",
			post("/channel/delete?topic=$&channel=c", 404, message("CHANNEL_NOT_FOUND"))),
		required("topic-delete", NeedsWrite, httpGo+"doDeleteTopic", "POST /topic/delete deletes the topic and its channels.",
			does("/channel/create?topic=$&channel=c"), does("/topic/delete?topic=$"), get("/lookup?topic=$", 404, message("TOPIC_NOT_FOUND")), channels("$"), topics()),
		required("topic-delete-unknown", NeedsWrite, httpGo+"doDeleteTopic", "POST /topic/delete of an unknown topic is answered 200, and without a topic 400 MISSING_ARG_TOPIC.",
			does("/topic/delete?topic=$"), post("/topic/delete", 400, message("MISSING_ARG_TOPIC"))),
		required("topic-delete-connected", NeedsWrite, httpGo+"doDeleteTopic", "A deleted topic comes back only when an nsqd registers it again.",
			nsqd("a", "$ c"), does("/topic/delete?topic=$"), say("PING"), get("/lookup?topic=$", 404, message("TOPIC_NOT_FOUND")),
			say("REGISTER $ c"), producers("$", "a"), channels("$", "c")),
		required("debug-rows", NeedsWrite, httpGo+"doDebug", "GET /debug has the nsqd under `client::`, `topic:TOPIC:` and `channel:TOPIC:CHANNEL`.",
			nsqd("a", "$ c"), debugRows("client::", "topic:$:", "channel:$:c")),
		required("http-method-get", NeedsWrite, httpGo+"newHTTPServer", "GET on a path for POST is answered 405 METHOD_NOT_ALLOWED, and changes nothing.",
			get("/topic/create?topic=$", 405, message("METHOD_NOT_ALLOWED")), get("/channel/create?topic=$&channel=c", 405, message("METHOD_NOT_ALLOWED")), topics()),
	}
}

func badArguments(path string) step {
	return func(r *run) error {
		return r.play([]step{post(path, 400, message("MISSING_ARG_TOPIC")), post(path+"?topic=$!", 400, message("INVALID_ARG_TOPIC")),
			post(path+"?topic=$", 400, message("MISSING_ARG_CHANNEL")), post(path+"?topic=$&channel=c!", 400, message("INVALID_ARG_CHANNEL"))})
	}
}

func tombstoneChecks() []check {
	const setTombstone = "/topic/tombstone?topic=$&node=a.$.invalid:4151"
	return []check{
		required("tombstone", NeedsWrite, httpGo+"doTombstoneTopicProducer", "POST /topic/tombstone hides the nsqd from /lookup of this topic only, and /nodes shows the tombstone.",
			nsqd("a", "$", "$.b"), nsqd("b", "$"), does(setTombstone), producers("$", "b"), producers("$.b", "a"), nodes("a", "b"), tombstones("$")),
		required("tombstone-register", NeedsWrite, databaseGo+"AddProducer", "PING and another REGISTER do not end a tombstone.",
			nsqd("a", "$"), does(setTombstone), producers("$"), say("REGISTER $"), say("REGISTER $ c"), say("PING"), producers("$"), tombstones("$")),
		required("tombstone-unregister", NeedsWrite, databaseGo+"RemoveProducer", "UNREGISTER and then REGISTER of the topic ends a tombstone.",
			nsqd("a", "$"), does(setTombstone), producers("$"), say("UNREGISTER $"), say("REGISTER $"), producers("$", "a"), tombstones()),
		required("tombstone-reconnect", NeedsWrite, databaseGo+"AddProducer", "A new connection of the nsqd ends its tombstones.",
			nsqd("a", "$"), does(setTombstone), producers("$"), leave, nodes(), nsqd("a", "$"), producers("$", "a")),
		required("tombstone-arguments", NeedsWrite, httpGo+"doTombstoneTopicProducer", "POST /topic/tombstone without a topic or node is answered 400 MISSING_ARG_TOPIC or MISSING_ARG_NODE.",
			post("/topic/tombstone", 400, message("MISSING_ARG_TOPIC")), post("/topic/tombstone?topic=$", 400, message("MISSING_ARG_NODE"))),
		required("tombstone-unknown", NeedsWrite, httpGo+"doTombstoneTopicProducer", "POST /topic/tombstone for an unknown topic or node is answered 200, and changes nothing.",
			does(setTombstone), nsqd("a", "$"), does("/topic/tombstone?topic=$&node=b.$.invalid:4151"), does("/topic/tombstone?topic=$&node=a.$.invalid:4150"), producers("$", "a")),
		required("tombstone-lifetime", NeedsSlow, databaseGo+"IsTombstoned", "After the tombstone lifetime, /lookup has the nsqd again.",
			nsqd("a", "$"), does(setTombstone), producers("$"), afterLifetime(say("PING"), producers("$", "a")), tombstones()),
	}
}
