package command

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// A release mark is an empty file by which coord locks release tells the script's next acquire that
// the script is done with a grant. The lock's history lacks a release that has failed, and a busy
// cluster forgets the others while the script sleeps.
//
// Marks are in the temporary directory, because services often have no home. Other users can write
// there, so a mark's name derives from the session's secret, and no other file is ever changed.

const (
	markSuffix = ".released-grant"
	maxMarks   = 2000
)

// MarkDirectory returns the directory of the release marks.
func MarkDirectory() string {
	return filepath.Join(os.TempDir(), fmt.Sprint("coord-locks-", os.Getuid()))
}

func markPath(secret, token string) string {
	sum := sha256.Sum256([]byte(token + " " + secret))
	return filepath.Join(MarkDirectory(), fmt.Sprintf("%.16x%s", sum, markSuffix))
}

// HasReleaseMark reports whether the script is done with a grant.
func HasReleaseMark(secret, token string) bool {
	_, err := os.Lstat(markPath(secret, token))
	return err == nil
}

// AddReleaseMark records that the script is done with a grant.
func AddReleaseMark(secret, token string) error {
	if err := os.Mkdir(MarkDirectory(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	f, err := os.OpenFile(markPath(secret, token), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), pruneMarks())
}

// pruneMarks keeps the newer half of the marks if there are too many. Other commands may do the
// same meanwhile.
func pruneMarks() error {
	entries, err := os.ReadDir(MarkDirectory())
	if err != nil || len(entries) <= maxMarks {
		return err
	}

	var marks []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == markSuffix {
			marks = append(marks, info)
		}
	}
	slices.SortFunc(marks, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })

	for _, old := range marks[:max(0, len(marks)-maxMarks/2)] {
		err := os.Remove(filepath.Join(MarkDirectory(), old.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
