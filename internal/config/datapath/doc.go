// Package datapath chooses the directory for a replica's data when -data-path is not set.
//
// Find inspects the candidate directories, and Places.Choose picks one without touching the disk. Stored
// tells what a data path says about its replica before that is opened.
package datapath
