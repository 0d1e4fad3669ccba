apiVersion: v2
name: raftlookupd
description: A clustered, replicated drop-in replacement for nsqlookupd
type: application
version: 1.6.0
appVersion: 1.6.0
kubeVersion: ">=1.30.0-0" # for the preStop sleep
home: https://github.com/raftlookupd/raftlookupd
sources: [https://github.com/raftlookupd/raftlookupd]
keywords: [nsq, nsqlookupd, raft]
