package api

// PartialHeader is "true" in a listing for a client that may read only some topics.
const PartialHeader = "X-Raftlookup-Partial"
