package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/systemd"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// ErrKilled is the exit status of a daemon after Kill or PowerCut.
var ErrKilled = errors.New("killed")

// Replica is an installation of raftlookupd on a machine: a command line, a data path, and at most
// one running daemon. Start, Stop, Kill and PowerCut must not be called concurrently for one
// replica. The other methods are safe for concurrent use.
type Replica struct {
	// Client sends requests from the operator's machine.
	*Client
	Machine *simnet.Machine
	Disk    *Disk
	// Flags is the command line, without -data-path. A change takes effect at the next Start.
	Flags []string
	// Instruments is passed to each daemon. It receives no calls from a dead process.
	Instruments cluster.Instruments
	// Service locates the settings of the systemd service that each daemon watches. It may be nil.
	Service *systemd.Layout
	// AlterHost may wrap the network, the syncs or the clock of each daemon before it starts, to inject
	// a fault that World.Net and Disk cannot express. It may be nil.
	AlterHost func(*host.Host)

	world *World

	mu       sync.Mutex
	dataPath string
	log      strings.Builder
	// config is the configuration of the most recently started daemon.
	config config.Config
	// processes holds one process for each start of the daemon. Only the last process may be alive.
	processes []*process
	// opened is the replica that the running daemon has opened, or nil.
	opened *cluster.Replica
	// leftOnDisk holds the state that the last daemon left in the data path.
	leftOnDisk cluster.Inspection
}

// process is one start of a daemon.
type process struct {
	daemon  *daemon.Daemon
	sockets *simnet.Process
	output  *output
	durable *durable
	// terminate shuts the daemon down, as SIGTERM does.
	terminate context.CancelFunc
	// The alive context is canceled when the process has exited or was killed. The process's
	// goroutines may keep running after that.
	alive context.Context
	die   context.CancelFunc
	// dying is set by the first goroutine that ends the process. That goroutine then sets err and
	// cancels the alive context.
	dying bool
	err   error
}

// AddReplica adds a machine with the given hostname, and installs a replica on it. It does not start the daemon.
func (w *World) AddReplica(hostname string, flags ...string) *Replica {
	return w.Install(w.AddMachine(hostname), flags...)
}

// Install is like AddReplica for an existing machine.
func (w *World) Install(m *simnet.Machine, flags ...string) *Replica {
	r := &Replica{
		Machine:  m,
		Flags:    slices.Clone(flags),
		world:    w,
		config:   config.Default(m.Name()),
		dataPath: w.newDataPath(m.Name()),
	}
	r.Client = w.NewClient(w.Operator, r)
	r.Disk = &Disk{replica: r}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replicas = append(w.replicas, r)
	return r
}

// Name returns the machine's hostname, which is also the replica's name unless -name is given.
func (r *Replica) Name() string { return r.Machine.Name() }

// String returns the replica's name.
func (r *Replica) String() string { return r.Name() }

// TCPAddress returns the address (hostname:port) at which nsqds reach the replica.
func (r *Replica) TCPAddress() string { return r.address(&r.config.TCPAddress) }

// HTTPAddress returns the address (hostname:port) of the HTTP API. If the daemon was started with
// port 0, the address is empty until the daemon has announced its port.
func (r *Replica) HTTPAddress() string {
	address := r.address(&r.config.HTTPAddress)
	if strings.HasSuffix(address, ":0") {
		return r.current().daemon.Addresses().HTTP
	}
	return address
}

// GossipAddress returns the address (hostname:port) that other replicas join.
func (r *Replica) GossipAddress() string { return r.address(&r.config.GossipAddress) }

// address combines the hostname with the port in a field of r.config.
func (r *Replica) address(field *string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, port, _ := net.SplitHostPort(*field)
	return net.JoinHostPort(r.Name(), port)
}

// RaftTimeout returns the -raft-timeout with which the daemon was last started.
func (r *Replica) RaftTimeout() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.config.RaftTimeout
}

// Log returns everything that the replica's daemons have logged.
func (r *Replica) Log() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

// current returns the most recent process, or nil.
func (r *Replica) current() *process {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.processes) == 0 {
		return nil
	}
	return r.processes[len(r.processes)-1]
}

// Running reports whether the daemon has been started, and has neither exited nor been killed.
func (r *Replica) Running() bool {
	p := r.current()
	return p != nil && p.alive.Err() == nil
}

// Err returns why the most recent daemon has exited. It returns nil while the daemon runs, and after a clean stop.
func (r *Replica) Err() error {
	if p := r.current(); p != nil && p.alive.Err() != nil {
		return p.err
	}
	return nil
}

// OpenSockets returns the number of listeners and connections that the most recent daemon has not
// closed by itself, even if it has exited. The replica must have been started.
func (r *Replica) OpenSockets() int { return r.current().sockets.OpenSockets() }

