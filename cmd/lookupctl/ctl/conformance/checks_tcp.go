package conformance

import (
	"slices"
	"strings"
)

// These are the files in nsqio/nsq that implement the checked behavior.
const (
	tcpGo       = "nsqlookupd/tcp.go "
	protocolGo  = "nsqlookupd/lookup_protocol_v1.go "
	httpGo      = "nsqlookupd/http.go "
	databaseGo  = "nsqlookupd/registration_db.go "
	namesGo     = "internal/protocol/names.go "
	responsesGo = "internal/http_api/api_response.go "
	argsGo      = "internal/http_api/topic_channel_args.go "
)

func protocolChecks() []check {
	return []check{
		required("magic", "", tcpGo+"Handle", "After the four bytes `  V1`, a client may send commands.",
			connect, say("PING")),
		required("magic-split", "", tcpGo+"Handle", "The four bytes `  V1` may arrive in two packets.",
			dial, send(magic[:3]), pause, send(magic[3:]), say("PING")),
		required("magic-bad", "", tcpGo+"Handle",
			"Any magic other than `  V1` returns E_BAD_PROTOCOL, and the connection is closed.",
			dial, send("  V2"), expectRejection("the magic of protocol V2", "E_BAD_PROTOCOL")),
		required("ping-first", "", protocolGo+"PING", "PING returns OK even before IDENTIFY.",
			connect, say("PING"), say("PING")),
		required("command-blanks", "", protocolGo+"IOLoop",
			"Whitespace around a command is ignored, and a line may end in CR LF.",
			connect, send("  PING \t\r\n"), expectResponses("PING with blanks", "OK")),
		required("command-arguments", "", protocolGo+"PING", "Extra arguments to a command are ignored.",
			connect, say("PING some thing")),
		required("packet-shared", "", protocolGo+"IOLoop", "Several commands in one packet get one response each.",
			dial, send(magic+"PING\nPING\nPING\n"), expectResponses("three PINGs in one packet", "OK", "OK", "OK")),
		required("packet-split", "", protocolGo+"IOLoop", "A command may arrive in several packets.",
			connect, send("PI"), pause, send("NG"), pause, send("\n"), expectResponses("PING in three packets", "OK")),
		required("command-unknown", "", protocolGo+"Exec",
			"An unknown command returns E_INVALID, and the connection is closed.",
			invalid("NOP")),
		required("command-case", "", protocolGo+"Exec", "Commands are case-sensitive, so `ping` is unknown.",
			invalid("ping")),
		required("command-empty", "", protocolGo+"Exec", "An empty line is an unknown command.",
			invalid("")),
		known("command-long", "", protocolGo+"IOLoop", "A line may be longer than 4 KiB.",
			"raftlookupd returns E_INVALID, to bound its memory use",
			connect, send("PING "+strings.Repeat("x", 5000)+"\n"), expectResponses("PING with 5000 more bytes", "OK")),
	}
}

func identifyChecks() []check {
	const good = `{"broadcast_address":"a.$.invalid","tcp_port":4150,"http_port":4151,"version":"1.3.0"`
	return []check{
		required("identify", NeedsWrite, protocolGo+"IDENTIFY",
			"IDENTIFY returns the server's addresses and version, and /nodes lists the nsqd.",
			connectNsqd("a"), nodes("a"), say("PING")),
		required("identify-extra", NeedsWrite, protocolGo+"IDENTIFY",
			"The body of IDENTIFY may lack the hostname, and may have unknown fields.",
			identifies(good+`,"new":{"a":[1,null]}}`), nodes("a")),
		required("identify-arguments", NeedsWrite, protocolGo+"IDENTIFY", "Arguments of IDENTIFY are ignored.",
			connect, send(strings.Replace(framed("{}"), "\n", " some thing\n", 1)),
			expectRejection("IDENTIFY some thing {}", "E_BAD_BODY")),
		required("identify-twice", NeedsWrite, protocolGo+"IDENTIFY",
			"A second IDENTIFY returns E_INVALID, and the connection is closed.",
			connectNsqd("a"), send("IDENTIFY\n"), expectRejection("a second IDENTIFY", "E_INVALID"), nodes()),
		required("identify-json", NeedsWrite, protocolGo+"IDENTIFY",
			"IDENTIFY with a body that is not a JSON object returns E_BAD_BODY.",
			rejectsBody(""), rejectsBody("{"), rejectsBody("[]"), rejectsBody(`"a"`)),
		required("identify-types", NeedsWrite, protocolGo+"IDENTIFY",
			"IDENTIFY with a field of the wrong type returns E_BAD_BODY.",
			rejectsBody(strings.Replace(good, "4150", `"4150"`, 1)+"}"),
			rejectsBody(strings.Replace(good, "4151", "4151.5", 1)+"}")),
		required("identify-missing", NeedsWrite, protocolGo+"IDENTIFY",
			"IDENTIFY without broadcast_address, tcp_port, http_port or version returns E_BAD_BODY.",
			rejectsBody(strings.Replace(good, "broadcast_address", "a", 1)+"}"),
			rejectsBody(strings.Replace(good, "tcp_port", "a", 1)+"}"),
			rejectsBody(strings.Replace(good, "http_port", "a", 1)+"}"),
			rejectsBody(strings.Replace(good, "version", "a", 1)+"}"), nodes()),
		required("identify-short", NeedsWrite, protocolGo+"IDENTIFY",
			"IDENTIFY with a body that ends before its announced size returns E_BAD_BODY.",
			connect, send(framed("{}")[:len("IDENTIFY\n")+5]), halfClose,
			expectRejection("IDENTIFY with half a body", "E_BAD_BODY")),
		known("identify-large", NeedsWrite, protocolGo+"IDENTIFY", "The body of IDENTIFY may be larger than 64 KiB.",
			"raftlookupd returns E_BAD_BODY, to bound its memory use",
			identifies(good+"}"+strings.Repeat(" ", 70_000)), nodes("a")),
		known("identify-topology", NeedsWrite, databaseGo+"PeerInfo",
			"/lookup lists the topology_zone and topology_region of an nsqd.",
			"nsqlookupd 1.3.0 and earlier predate these fields",
			identifies(good+`,"topology_zone":"z","topology_region":"r"}`), say("REGISTER $"),
			shows("/lookup?topic=$", func(_ *run, l listing) (places []string) {
				for _, p := range l.Producers {
					places = slices.DeleteFunc([]string{p.TopologyRegion, p.TopologyZone}, func(place string) bool {
						return place == ""
					})
				}
				return places
			}, "r", "z")),
	}
}

