package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Keygen is called by the command interlok-ha, and programs do not need it. It generates a shared key for failover.key
// or a key file. It reads 32 bytes from the given source, normally crypto/rand.Reader, and fails only if that read
// fails.
func Keygen(random io.Reader) (string, error) {
	var b Secret
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("cannot read 32 random bytes: %w", err)
	}
	return base64.StdEncoding.EncodeToString(b[:]), nil
}

// keyComment matches a comment in a key file. Keys contain no #.
var keyComment = regexp.MustCompile(`#.*`)

// readKeyFile returns the shared keys in a file. They are separated by semicolons, commas, spaces or line ends, and a #
// begins a comment. It refuses a file that others can read, or that belongs to another user.
func readKeyFile(name string, user int) ([]Secret, *Fault) {
	text, bad := readSecret(name, user, "name a file made with `interlok-ha keygen`")
	if bad != nil {
		return nil, bad
	}
	keys, bad := parseKeys(keyComment.ReplaceAllString(text, ""))
	if bad != nil {
		bad.Wrong = escape.Text(name, "") + ": " + bad.Wrong
	}
	return keys, bad
}

// anyUser is a user id that disables the check of a file's owner. `config check` uses it when run by root,
// because it cannot know which user will run the instance.
const anyUser = -1

// readSecret returns the contents of a file that holds a secret. The file must be owned by the given user id
// or by root, and must not be readable by others.
func readSecret(name string, user int, instead string) (string, *Fault) {
	if wrong := whyAbsent(name); wrong != "" {
		return "", complain(instead, "%s", wrong)
	}
	b, info, err := smallfile.Read(name)
	if err != nil {
		return "", complain(adviceFor(err, instead), "%v", err)
	}
	if bad := readableByOthers(name, info, user); bad != nil {
		return "", bad
	}
	if bad := ownedByAnother(name, info, user); bad != nil {
		return "", bad
	}
	text, err := fileText(b)
	if err != nil {
		return "", complain(saveAsUTF8, "%s has NUL bytes or is UTF-16", name)
	}
	return text, nil
}

// adviceFor returns the advice for a file that cannot be read. If only the permission is missing, the usual advice
// would have the user replace a good file.
func adviceFor(err error, usual string) string {
	if errors.Is(err, fs.ErrPermission) {
		return "give the file to the instance's user with chown, and run this as that user or as root"
	}
	return usual
}

// readableByOthers returns a fault if others can read a secret. Kubernetes and systemd hand a secret over as a
// file of root's with mode 0440, which is accepted if its group is root's or one of this process.
func readableByOthers(name string, info fs.FileInfo, user int) *Fault {
	mode, open := forOthers(info.Mode())
	uid, gid, known := smallfile.Owner(info)
	groups, _ := os.Getgroups() // after an error only the primary group counts
	roots := known && uid == 0
	trusted := gid == 0 || gid == os.Getegid() || slices.Contains(groups, gid) || user == anyUser
	if !open || roots && mode == 0o440 && trusted {
		return nil
	}
	instead := "run chmod 600 " + name
	if roots && user > 0 { // this user could no longer read the file
		instead = fmt.Sprintf("%s and chown %d %s", instead, user, name)
	}
	return complain(instead+modeOfVolume(info), "others can read %s (mode %04o)", name, mode)
}

// modeOfVolume returns what to add to the advice chmod if a file is mounted into a container, where that command may be
// impossible. Otherwise it returns "".
func modeOfVolume(info fs.FileInfo) string {
	if !mounted(info, containerMarks...) {
		return ""
	}
	return "; a Kubernetes Secret needs defaultMode: 0440, and its pod an fsGroup"
}

// whyAbsent returns an error message if the file cannot be found, and "" otherwise. The message names only
// the nearest existing parent folder. The file name is withheld, in case the user entered the secret itself
// instead of a path.
func whyAbsent(name string) string {
	_, err := os.Stat(name)
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	dir := filepath.Dir(name)
	for above := filepath.Dir(dir); above != dir; dir, above = above, filepath.Dir(above) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
	}
	return fmt.Sprintf("there is no file of that name below %s (%v)", dir, err)
}

// writableByOthers returns a fault if other users can modify a settings file, which would let them run
// commands as this user. Write access for the owner's private group is allowed.
func writableByOthers(name string, info fs.FileInfo, user int) *Fault {
	mode := info.Mode().Perm()
	switch {
	case runtime.GOOS == "windows" || mounted(info, containerMarks...):
		return nil
	case mode&0o002 != 0, mode&0o020 != 0 && !ownGroup(info):
		return complain("run chmod go-w "+name, "others can change %s (mode %04o), and with it the commands that are run", name, mode)
	}
	return ownedByAnother(name, info, user)
}

// forOthers returns a file's permission bits, and whether anyone but the owner has access. On Windows the
// bits are meaningless, so it always reports false.
func forOthers(mode fs.FileMode) (fs.FileMode, bool) {
	return mode.Perm(), runtime.GOOS != "windows" && mode.Perm()&0o077 != 0
}

