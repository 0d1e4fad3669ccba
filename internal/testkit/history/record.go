package history

import "time"

// Moment is the time since the start of the run, on the runner's monotonic clock.
type Moment = time.Duration

// Action is what an Operation requests.
type Action string

// These are the actions that clients request over HTTP.
const (
	CreateTopic   Action = "create topic"
	DeleteTopic   Action = "delete topic"
	CreateChannel Action = "create channel"
	DeleteChannel Action = "delete channel"
	Lookup        Action = "lookup"
	Channels      Action = "channels"
)

// Changes reports whether the action changes the registry.
func (a Action) Changes() bool { return a != Lookup && a != Channels }

// Operation is one HTTP request about one topic, together with its response. Each client sends one
// request at a time.
type Operation struct {
	Client  string `json:"client"`
	Replica string `json:"replica"`
	Start   Moment `json:"start"`
	End     Moment `json:"end"`
	Action  Action `json:"action"`
	Topic   string `json:"topic"`
	Channel string `json:"channel,omitempty"`

	// The next four fields are the parameters of a read. Level is "", local, leader or
	// linearizable.
	Level      string        `json:"level,omitempty"`
	MaxStale   time.Duration `json:"max_stale,omitempty"` // 0 for no limit
	AfterIndex uint64        `json:"after_index,omitempty"`
	Wait       time.Duration `json:"wait,omitempty"`

	Final   bool    `json:"final,omitempty"` // a read after the topic's last change
	Status  int     `json:"status"`          // 0 if there was no response, so the outcome is unknown
	Message string  `json:"message,omitempty"`
	Answer  *Answer `json:"answer,omitempty"` // set for a successful read
}

// Answer is the result of a read.
type Answer struct {
	Exists      bool          `json:"exists"` // false for TOPIC_NOT_FOUND
	Channels    []string      `json:"channels,omitempty"`
	Index       uint64        `json:"index"`   // X-Raftlookup-Index
	Applied     uint64        `json:"applied"` // X-Raftlookup-Applied-Index
	Level       string        `json:"level"`   // X-Raftlookup-Consistency
	Age         time.Duration `json:"age"`     // X-Raftlookup-Last-Contact; negative if unknown
	Unconfirmed bool          `json:"unconfirmed,omitempty"`
	// Overlay is X-Raftlookup-Overlay: the result includes uncommitted changes.
	Overlay bool `json:"overlay,omitempty"`
}

// Event is one server-sent event from /watch. Client stays the same when the client resumes its
// stream on another replica.
type Event struct {
	Client   string   `json:"client"`
	Replica  string   `json:"replica"`
	At       Moment   `json:"at"`
	Stream   int      `json:"stream"` // number of the client's connection
	ID       string   `json:"id"`
	Kind     string   `json:"kind"` // topic, gone, ready or resync; or end, for the final /lookup
	Topic    string   `json:"topic,omitempty"`
	Index    uint64   `json:"index,omitempty"`
	Channels []string `json:"channels,omitempty"`
}

// Status is one response from /cluster/status.
type Status struct {
	Replica     string   `json:"replica"`
	ID          string   `json:"id,omitempty"` // changes when the data path is wiped
	At          Moment   `json:"at"`
	Life        int      `json:"life"` // number of restarts so far
	Cluster     string   `json:"cluster"`
	Role        string   `json:"role"`
	Term        uint64   `json:"term"`
	Ready       bool     `json:"ready"`
	Applied     uint64   `json:"applied"`
	Index       uint64   `json:"index"` // the registry's index
	Fingerprint string   `json:"fingerprint"`
	Divergences int64    `json:"divergences"`
	Members     []string `json:"members"` // IDs in the Raft configuration
	Final       bool     `json:"final,omitempty"`
}

// Command is one command sent by a simulated nsqd.
type Command struct {
	Nsqd    string `json:"nsqd"`
	Replica string `json:"replica"`
	Start   Moment `json:"start"`
	End     Moment `json:"end"`
	Text    string `json:"text"`
	Answer  string `json:"answer,omitempty"`
	Failure string `json:"failure,omitempty"` // "timeout", or how the connection ended
}

// Invocation is one run of lookupctl.
type Invocation struct {
	Replica  string `json:"replica"`
	Start    Moment `json:"start"`
	End      Moment `json:"end"`
	Text     string `json:"text"`
	Majority bool   `json:"majority"` // the command needs a quorum
	Failure  string `json:"failure,omitempty"`
}

