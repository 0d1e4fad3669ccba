# `make lint` applies this configuration to every module.
version: "2"

run:
  relative-path-mode: cfg
  allow-parallel-runners: true

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: none
  enable:
  - depguard
  - errcheck
  - forbidigo
  - govet
  - ineffassign
  - lll
  - nolintlint
  - staticcheck
  - unparam
  - unused

  settings:
    lll:
      line-length: 120
      tab-width: 4

    nolintlint:
      require-explanation: true
      require-specific: true

    staticcheck:
      # The QF checks only suggest refactorings.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]

    # Imports point downwards: simulation, then cmd, then httpapi, tcpproto and cluster, then fsm,
    # then internal. In each rule, the longest matching prefix of allow and deny applies.
    depguard:
      rules:
        internal:
          files: ["${config-path}/internal/**"]
          list-mode: lax
          deny:
          - {pkg: &module github.com/raftlookupd/raftlookupd, desc: internal is the bottom layer}
          allow:
          - &internal github.com/raftlookupd/raftlookupd/internal
          - &testkit github.com/raftlookupd/raftlookupd/testkit
        lib:
          files: ["${config-path}/internal/lib/**", "!$test"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: internal/lib knows nothing about the product}
          allow: [github.com/raftlookupd/raftlookupd/internal/lib]
        testkit:
          files: ["${config-path}/testkit/**"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: the tests of every layer use testkit}
          allow: [*internal, *testkit]
        fsm:
          files: ["${config-path}/fsm/**", "!$test"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: the state machine depends on nothing but its own data types}
          allow:
          - &fsm github.com/raftlookupd/raftlookupd/fsm
          - github.com/raftlookupd/raftlookupd/internal/history
        tcpproto:
          files: ["${config-path}/tcpproto/**"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: &siblings "httpapi, tcpproto and cluster only meet in the daemon"}
          allow: [github.com/raftlookupd/raftlookupd/tcpproto, *fsm, *internal, *testkit]
        httpapi:
          files: ["${config-path}/httpapi/**"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: *siblings}
          allow: [github.com/raftlookupd/raftlookupd/httpapi, *fsm, *internal, *testkit]
        cluster:
          files: ["${config-path}/cluster/**", "!${config-path}/cluster/*_test.go"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: *siblings}
          allow: [github.com/raftlookupd/raftlookupd/cluster, *fsm, *internal, *testkit]
        # The tests of several replicas, in package cluster_test, run on the simulation.
        cluster-tests:
          files: ["${config-path}/cluster/*_test.go"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: *siblings}
          allow:
          - github.com/raftlookupd/raftlookupd/cluster
          - github.com/raftlookupd/raftlookupd/simulation
          - *fsm
          - *internal
          - *testkit
        cluster-foundation:
          files: ["${config-path}/cluster/internal/{storage,keys,gossip,peers,servers,port,rpc,raftnet,journal,local}/**"]
          list-mode: lax
          deny:
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/duties, desc: &upper it is built on this package}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/backup, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/leadership, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/measure, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/membership, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/proposals, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/reads, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/report, desc: *upper}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/roster, desc: *upper}
        cluster-parts:
          files: ["${config-path}/cluster/internal/**", "!${config-path}/cluster/internal/report/**", "!$test"]
          list-mode: lax
          deny:
          - {pkg: github.com/raftlookupd/raftlookupd/internal/findings, desc: only report diagnoses; use internal/diag}
        diag:
          files: ["${config-path}/internal/diag/**"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: every layer imports diag}
          allow: [github.com/raftlookupd/raftlookupd/internal/api]
        lookupctl:
          files: ["${config-path}/cmd/lookupctl/**"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: &onlyapi lookupctl only uses the HTTP API and reads backups}
          allow:
          - github.com/raftlookupd/raftlookupd/cmd/lookupctl
          - github.com/raftlookupd/raftlookupd/cmd/internal
          - github.com/raftlookupd/raftlookupd/httpapi/networks
          - github.com/raftlookupd/raftlookupd/fsm$
          - *internal
          - *testkit
        lookupctl-online:
          files: ["${config-path}/cmd/lookupctl/**", "!${config-path}/cmd/lookupctl/ctl/snapshot_*.go"]
          list-mode: lax
          deny:
          - {pkg: github.com/raftlookupd/raftlookupd/fsm, desc: *onlyapi}
        daemon:
          files: ["${config-path}/cmd/{raftlookupd,internal}/**"]
          list-mode: lax
          deny:
          - {pkg: github.com/raftlookupd/raftlookupd/cmd/lookupctl, desc: what both programs need belongs in cmd/internal}
        lookupctl-parts:
          files: ["${config-path}/cmd/lookupctl/internal/**"]
          list-mode: lax
          deny:
          - {pkg: github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl, desc: &commands only ctl knows the commands and flags}
          - {pkg: github.com/spf13, desc: *commands}
          - {pkg: flag$, desc: *commands}
        discovery:
          files: ["${config-path}/discovery/**", "!$test"]
          list-mode: lax
          deny:
          - {pkg: *module, desc: consumers import discovery and it only uses the HTTP API}
          allow:
          - github.com/raftlookupd/raftlookupd/internal/lib/files
          - github.com/raftlookupd/raftlookupd/internal/lib/sse
          - github.com/raftlookupd/raftlookupd/internal/tokenguard
        product:
          files:
          - "${config-path}/{cmd,cluster,discovery,fsm,httpapi,internal,tcpproto}/**"
          - "!**/*test/*.go"
          - "!$test"
          list-mode: lax
          deny:
          - {pkg: *testkit, desc: &testonly it is only for tests}
          - {pkg: github.com/raftlookupd/raftlookupd/simulation, desc: *testonly}
          - {pkg: github.com/raftlookupd/raftlookupd/httpapi/openapi/openapitest, desc: *testonly}
          - {pkg: github.com/raftlookupd/raftlookupd/cluster/internal/leadertest, desc: *testonly}
          - {pkg: github.com/getkin/kin-openapi, desc: *testonly}

    forbidigo:
      analyze-types: true
      forbid:
      - pattern: ^(panic|os\.Exit|log\.(Fatal|Panic).*)$
        msg: only a main package may exit the process
      - pattern: ^(net\.(Dial|Listen|Lookup|Resolve)(|Timeout|TCP|UDP|IP|Host|Packet|Config|TCPAddr|UDPAddr|IPAddr)|net\.(Dialer|DefaultResolver|InterfaceAddrs)|tls\.Dial.*|http\.(Get|Post|Head|DefaultClient|DefaultTransport))$
        msg: use internal/lib/host, so that the simulation sees all network traffic
      - pattern: ^time\.Time\.Unix(Milli|Micro|Nano)?$
        msg: a Unix time has no monotonic clock; keep a time.Time, or explain why the wall clock is right
      - pattern: ^time\.Sleep$
        msg: real-time tests wait for a condition; see testkit/eventually

  exclusions:
    rules:
    - path: _test\.go$
      linters: [errcheck, unparam]
    - path: ^(e2e|bench|deploy|examples|tools)/
      linters: [errcheck, unparam]
    - path: _test\.go$|^(cmd/[^/]+/[^/]+\.go$|examples/)|/cmd/
      text: only a main package
    - path: _test\.go$|^(e2e|bench|deploy|examples|tools|discovery|simulation|testkit|internal/lib/host)/
      text: use internal/lib/host
    - path: _test\.go$|^(e2e|bench|deploy|examples|tools|simulation|cmd/lookupctl|testkit)/
      text: no monotonic clock
    - path-except: ^(e2e|deploy)/.*_test\.go$
      text: real-time tests wait
