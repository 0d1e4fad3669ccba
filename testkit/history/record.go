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
	Level string `json:"level,omitempty"`
	// MaxStale is 0 if there is no limit.
	MaxStale   time.Duration `json:"max_stale,omitempty"`
	AfterIndex uint64        `json:"after_index,omitempty"`
	Wait       time.Duration `json:"wait,omitempty"`

	// Life counts the replica's starts. It is 0 if unknown.
	Life int `json:"life,omitempty"`
	// Final marks a read after the topic's last change.
	Final bool `json:"final,omitempty"`
	// Status is 0 if there was no response, in which case the outcome is unknown.
	Status  int    `json:"status"`
	Message string `json:"message,omitempty"`
	// Response is set for a successful read.
	Response *ReadResult `json:"answer,omitempty"`
}

// ReadResult is the result of a read.
type ReadResult struct {
	// Exists is false if the response was TOPIC_NOT_FOUND.
	Exists   bool     `json:"exists"`
	Channels []string `json:"channels,omitempty"`
	// Index comes from X-Raftlookup-Index.
	Index uint64 `json:"index"`
	// Applied comes from X-Raftlookup-Applied-Index.
	Applied uint64 `json:"applied"`
	// Level comes from X-Raftlookup-Consistency.
	Level string `json:"level"`
	// Age comes from X-Raftlookup-Last-Contact, and is negative if unknown.
	Age         time.Duration `json:"age"`
	Unconfirmed bool          `json:"unconfirmed,omitempty"`
	// Overlay is X-Raftlookup-Overlay: the result includes uncommitted changes.
	Overlay bool `json:"overlay,omitempty"`
}

// Event is one server-sent event from /watch. The Client field stays the same when the client
// resumes its stream on another replica.
type Event struct {
	Client  string `json:"client"`
	Replica string `json:"replica"`
	At      Moment `json:"at"`
	// Stream is the number of the client's connection.
	Stream int    `json:"stream"`
	ID     string `json:"id"`
	// Kind is "topic", "gone", "ready" or "resync". An event of kind "end" holds the result of the
	// final /lookup instead.
	Kind     string   `json:"kind"`
	Topic    string   `json:"topic,omitempty"`
	Index    uint64   `json:"index,omitempty"`
	Channels []string `json:"channels,omitempty"`
}

// Status is one response from /cluster/status.
type Status struct {
	Replica string `json:"replica"`
	// ID changes when the data path is wiped.
	ID string `json:"id,omitempty"`
	At Moment `json:"at"`
	// Life is the number of restarts so far.
	Life    int    `json:"life"`
	Cluster string `json:"cluster"`
	Role    string `json:"role"`
	Term    uint64 `json:"term"`
	Ready   bool   `json:"ready"`
	Applied uint64 `json:"applied"`
	// Index is the registry's index.
	Index       uint64 `json:"index"`
	Fingerprint string `json:"fingerprint"`
	Divergences int64  `json:"divergences"`
	// Members holds the IDs in the Raft configuration.
	Members []string `json:"members"`
	Final   bool     `json:"final,omitempty"`
}

// Command is one command sent by a simulated nsqd.
type Command struct {
	Nsqd     string `json:"nsqd"`
	Replica  string `json:"replica"`
	Start    Moment `json:"start"`
	End      Moment `json:"end"`
	Text     string `json:"text"`
	Response string `json:"answer,omitempty"`
	// Failure is "timeout", or describes how the connection was closed.
	Failure string `json:"failure,omitempty"`
}

// Invocation is one run of lookupctl.
type Invocation struct {
	Replica string `json:"replica"`
	Start   Moment `json:"start"`
	End     Moment `json:"end"`
	Text    string `json:"text"`
	// Majority is set if the command needs a quorum.
	Majority bool   `json:"majority"`
	Failure  string `json:"failure,omitempty"`
}

