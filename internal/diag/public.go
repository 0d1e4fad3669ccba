package diag

// Public returns the part of a report that a caller without a key may see. It describes the replica's
// faults, but not its clients, topics or auth file. A field is private until it is added here.
func (r Report) Public() Report {
	return Report{
		Fault:            r.Fault,
		UptimeMS:         r.UptimeMS,
		ClockMS:          r.ClockMS,
		DataPath:         r.DataPath,
		Temporary:        r.Temporary,
		HTTPUntil:        r.HTTPUntil,
		HTTPExpiringCA:   r.HTTPExpiringCA,
		HTTPIgnoredCA:    r.HTTPIgnoredCA,
		OpenFiles:        r.OpenFiles,
		MaxFiles:         r.MaxFiles,
		SilentFor:        r.SilentFor,
		Commit:           r.Commit,
		PendingMS:        r.PendingMS,
		Overlay:          r.Overlay,
		UncoveredAddress: r.UncoveredAddress,
		Lacking:          r.Lacking,
		ConnectFailures:  r.ConnectFailures,
		GossipKeys:       r.GossipKeys,
		LookupsFail:      r.LookupsFail,
		Partial:          r.Partial,
		WithoutQuorum:    r.WithoutQuorum,
		RestartLoops:     r.RestartLoops,
		Strays:           r.Strays,
		Turnover:         r.Turnover,
		HTTPFrom:         r.HTTPFrom,
		ClusterFrom:      r.ClusterFrom,
		LastBackup:       r.LastBackup,
		BackupMaxAgeMS:   r.BackupMaxAgeMS,
		Conditions:       r.Conditions,
	}
}