// Start powers the machine on if necessary and starts a daemon, with extra flags for this start
// only. Start returns as soon as the daemon blocks, which is usually before the daemon is ready.
// Start returns an error if the command line is invalid. If the daemon fails later, Err reports
// why.
func (r *Replica) Start(extra ...string) error {
	w := r.world
	if r.Running() {
		return fmt.Errorf("%s is already running", r)
	}
	flags := slices.Concat(r.Flags, extra)
	w.Logf("start %s at %s: %s", r, r.Machine.Addr(), strings.Join(flags, " "))
	args := append([]string{"-data-path=" + r.DataPath()}, flags...)
	cfg, err := config.ParseFor(r.Name(), args, nil, io.Discard)
	if err != nil {
		return err
	}
	level := slog.LevelInfo
	if cfg.Log.Level == "debug" {
		level = slog.LevelDebug
	}

	r.Machine.PowerOn()
	p := &process{sockets: r.Machine.NewProcess(), output: &output{replica: r}, durable: newDurable(r.DataPath())}
	var ctx context.Context
	ctx, p.terminate = context.WithCancel(context.Background())
	p.alive, p.die = context.WithCancel(context.Background())
	h := p.sockets.Host()
	h.SyncHook = func(path string) error { return r.Disk.sync(p, path) }
	if r.AlterHost != nil {
		r.AlterHost(&h)
	}
	p.daemon = daemon.NewOn(h, cfg, p.output.logger(level))
	p.daemon.Instruments = r.instruments(p)
	p.daemon.WatchConfig(args, nil)
	if r.Service != nil {
		p.daemon.WatchService(*r.Service)
	}
	r.mu.Lock()
	r.processes = append(r.processes, p)
	r.config = cfg
	r.mu.Unlock()

	w.daemons.Go(func() { r.end(p, p.daemon.Run(ctx), p.sockets.Kill) })
	w.Settle()
	return nil
}

// Stop does what SIGTERM does, waits for the daemon to exit, and returns Err.
func (r *Replica) Stop() error {
	if !r.Running() {
		return fmt.Errorf("%s is not running", r)
	}
	r.world.Logf("stop %s", r)
	p := r.current()
	p.terminate()
	<-p.alive.Done()
	return p.err
}

// Reload does what SIGHUP does.
func (r *Replica) Reload() {
	if r.Running() {
		r.world.Logf("reload %s", r)
		r.current().daemon.Reload()
	}
}

// Pause does what SIGSTOP does, within the limits of simnet.Process.Pause. A paused daemon
// cannot shut down, so do not call Stop before Resume.
func (r *Replica) Pause() {
	r.world.Logf("pause %s", r)
	r.current().sockets.Pause()
}

// Resume does what SIGCONT does.
func (r *Replica) Resume() {
	r.world.Logf("resume %s", r)
	r.current().sockets.Resume()
}

// Kill does what SIGKILL does: peers see the daemon's connections close, and the data path stays as it is at this
// instant. Writes that were not synced survive.
func (r *Replica) Kill() {
	if r.Running() {
		r.world.Logf("kill %s", r)
		p := r.current()
		r.end(p, ErrKilled, p.sockets.Kill)
	}
}

// PowerCut is like Kill for every replica on the machine, but the machine goes silent until the next Start,
// and the writes that were not synced are lost.
func (r *Replica) PowerCut() {
	r.world.Logf("cut the power of %s", r)
	r.world.Settle()
	r.Machine.PowerOff()
	for _, other := range r.world.Running() {
		if other.Machine == r.Machine {
			p := other.current()
			other.end(p, ErrKilled, func() { r.world.Must(p.durable.revert(other.DataPath())) })
		}
	}
}

// end records that a process has exited or is being killed, and disconnects it.
//
// Goroutines cannot be killed, so the goroutines of a daemon that did not stop cleanly may keep
// writing to its files. In that case the replica switches to a copy of the data path.
func (r *Replica) end(p *process, err error, disconnect func()) {
	r.mu.Lock()
	first := !p.dying
	p.dying = true
	r.mu.Unlock()
	if !first {
		<-p.alive.Done()
		return
	}
	if err != nil {
		image := r.copyData()
		r.mu.Lock()
		r.dataPath = image.dir
		r.mu.Unlock()
	}
	if err != nil && !errors.Is(err, ErrKilled) {
		r.world.Logf("%s has exited: %v", r, err)
	}
	p.output.muted.Store(true)
	r.keepRemains()
	disconnect()
	p.sockets.Resume()
	p.err = err
	p.terminate()
	p.die()
}

// shutDown stops the daemon at the end of the simulation. All daemons stop together, so shutDown does not
// wait for this one to exit.
func (r *Replica) shutDown() {
	r.current().sockets.Resume()
	r.current().terminate()
}

// checkSockets fails the simulation if a daemon has stopped cleanly without closing all its sockets.
func (r *Replica) checkSockets() {
	for i, p := range r.processes {
		if open := p.sockets.OpenSockets(); open > 0 && p.err == nil {
			r.world.Errorf("start %d of %s has left %d sockets open", i+1, r, open)
		}
	}
}

// Recover runs "raftlookupd recover" on the data path, with -yes if confirm is true, and returns its output.
func (r *Replica) Recover(confirm bool) (string, error) {
	r.world.Logf("raftlookupd recover at %s, -yes=%v", r, confirm)
	// Snapshot names contain the time in ms, so advance the virtual clock.
	time.Sleep(time.Millisecond)
	var out strings.Builder
	err := daemon.Recover(&out, r.DataPath(), confirm, (&output{replica: r}).logger(slog.LevelInfo))
	return out.String(), err
}

// Move gives the machine a new IP address and updates DNS, as happens to a rescheduled pod.
func (r *Replica) Move() { r.MoveTo(r.world.NewAddress()) }

// MoveTo is like Move, but the caller chooses the address. The address is taken away from any other
// machine that has it.
func (r *Replica) MoveTo(address string) {
	r.world.Logf("move %s to %s", r, address)
	r.Machine.SetAddrs(address)
	r.world.Net.SetName(r.Name(), address)
}
