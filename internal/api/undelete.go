package api

import (
	"net/http"
	"time"
)

// ErrNoDeletion is passed to Errorf if the history has no deletion to undo.
var ErrNoDeletion = &Error{Code: http.StatusNotFound, Message: "DELETION_NOT_FOUND"}

// Undeleted is the body of /topic/undelete and /channel/undelete.
type Undeleted struct {
	Message string `json:"message"`
	// DeletedIndex and DeletedAt identify the deletion that was undone.
	DeletedIndex uint64    `json:"deleted_index"`
	DeletedAt    time.Time `json:"deleted_at"`
	// Created lists the topics and channels that were missing, each topic before its channels.
	Created []RegistryName `json:"created"`
	// Channels lists the channels that nsqds had until the deletion.
	Channels []RegistryName `json:"channels,omitempty"`
	// Declared lists the channels that are declared again.
	Declared []RegistryName `json:"declared,omitempty"`
	// Partial reports that the history does not know all that the deletion removed.
	Partial bool `json:"partial"`
	// Nsqds lists the nsqds that have the topic or channel now, as broadcast_address:tcp_port.
	Nsqds []string `json:"nsqds"`
	// Missing lists the channels that nsqds had until the deletion, and that some nsqds of the topic
	// lack now. That happens if the deletion reached the nsqds too, as nsqadmin's deletions do.
	Missing []MissingChannel `json:"missing"`
}

// MissingChannel is a channel that some nsqds of its topic lack.
type MissingChannel struct {
	RegistryName
	// Nodes holds the HTTP addresses of those nsqds.
	Nodes []string `json:"nodes"`
}
