package release

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// archive packs the contents of several directories into one archive: zip for Windows, and tar.gz
// otherwise.
func (r Release) archive(t Target, folders []string) error {
	name := "raftlookupd-" + r.Version + "." + t.OS + "-" + t.Arch
	pack, extension := r.tarGz, ".tar.gz"
	if t.OS == "windows" {
		pack, extension = r.zip, ".zip"
	}
	f, err := os.Create(filepath.Join(r.Out, name+extension))
	if err != nil {
		return err
	}
	return errors.Join(pack(f, name, folders), f.Close())
}

func (r Release) tarGz(w io.Writer, top string, folders []string) error {
	// The best compression level takes three times as long and saves only 0.4%.
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	err := eachFile(folders, func(name string, mode int64, content []byte) error {
		h := tar.Header{Name: path.Join(top, name), Mode: mode, Size: int64(len(content)), ModTime: r.Time}
		if err := archive.WriteHeader(&h); err != nil {
			return err
		}
		_, err := archive.Write(content)
		return err
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}

func (r Release) zip(w io.Writer, top string, folders []string) error {
	archive := zip.NewWriter(w)
	err := eachFile(folders, func(name string, mode int64, content []byte) error {
		h := zip.FileHeader{Name: path.Join(top, name), Method: zip.Deflate, Modified: r.Time.UTC()}
		h.SetMode(fs.FileMode(mode))
		file, err := archive.CreateHeader(&h)
		if err != nil {
			return err
		}
		_, err = file.Write(content)
		return err
	})
	return errors.Join(err, archive.Close())
}

// eachFile calls the add callback for each file in the directories, sorted by name. The mode passed
// to the callback does not depend on the umask.
func eachFile(folders []string, add func(name string, mode int64, content []byte) error) error {
	for _, folder := range folders {
		err := fs.WalkDir(os.DirFS(folder), ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			info, infoErr := entry.Info()
			content, readErr := os.ReadFile(filepath.Join(folder, name))
			if err := errors.Join(infoErr, readErr); err != nil {
				return err
			}
			mode := int64(0o644)
			if info.Mode()&0o100 != 0 {
				mode = 0o755
			}
			return add(name, mode, content)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
