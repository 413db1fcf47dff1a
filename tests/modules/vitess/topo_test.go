// Package vitess runs Vitess's own test suite for topology servers against a running server.
package vitess

import (
	"flag"
	"fmt"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	topodatapb "vitess.io/vitess/go/vt/proto/topodata"
	"vitess.io/vitess/go/vt/topo"
	_ "vitess.io/vitess/go/vt/topo/etcd2topo"
	"vitess.io/vitess/go/vt/topo/test"
	_ "vitess.io/vitess/go/vt/topo/zk2topo"
)

var (
	plugin  = flag.String("plugin", "etcd2", "the plug-in: etcd2 or zk2")
	servers = flag.String("servers", "", "the addresses of the servers")
	root    = flag.String("root", "/suite", "an unused path")
)

// The zk2 plug-in does not implement these calls, and their checks would skip the whole suite.
var unimplemented = map[string][]string{"zk2": {"checkList", "checkWatchRecursive"}}

// The suite assumes that a contender has joined a lock's queue after this pause of 10 ms, and then
// cancels it. Two replicated writes can take longer, and the cancellation would race with them.
//
//go:linkname timeUntilLockIsTaken vitess.io/vitess/go/vt/topo/test.timeUntilLockIsTaken
var timeUntilLockIsTaken time.Duration

func TestTopoServer(t *testing.T) {
	timeUntilLockIsTaken = time.Second
	topologies := 0
	newTopology := func() *topo.Server {
		topologies++
		prefix := fmt.Sprintf("%s/%d", *root, topologies)
		server, err := topo.OpenServer(*plugin, *servers, prefix+"/global")
		if err != nil {
			t.Fatalf("cannot open the global topology: %v", err)
		}
		cell := &topodatapb.CellInfo{ServerAddress: *servers, Root: prefix + "/cell"}
		if err := server.CreateCellInfo(t.Context(), test.LocalCellName, cell); err != nil {
			t.Fatalf("cannot create the cell: %v", err)
		}
		return server
	}
	test.TopoServerTestSuite(t, t.Context(), newTopology, unimplemented[*plugin])
}
