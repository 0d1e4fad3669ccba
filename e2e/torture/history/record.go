package history

import "time"

// Moment is the time since the run began, by the monotonic clock of the runner.
type Moment = time.Duration

// Action is what an Operation asks for.
type Action string

// Actions over HTTP.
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

// Operation is one HTTP request about one topic, and its answer. A client sends one request at a time.
type Operation struct {
	Client  string `json:"client"`
	Replica string `json:"replica"`
	Start   Moment `json:"start"`
	End     Moment `json:"end"`
	Action  Action `json:"action"`
	Topic   string `json:"topic"`
	Channel string `json:"channel,omitempty"`

	// Parameters of a read. Level is "", local, leader or linearizable.
	Level      string        `json:"level,omitempty"`
	MaxStale   time.Duration `json:"max_stale,omitempty"` // 0: any
	AfterIndex uint64        `json:"after_index,omitempty"`
	Wait       time.Duration `json:"wait,omitempty"`

	Final   bool    `json:"final,omitempty"` // it follows the last change of its topic
	Status  int     `json:"status"`          // 0 if there was no answer, so the outcome is unknown
	Message string  `json:"message,omitempty"`
	Answer  *Answer `json:"answer,omitempty"` // of a read
}

// Answer is the answer to a read.
type Answer struct {
	Exists      bool          `json:"exists"` // false for TOPIC_NOT_FOUND
	Channels    []string      `json:"channels,omitempty"`
	Index       uint64        `json:"index"`   // X-Raftlookup-Index
	Applied     uint64        `json:"applied"` // X-Raftlookup-Applied-Index
	Level       string        `json:"level"`   // X-Raftlookup-Consistency
	Age         time.Duration `json:"age"`     // X-Raftlookup-Last-Contact; negative if unknown
	Unconfirmed bool          `json:"unconfirmed,omitempty"`
	// X-Raftlookup-Overlay: it includes changes that are not committed
	Overlay bool `json:"overlay,omitempty"`
}

// Event is one server-sent event of /watch. A client keeps its name when it resumes at another replica.
type Event struct {
	Client   string   `json:"client"`
	Replica  string   `json:"replica"`
	At       Moment   `json:"at"`
	Stream   int      `json:"stream"` // counts the client's connections
	ID       string   `json:"id"`
	Kind     string   `json:"kind"` // topic, gone, ready or resync; "end" for the answer of /lookup after the run
	Topic    string   `json:"topic,omitempty"`
	Index    uint64   `json:"index,omitempty"`
	Channels []string `json:"channels,omitempty"`
}

// Status is one answer to /cluster/status.
type Status struct {
	Replica     string   `json:"replica"`
	ID          string   `json:"id,omitempty"` // of the replica; a new data path has a new one
	At          Moment   `json:"at"`
	Life        int      `json:"life"` // counts the starts of the replica's process
	Cluster     string   `json:"cluster"`
	Role        string   `json:"role"`
	Term        uint64   `json:"term"`
	Ready       bool     `json:"ready"`
	Applied     uint64   `json:"applied"`
	Index       uint64   `json:"index"` // of the registry
	Fingerprint string   `json:"fingerprint"`
	Divergences int64    `json:"divergences"`
	Members     []string `json:"members"` // ids of Raft's servers
	Final       bool     `json:"final,omitempty"`
}

// Command is one command of a simulated nsqd.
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
	Majority bool   `json:"majority"` // it needs more replicas than the one that it asks
	Failure  string `json:"failure,omitempty"`
}

// Absence is a period in which a replica's listing lacked a live nsqd.
type Absence struct {
	Nsqd    string        `json:"nsqd"`
	Knows   []string      `json:"knows,omitempty"`  // the replicas that the nsqd connects to
	Shared  bool          `json:"shared,omitempty"` // another nsqd sometimes has the same broadcast address
	Replica string        `json:"replica"`
	Listing string        `json:"listing"`
	Start   Moment        `json:"start"`
	Length  time.Duration `json:"length"`
}

// Ghost is an nsqd that was listed for too long after its end.
type Ghost struct {
	Nsqd    string        `json:"nsqd"`
	Replica string        `json:"replica"`
	Ended   Moment        `json:"ended"`
	Seen    Moment        `json:"seen"`  // last
	Bound   time.Duration `json:"bound"` // longest time that it may be listed after its end
}

// Misdirection is a drained nsqd in an answer of /publishers.
type Misdirection struct {
	Nsqd    string `json:"nsqd"`
	Replica string `json:"replica"`
	Drained Moment `json:"drained"` // when the drain was acknowledged
	Asked   Moment `json:"asked"`
}

// Delivery has the messages of a topic that a channel's consumer got in the whole run.
type Delivery struct {
	Topic     string   `json:"topic"`
	Channel   string   `json:"channel"`
	Published int      `json:"published"`
	Missing   []string `json:"missing,omitempty"`
}

// Usage has the resources that a replica's process uses.
type Usage struct {
	Replica     string `json:"replica"`
	Life        int    `json:"life"`
	At          Moment `json:"at"`
	Goroutines  int    `json:"goroutines"`
	Descriptors int    `json:"descriptors"`
	Memory      int64  `json:"memory"` // bytes, without mapped files such as raft.db
	Disk        int64  `json:"disk"`   // data path, bytes
	Log         int64  `json:"log"`    // raft.db alone
	Snapshots   int64  `json:"snapshots"`
}

// Fault is a fault, from the first moment at which it may have an effect until its end.
type Fault struct {
	Kind     string   `json:"kind"`               // f1 to f22, or a scenario
	What     string   `json:"what"`               // description with names and sizes
	Replicas []string `json:"replicas,omitempty"` // replicas or nsqds that it touches
	Joins    bool     `json:"joins,omitempty"`    // one more replica votes during the fault
	Start    Moment   `json:"start"`
	Mending  Moment   `json:"mending,omitempty"` // when its end began
	End      Moment   `json:"end"`               // 0 if it never ended
}

// Recovery is how long the cluster took to commit a change at every replica after all faults had ended. During a fault,
// only the replicas that it has not touched count.
type Recovery struct {
	Start  Moment        `json:"start"`
	Took   time.Duration `json:"took"`
	Broken string        `json:"broken,omitempty"` // faults that had not ended
	// the time until all replicas voted again after one had lost its data, instead of that of a change
	Votes bool   `json:"votes,omitempty"`
	Error string `json:"error,omitempty"` // why it did not recover in time
}

// Log has the content of a replica's log after the run.
type Log struct {
	Replica   string   `json:"replica"`
	First     uint64   `json:"first"`     // index of the first entry
	Committed uint64   `json:"committed"` // index up to which all was committed
	Installed int      `json:"installed"` // snapshots that it got from other replicas in the whole run
	Entries   []uint64 `json:"entries"`   // a hash of each, from the first on
}

// Noise is a line that no log may contain: a panic, a data race, or a secret.
type Noise struct {
	Replica string `json:"replica"`
	Line    string `json:"line"`
	Secret  bool   `json:"secret,omitempty"` // the line has a token or a key
}

// Stall is a period in which the runner itself got no CPU time. The replicas on that machine may not have got any
// either.
type Stall struct {
	Start Moment `json:"start"`
	End   Moment `json:"end"`
}

// Run has all records of a run.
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