func registerChecks() []check {
	return []check{
		required("register-topic", NeedsWrite, protocolGo+"REGISTER",
			"REGISTER TOPIC creates the topic, and /lookup lists the nsqd for it.",
			connectNsqd("a", "$"), topics("$"), producers("$", "a"), channels("$")),
		required("register-channel", NeedsWrite, protocolGo+"REGISTER", "REGISTER TOPIC CHANNEL creates both.",
			connectNsqd("a", "$ c"), topics("$"), producers("$", "a"), channels("$", "c")),
		required("register-again", NeedsWrite, databaseGo+"AddProducer",
			"A repeated REGISTER returns OK and changes nothing.",
			connectNsqd("a", "$ c", "$ c", "$"), producers("$", "a"), channels("$", "c")),
		required("register-shared", NeedsWrite, databaseGo+"AddProducer",
			"/lookup lists every nsqd of a topic and the union of their channels.",
			connectNsqd("a", "$ c"), connectNsqd("b", "$ d"), producers("$", "a", "b"),
			channels("$", "c", "d"), nodes("a", "b")),
		required("register-ports", NeedsWrite, databaseGo+"AddProducer",
			"nsqds with the same address and different TCP ports are two producers.",
			connectNsqdAt("a", 4150, "$"), connectNsqdAt("a", 5150, "$"), producers("$", "a", "a")),
		known("register-connections", NeedsWrite, databaseGo+"AddProducer",
			"An nsqd with two connections is listed twice.",
			"raftlookupd lists it once, because an nsqd may be connected to several replicas",
			connectNsqd("a", "$"), connectNsqd("a", "$"), producers("$", "a", "a")),
		required("register-pipelined", NeedsWrite, protocolGo+"IOLoop",
			"Several REGISTERs in one packet are applied and acknowledged in order.",
			connectNsqd("a"), sendNamed("REGISTER $ c\nREGISTER $ d\nUNREGISTER $ d#ephemeral\nREGISTER $.b\n"),
			expectResponses("four commands in one packet", "OK", "OK", "OK", "OK"),
			channels("$", "c", "d"), topics("$", "$.b")),
		required("register-anonymous", NeedsWrite, protocolGo+"REGISTER",
			"REGISTER and UNREGISTER before IDENTIFY return E_INVALID, and the connection is closed.",
			invalid("REGISTER $ c"), invalid("UNREGISTER $ c"), topics()),
		required("register-nothing", NeedsWrite, protocolGo+"getTopicChan",
			"REGISTER and UNREGISTER without a topic return E_INVALID, and the connection is closed.",
			connectNsqd("a"), send("REGISTER\n"), expectRejection("REGISTER", "E_INVALID"), connectNsqd("b"),
			send("UNREGISTER\n"), expectRejection("UNREGISTER", "E_INVALID")),
		required("name-topic", NeedsWrite, namesGo+"IsValidTopicName",
			"An invalid topic name returns E_BAD_TOPIC, and the connection is closed.",
			badName("REGISTER $!", "E_BAD_TOPIC"), badName("REGISTER $#other", "E_BAD_TOPIC"),
			badName("REGISTER $#ephemeral#ephemeral", "E_BAD_TOPIC"),
			badName("REGISTER $OVER", "E_BAD_TOPIC"), badName("UNREGISTER $/", "E_BAD_TOPIC"), topics()),
		required("name-channel", NeedsWrite, namesGo+"IsValidChannelName",
			"An invalid channel name returns E_BAD_CHANNEL, and the connection is closed.",
			badName("REGISTER $ c!", "E_BAD_CHANNEL"), badName("REGISTER $ #ephemeral", "E_BAD_CHANNEL"),
			badName("REGISTER $ $OVER", "E_BAD_CHANNEL"),
			badName("UNREGISTER $ c/", "E_BAD_CHANNEL"), topics()),
		required("name-good", NeedsWrite, namesGo+"isValidName",
			"Names are up to 64 characters from . _ - a-z A-Z 0-9, including any #ephemeral suffix.",
			connectNsqd("a", "$ ._-aZ09", "$MAX $MAX", "$EPHMAX#ephemeral $EPHMAX#ephemeral"),
			channels("$", "._-aZ09"), channels("$MAX", "$MAX"),
			channels("$EPHMAX%23ephemeral", "$EPHMAX#ephemeral")),
	}
}