// ownedByAnother returns a fault unless the file is owned by the given user id or by root.
func ownedByAnother(name string, info fs.FileInfo, user int) *Fault {
	if uid, _, ok := smallfile.Owner(info); ok && uid != 0 && uid != user && user != anyUser && !mounted(info, containerMarks...) {
		return complain(fmt.Sprintf("run chown %d %s, or interlok-ha as that user", user, name), "%s belongs to user %d, who could change it", name, uid)
	}
	return nil
}

// ownGroup reports whether a file's group can be trusted with write access. The trusted groups are root's
// group and the private groups of the file's owner and of the current user. A user's private group is
// recognized by having the user's name. If the names cannot be looked up, the ids are compared.
func ownGroup(info fs.FileInfo) bool {
	owner, gid, ok := smallfile.Owner(info)
	if !ok || gid == 0 {
		return true
	}
	group, err := user.LookupGroupId(strconv.Itoa(gid))
	return slices.ContainsFunc([]int{owner, os.Geteuid()}, func(uid int) bool {
		u, unknown := user.LookupId(strconv.Itoa(uid))
		if err != nil || unknown != nil {
			return uid == gid
		}
		return u.Username == group.Name
	})
}

// containerMarks are files that exist in containers of Docker, Podman and Kubernetes.
var containerMarks = []string{"/.dockerenv", "/run/.containerenv", "/var/run/secrets/kubernetes.io"}

func openToOthers(name string) (fs.FileMode, bool) {
	info, err := os.Stat(name)
	if err != nil {
		return 0, false
	}
	return forOthers(info.Mode())
}

func exists(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// KeyFile is called by the command interlok-ha and the instance, and programs do not need it. It returns the path of
// the file with the shared keys, or "" if there is none.
func (s *Settings) KeyFile() string { return s.keyFile }

// TokenFile is called by the command interlok-ha and the instance, and programs do not need it. It returns the path of
// the file with the bearer token of the HTTP API, or "" if there is none.
func (s *Settings) TokenFile() string { return s.tokenFile }

// RereadKeys is called by the instance, and programs do not need it. It reads the key file again, validates it as
// [Load] does, and returns the shared keys. It does not change the settings. The error names the file and says what to
// do.
func (s *Settings) RereadKeys() ([]Secret, error) {
	return reread("keys", "failover.key.file", s.keyFile, readKeyFile)
}

// RereadToken is called by the instance, and programs do not need it. It reads one of the HTTP API's token files again,
// validates it as [Load] does, and returns the token.
func (s *Settings) RereadToken(file string) (string, error) {
	return reread("token", "failover.admin.token.file", file, readTokenFile)
}

func reread[T any](what, key, name string, read func(name string, user int) (T, *Fault)) (v T, err error) {
	if name == "" {
		return v, fmt.Errorf("cannot reload the %s: %s is not set; set it to the name of a file, and restart the instance", what, key)
	}
	v, bad := read(name, os.Geteuid())
	if bad != nil { // the name can be shown: with a secret in its place by mistake, the instance would not have started
		return v, fmt.Errorf("cannot reload the %s from the file %s: %s; %s", what, name, bad.Wrong, bad.Instead)
	}
	return v, nil
}

// Limits for the bearer token of the HTTP API. The minimum lengths give a random token at least 128 bits.
const (
	minToken    = 22   // fewest characters of a token, six bits each
	minHexToken = 32   // fewest characters if all are hexadecimal digits, four bits each
	maxToken    = 4096 // most characters; all headers of a request have 16 KiB together
	minVariety  = 8    // fewest different characters; a random token has fewer once in a million
)

const readerTokenSetting = "failover.admin.reader.token.file"

const makeToken = "make one with `interlok-ha keygen --out FILE`"

func readTokenFile(name string, user int) (string, *Fault) {
	text, bad := readSecret(name, user, "name a file with one line; "+makeToken)
	if bad != nil {
		return "", bad
	}
	token := strings.TrimSpace(text)
	if bad := checkToken(token); bad != "" {
		return "", complain(makeToken, "%s %s", name, bad)
	}
	return token, nil
}

// checkToken returns what is wrong with a token, or "" if it can be used. The result does not contain the
// token.
func checkToken(token string) string {
	switch {
	case token == "":
		return "holds no token"
	case len(token) > maxToken:
		return fmt.Sprintf("holds a token of %d characters; at most %d are sure to fit into a request", len(token), maxToken)
	}
	least, variety := minHexToken, map[rune]bool{}
	for _, r := range token {
		if r <= ' ' || r > unicode.MaxASCII || unicode.IsControl(r) {
			return "holds more than one word, or characters an HTTP header cannot carry"
		}
		if !strings.ContainsRune("0123456789abcdefABCDEF", r) {
			least = minToken
		}
		variety[r] = true
	}
	if len(token) < least || len(variety) < minVariety {
		return "holds a token that can be guessed: less than 128 bits"
	}
	return ""
}
