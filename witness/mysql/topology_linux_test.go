package mysql

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
	"github.com/interlok-ha/interlok-ha/witness"
)

func mustRead(t *testing.T, s *Store) witness.State {
	t.Helper()
	st, err := s.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func mustInit(t *testing.T, s *Store) string {
	t.Helper()
	id, err := register.Init(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// awaitOutput waits until the output of a statement contains a text.
func awaitOutput(t *testing.T, s *witnesstest.Server, statement, want string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !strings.Contains(s.Ctl(statement), want); {
		if time.Now().After(end) {
			t.Fatalf("%s returns %q, want %q", statement, s.Ctl(statement), want)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// testReplica follows a primary and a replica without read_only, from the first start to the replica's promotion. The
// account app may see whether a server is a replica, and the account plain may not.
func testReplica(t *testing.T, p product, primary *witnesstest.Server) {
	primary.Ctl("DROP TABLE IF EXISTS orders.interlok_ha_witness")
	mariaDB := p.bin == ""
	if mariaDB { // as in a new container, the table is older than the server's start
		mustRead(t, open(t, "app", primary))
		primary = primary.Restart()
	}
	replica := p.start(t, 2)
	for _, s := range []*witnesstest.Server{primary, replica} {
		s.Ctl("SET sql_log_bin = 0; CREATE USER plain; GRANT ALL ON orders.* TO plain")
	}

	t.Log("Two servers that accept writes are refused if the account cannot tell them apart.")
	grant := witnesstest.Advice(t, witnesstest.Await(t, open(t, "plain", replica, primary), "may not see"))

	t.Log("With read_only on the replica, that account needs no further right.")
	replica.Ctl("SET GLOBAL read_only = 1")
	_ = witnesstest.Await(t, open(t, "plain", replica, primary), "")
	replica.Ctl("SET GLOBAL read_only = 0")

	t.Log("A replica has no vote, and is passed over.")
	p.follow(replica, primary)
	promote := witnesstest.Advice(t, witnesstest.Await(t, open(t, "app", replica), "is a replica of 127.0.0.1"))
	id := mustInit(t, open(t, "app", replica, primary))
	original := mustRead(t, open(t, "app", primary))
	if register.Home(original) != original.Server || original.Server == "" {
		t.Fatalf("the primary has %+v", original)
	}
	primary.Ctl("CREATE DATABASE replicated")
	awaitOutput(t, replica, "SHOW DATABASES", "replicated")
	if st := mustRead(t, open(t, "plain", replica, primary)); st != original {
		t.Errorf("without the right it reads %+v, want %+v", st, original)
	}
	if st, err := open(t, "plain", replica).Read(t.Context()); err == nil && !register.IsCopy(st) {
		t.Errorf("without the right it takes the replica's %+v for the original", st)
	}

	t.Log("A register from another host is a copy, unless all other servers are seen to have other ids.")
	elsewhere := "UPDATE orders.interlok_ha_witness SET value = JSON_SET(CONVERT(value USING utf8mb4), '$.life', '%s')"
	gone := &witnesstest.Server{Addr: witnesstest.FreeAddr(t)}
	early := open(t, "app", primary, gone)
	mustRead(t, early)
	primary.Ctl(fmt.Sprintf(elsewhere, "twin/1"))
	_ = witnesstest.Await(t, early, "written on the host twin")
	for _, s := range []*Store{open(t, "app", primary), open(t, "plain", primary, replica)} {
		if st := mustRead(t, s); register.IsCopy(st) {
			t.Errorf("a new container has %+v", st)
		}
	}
	if mariaDB {
		t.Log("A table that was only rebuilt is no dump.")
		primary.Ctl("DO SLEEP(1); OPTIMIZE TABLE orders.interlok_ha_witness") // the time of a table has whole seconds
		if st := mustRead(t, open(t, "app", primary)); register.IsCopy(st) {
			t.Errorf("an optimized table has %+v", st)
		}
		t.Log("A register from another host is a copy if a dump has created its table, even if the URL has one server.")
		primary.Ctl("USE orders; RENAME TABLE interlok_ha_witness TO dump; " + Table + "; " +
			"INSERT INTO interlok_ha_witness SELECT * FROM dump; DROP TABLE dump")
		if st := mustRead(t, open(t, "app", primary)); !register.IsCopy(st) {
			t.Errorf("a loaded dump has %+v", st)
		}
	}
	if mustInit(t, early) == id {
		t.Error("the register on the new host has the id of the old one, which may still vote")
	}
	_ = witnesstest.Await(t, early, "")
	id = mustInit(t, early)
	primary.Ctl(fmt.Sprintf(elsewhere, original.Life))
	original = mustRead(t, open(t, "app", primary, gone))

	t.Log("Servers that replicate from each other have no vote, also on a connection that is open.")
	connected := open(t, "app", primary, replica)
	mustRead(t, connected)
	p.follow(primary, replica)
	_ = witnesstest.Await(t, connected, "replicate from each other")
	if _, err := connected.Read(t.Context()); err == nil || strings.Count(err.Error(), "is a replica") != 2 {
		t.Errorf("got %v, want the refusals of both servers", err)
	}

	t.Log("A server that replicates only other databases has a vote.")
	primary.Ctl(fmt.Sprintf(p.only, "orders"))
	_ = witnesstest.Await(t, open(t, "app", primary), "is a replica")
	primary.Ctl(fmt.Sprintf(p.only, "reports"))
	mustRead(t, open(t, "app", primary))
	primary.Ctl(promote)

	t.Log("A promoted replica has a copy, and the original is preferred.")
	replica.Ctl(promote)
	_ = witnesstest.Await(t, open(t, "app", replica), "the register is a copy")
	if st := mustRead(t, open(t, "app", replica, primary)); st != original {
		t.Errorf("it reads %+v, want %+v", st, original)
	}

	t.Log("Without the primary, the advice leads to a new register.")
	primary.Full(true)
	_ = witnesstest.Await(t, open(t, "plain", primary, replica), "witness init")
	primary.Kill()
	_ = witnesstest.Await(t, open(t, "plain", primary, replica), grant)
	replica.Ctl(grant)
	s := open(t, "plain", primary, replica)
	_ = witnesstest.Await(t, s, "witness init")
	if mustInit(t, s) == id {
		t.Error("the new register has the id of the old one, which may still vote")
	}
	_ = witnesstest.Await(t, s, "")
}

// TestOtherID: a server with the same id may have the original, even while it is read-only.
func TestOtherID(t *testing.T) {
	c := &conn{id: "one"}
	for other, want := range map[*conn]bool{nil: false, {}: false, {id: "one"}: false, {id: "two"}: true} {
		if got := c.hasOtherID(other, errReadOnly); got != want {
			t.Errorf("for %+v it reports %v", other, got)
		}
	}
}

// TestGroups tests servers that decide together.
func TestGroups(t *testing.T) {
	system.Test(t)
	t.Parallel()
	t.Run("Galera", testGalera)
	if os.Getenv("MYSQL_BIN") != "" {
		t.Run("group replication", testGroup)
	}
}

// testGalera: the members of a Galera cluster have one register, and a member that is cut off is left.
func testGalera(t *testing.T) {
	member := func(id int, addr, join string) *witnesstest.Server {
		s := witnesstest.MySQL(t, "", "--server-id="+strconv.Itoa(id), "--binlog-format=ROW", "--wsrep-on=ON",
			"--wsrep-retry-autocommit=0",
			"--wsrep-provider=/usr/lib/galera/libgalera_smm.so", "--wsrep-cluster-address=gcomm://"+join,
			"--wsrep-node-address="+addr, "--wsrep-sst-receive-address="+witnesstest.FreeAddr(t),
			"--wsrep-provider-options=gcache.size=4M;pc.weight="+strconv.Itoa(id)+";gmcast.listen_addr=tcp://"+addr+
				";ist.recv_addr="+witnesstest.FreeAddr(t))
		awaitOutput(t, s, "SHOW STATUS LIKE 'wsrep_local_state_comment'", "Synced")
		return s
	}
	addr := witnesstest.FreeAddr(t)
	heavy := member(2, addr, "")
	light := member(1, witnesstest.FreeAddr(t), addr)
	a, b := open(t, "app", light, heavy), open(t, "app", heavy)
	mustInit(t, a)
	if st := mustRead(t, b); st.Value == "" || register.IsCopy(st) {
		t.Fatalf("the other member has %+v", st)
	}

	for range 20 { // in each round one of the two writes can be rolled back, and has to be repeated
		var wg sync.WaitGroup
		for _, s := range []*Store{a, b} {
			wg.Go(func() {
				if _, err := s.Swap(t.Context(), "earlier", "earlier"); err != nil {
					t.Errorf("writes to both members at once: %v", err)
				}
			})
		}
		wg.Wait()
	}

	light.Ctl("SET GLOBAL wsrep_provider_options = 'gmcast.isolate=1'")
	awaitOutput(t, light, "SHOW STATUS LIKE 'wsrep_ready'", "OFF")
	_ = witnesstest.Await(t, a, "")
	if st, err := open(t, "app", light).Read(t.Context()); err == nil {
		t.Errorf("the member that is cut off answers %+v", st)
	}
}

// testGroup: the register of a replication group belongs to the group, and has no vote on a server that has left it.
func testGroup(t *testing.T) {
	const group = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"
	server := witnesstest.MySQL(t, os.Getenv("MYSQL_BIN"), "--gtid-mode=on", "--enforce-gtid-consistency",
		"--report-host=127.0.0.1", "--plugin-load-add=group_replication.so", "--group-replication-group-name="+group,
		"--group-replication-start-on-boot=off", "--group-replication-bootstrap-group=on",
		"--group-replication-local-address="+witnesstest.FreeAddr(t))
	server.Ctl("CREATE USER plain; GRANT ALL ON orders.* TO plain; START GROUP_REPLICATION")
	s := open(t, "plain", server)
	_ = witnesstest.Await(t, s, "")
	mustInit(t, s)
	if home := register.Home(mustRead(t, s)); !strings.Contains(home, group) {
		t.Errorf("the register belongs to %s", home)
	}
	server.Ctl("STOP GROUP_REPLICATION; SET GLOBAL read_only = 0")
	_ = witnesstest.Await(t, s, "not in the majority")
	server.Ctl("UNINSTALL PLUGIN group_replication")
	_ = witnesstest.Await(t, s, "the register is a copy")
}
