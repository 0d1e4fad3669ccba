package storeddata

import (
	"encoding/json"
	"io/fs"
)

// Layout returns the field nsqd_layout of a data path's peers.json.
func Layout(dataPath fs.FS) (string, error) {
	text, err := fs.ReadFile(dataPath, "peers.json")
	if err != nil {
		return "", err
	}
	var file struct {
		Layout string `json:"nsqd_layout"`
	}
	err = json.Unmarshal(text, &file)
	return file.Layout, err
}