// Absence is a period in which a replica's listing lacked a live nsqd.
type Absence struct {
	Nsqd    string        `json:"nsqd"`
	Knows   []string      `json:"knows,omitempty"`  // the replicas that the nsqd connects to
	Shared  bool          `json:"shared,omitempty"` // another nsqd sometimes uses the same broadcast address
	Replica string        `json:"replica"`
	Listing string        `json:"listing"`
	Start   Moment        `json:"start"`
	Length  time.Duration `json:"length"`
}

// Ghost is an nsqd that was still listed after it had stopped for good.
type Ghost struct {
	Nsqd    string        `json:"nsqd"`
	Replica string        `json:"replica"`
	Ended   Moment        `json:"ended"`
	Seen    Moment        `json:"seen"`  // when it was last listed
	Bound   time.Duration `json:"bound"` // how long it may stay listed after Ended
}

// Misdirection is a drained nsqd in a response from /publishers.
type Misdirection struct {
	Nsqd    string `json:"nsqd"`
	Replica string `json:"replica"`
	Drained Moment `json:"drained"` // when the drain was acknowledged
	Asked   Moment `json:"asked"`
}

// Delivery summarizes which messages a channel's consumer received during the whole run.
type Delivery struct {
	Topic     string   `json:"topic"`
	Channel   string   `json:"channel"`
	Published int      `json:"published"`
	Missing   []string `json:"missing,omitempty"`
}

// Usage is a sample of a replica's resource use.
type Usage struct {
	Replica     string `json:"replica"`
	Life        int    `json:"life"`
	At          Moment `json:"at"`
	Goroutines  int    `json:"goroutines"`
	Descriptors int    `json:"descriptors"`
	Memory      int64  `json:"memory"` // bytes, excluding mapped files such as raft.db
	Disk        int64  `json:"disk"`   // bytes in the data path
	Log         int64  `json:"log"`    // bytes in raft.db
	Snapshots   int64  `json:"snapshots"`
}

// Fault is the record of a fault, from the first moment at which it may have an effect until its
// end.
type Fault struct {
	Kind     string   `json:"kind"`               // f1 to f22, or the name of a scenario
	What     string   `json:"what"`               // human-readable description
	Replicas []string `json:"replicas,omitempty"` // the replicas or nsqds that it affects
	Joins    bool     `json:"joins,omitempty"`    // an additional replica is a voter during the fault
	Start    Moment   `json:"start"`
	Mending  Moment   `json:"mending,omitempty"` // when healing began
	End      Moment   `json:"end"`               // 0 if it never ended
}

// Recovery is how long it took until every replica could commit a change after all faults had
// ended. During a fault, only the unaffected replicas count.
type Recovery struct {
	Start  Moment        `json:"start"`
	Took   time.Duration `json:"took"`
	Broken string        `json:"broken,omitempty"` // the faults that were still active
	// Votes is set if Took measures the time until all replicas were voters again after one had
	// lost its data, rather than the time until a commit.
	Votes bool   `json:"votes,omitempty"`
	Error string `json:"error,omitempty"` // why it did not recover in time
}

// Log describes a replica's Raft log after the run.
type Log struct {
	Replica   string   `json:"replica"`
	First     uint64   `json:"first"`     // index of the first entry
	Committed uint64   `json:"committed"` // highest committed index
	Installed int      `json:"installed"` // snapshots received during the whole run
	Entries   []uint64 `json:"entries"`   // a hash of each entry, starting at First
}

// Noise is a forbidden log line: a panic, a data race or a secret.
type Noise struct {
	Replica string `json:"replica"`
	Line    string `json:"line"`
	Secret  bool   `json:"secret,omitempty"` // the line contains a token or a key
}

// Stall is a period in which the runner itself was not scheduled, so the replicas may not have been
// either.
type Stall struct {
	Start Moment `json:"start"`
	End   Moment `json:"end"`
}

// Run holds all records of a run.
type Run struct {
	Seed        int64
	Operations  []Operation
	Events      []Event
	Statuses    []Status
	Commands    []Command
	Invocations []Invocation
	Absences    []Absence
	Ghosts      []Ghost
	Misdirected []Misdirection
	Deliveries  []Delivery
	Usages      []Usage
	Faults      []Fault
	Recoveries  []Recovery
	Noises      []Noise
	Logs        []Log
	Stalls      []Stall
}