// badName connects an nsqd, sends a command with an invalid name, and expects the given error code.
func badName(line, code string) step {
	return sequence(connectNsqd("a"), sendNamed(line+"\n"), expectRejection(line, code))
}

func disconnectChecks() []check {
	return []check{
		required("unregister-channel", NeedsWrite, protocolGo+"UNREGISTER",
			"UNREGISTER TOPIC CHANNEL keeps the channel, and the nsqd remains a producer of the topic.",
			connectNsqd("a", "$ c"), say("UNREGISTER $ c"), producers("$", "a"), channels("$", "c")),
		required("unregister-topic", NeedsWrite, protocolGo+"UNREGISTER",
			"UNREGISTER TOPIC removes the nsqd from /lookup but keeps the topic and its channels.",
			connectNsqd("a", "$ c"), say("UNREGISTER $"), producers("$"), topics("$"), channels("$", "c"), nodes("a")),
		required("unregister-other", NeedsWrite, databaseGo+"RemoveProducer", "An nsqd cannot unregister another one.",
			connectNsqd("a", "$ c"), connectNsqd("b"), say("UNREGISTER $ c"), say("UNREGISTER $"), producers("$", "a")),
		required("unregister-unknown", NeedsWrite, protocolGo+"UNREGISTER",
			"UNREGISTER of an unknown topic or channel returns OK.",
			connectNsqd("a"), say("UNREGISTER $ c"), say("UNREGISTER $"), topics()),
		required("ephemeral-channel", NeedsWrite, protocolGo+"UNREGISTER",
			"An #ephemeral channel is deleted when its last nsqd unregisters it.",
			connectNsqd("a", "$ c#ephemeral"), connectNsqd("b", "$ c#ephemeral"), say("UNREGISTER $ c#ephemeral"),
			channels("$", "c#ephemeral"),
			switchTo("a"), say("UNREGISTER $ c#ephemeral"), channels("$"), producers("$", "a", "b")),
		required("ephemeral-topic", NeedsWrite, protocolGo+"UNREGISTER",
			"An #ephemeral topic is deleted when its last nsqd unregisters it.",
			connectNsqd("a", "$#ephemeral"), connectNsqd("b", "$#ephemeral"), say("UNREGISTER $#ephemeral"),
			producers("$%23ephemeral", "a"),
			switchTo("a"), say("UNREGISTER $#ephemeral"),
			get("/lookup?topic=$%23ephemeral", 404, message("TOPIC_NOT_FOUND"))),
		required("ephemeral-disconnect", NeedsWrite, protocolGo+"IOLoop",
			"A disconnect does not delete #ephemeral topics or channels.",
			connectNsqd("a", "$#ephemeral c#ephemeral"), leave, producers("$%23ephemeral"),
			channels("$%23ephemeral", "c#ephemeral")),
		required("disconnect", NeedsWrite, protocolGo+"IOLoop",
			"An nsqd that disconnects disappears from /lookup and /nodes immediately. Its topics and channels stay.",
			connectNsqd("b", "$ d"), connectNsqd("a", "$ c"), producers("$", "a", "b"), leave, producers("$", "b"),
			nodes("b"), channels("$", "c", "d")),
		required("disconnect-error", NeedsWrite, protocolGo+"IOLoop",
			"An nsqd whose connection is closed after an error disappears from /lookup and /nodes immediately.",
			connectNsqd("a", "$ c"), producers("$", "a"), send("NOP\n"), expectRejection("NOP", "E_INVALID"),
			producers("$"), nodes()),
		required("disconnect-half", NeedsWrite, protocolGo+"IOLoop",
			"An nsqd that closes only its sending half disappears from /lookup and /nodes immediately.",
			connectNsqd("a", "$ c"), producers("$", "a"), halfClose, expectResponses("half a disconnect", closed),
			producers("$"), nodes()),
		required("reconnect", NeedsWrite, databaseGo+"AddProducer",
			"An nsqd that reconnects is listed once it has registered again.",
			connectNsqd("a", "$ c"), leave, producers("$"), connectNsqd("a"), producers("$"), say("REGISTER $ c"),
			producers("$", "a")),
	}
}