// Absence is a period in which a replica's listing lacked a live nsqd.
type Absence struct {
	Nsqd string `json:"nsqd"`
	// Knows lists the replicas that the nsqd is configured to connect to.
	Knows []string `json:"knows,omitempty"`
	// Shared is set if another nsqd sometimes uses the same broadcast address.
	Shared  bool          `json:"shared,omitempty"`
	Replica string        `json:"replica"`
	Listing string        `json:"listing"`
	Start   Moment        `json:"start"`
	Length  time.Duration `json:"length"`
	// BeforeCatchUp is set if every response that omitted the nsqd came from the view of a replica
	// that had not caught up since its start.
	BeforeCatchUp bool `json:"before_catch_up,omitempty"`
}

// Ghost is an nsqd that was still listed after it had stopped for good.
type Ghost struct {
	Nsqd    string `json:"nsqd"`
	Replica string `json:"replica"`
	Ended   Moment `json:"ended"`
	// Seen is when the nsqd was last listed.
	Seen Moment `json:"seen"`
	// Bound is how long the nsqd may stay listed after the time in the Ended field.
	Bound time.Duration `json:"bound"`
}

// Misdirection is a drained nsqd in a response from /publishers.
type Misdirection struct {
	Nsqd    string `json:"nsqd"`
	Replica string `json:"replica"`
	// Drained is when the drain was acknowledged.
	Drained Moment `json:"drained"`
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
	// Memory is in bytes, and excludes mapped files such as raft.db.
	Memory int64 `json:"memory"`
	// Disk is the size of the data path, in bytes.
	Disk int64 `json:"disk"`
	// Log is the size of raft.db, in bytes.
	Log       int64 `json:"log"`
	Snapshots int64 `json:"snapshots"`
}

// Fault is the record of a fault, from the first moment at which it may have an effect until its
// end.
type Fault struct {
	// Kind is f1 to f22, or the name of a scenario.
	Kind string `json:"kind"`
	// What is a human-readable description.
	What string `json:"what"`
	// Replicas holds the replicas or nsqds that the fault affects.
	Replicas []string `json:"replicas,omitempty"`
	// Joins is set if an additional replica is a voter during the fault.
	Joins bool `json:"joins,omitempty"`
	// Wipes is set if the affected replica may lose its data.
	Wipes bool `json:"wipes,omitempty"`
	// SlowsDisks is set if the fault slows the disks of the affected replicas.
	SlowsDisks bool   `json:"slows_disks,omitempty"`
	Start      Moment `json:"start"`
	// Mending is when healing began.
	Mending Moment `json:"mending,omitempty"`
	// End is 0 if the fault never ended.
	End Moment `json:"end"`
}

// Recovery records how long it took until every replica could commit a change after all faults had
// ended. If it is measured during a fault, only the unaffected replicas count.
type Recovery struct {
	Start Moment        `json:"start"`
	Took  time.Duration `json:"took"`
	// Broken describes the faults that were still active.
	Broken string `json:"broken,omitempty"`
	// Votes is set if a replica lost its data. Took is then the time until all replicas were voters
	// again, rather than the time until a commit.
	Votes bool `json:"votes,omitempty"`
	// Error explains why the cluster did not recover in time.
	Error string `json:"error,omitempty"`
}

// Log describes a replica's Raft log after the run.
type Log struct {
	Replica string `json:"replica"`
	// First is the index of the first entry.
	First uint64 `json:"first"`
	// Committed is the highest committed index.
	Committed uint64 `json:"committed"`
	// Installed is the number of snapshots received during the whole run.
	Installed int `json:"installed"`
	// Entries holds a hash of each entry, starting with the entry whose index is in the First
	// field.
	Entries []uint64 `json:"entries"`
}

// Noise is a forbidden log line: a panic, a data race or a secret.
type Noise struct {
	Replica string `json:"replica"`
	Line    string `json:"line"`
	// Secret is set if the line contains a token or a key.
	Secret bool `json:"secret,omitempty"`
}

// Stall is a period in which the runner itself got no CPU time. The replicas may have been starved
// during that period too.
type Stall struct {
	Start Moment `json:"start"`
	End   Moment `json:"end"`
}

// Pause is a period in which a replica's process was suspended. Only the simulation records pauses,
// so a result directory has none. The pauses of one replica do not overlap.
type Pause struct {
	Replica string
	Start   Moment
	End     Moment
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
	Pauses      []Pause
}
