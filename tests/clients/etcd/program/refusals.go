package main

import (
	"bytes"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func refused(err error, code codes.Code, text, what string) {
	got, _ := status.FromError(err)
	if known, ok := err.(rpctypes.EtcdError); ok {
		got = status.New(known.Code(), known.Error())
	}
	tap.Check(err != nil && got.Code() == code && strings.Contains(got.Message(), text),
		"%s: %v, %s (got %v)", what, code, text, err)
}

func checkRefusals(endpoints string) {
	client := connect(endpoints)
	_, err := client.Put(soon(), "", "x")
	tap.Error(rpctypes.ErrEmptyKey, err, "no key")
	_, err = client.Put(soon(), "/refusals/long", string(make([]byte, 1_600_000)))
	tap.Error(rpctypes.ErrRequestTooLarge, err, "a value that is too long")
	_, err = client.Put(soon(), "/refusals/x", "x", clientv3.WithLease(12345))
	tap.Error(rpctypes.ErrLeaseNotFound, err, "a lease that nobody has granted")
	_, err = client.Txn(soon()).Then(clientv3.OpPut("/refusals/x", "1"), clientv3.OpPut("/refusals/x", "2")).Commit()
	tap.Error(rpctypes.ErrDuplicateKey, err, "a key that is put twice")
	_, err = client.Grant(soon(), 1<<40)
	tap.Error(rpctypes.ErrLeaseTTLTooLarge, err, "a lease of centuries")

	_, err = client.MemberAdd(soon(), []string{"http://" + client.Endpoints()[0]})
	refused(err, codes.Unimplemented, "topoctl member", "MemberAdd")
	snapshot, err := client.Snapshot(soon())
	if err == nil {
		_, err = new(bytes.Buffer).ReadFrom(snapshot)
	}
	refused(err, codes.PermissionDenied, "NAME --backup", "Snapshot")
	_, err = client.UserGet(soon(), "root")
	refused(err, codes.FailedPrecondition, "authentication is not enabled", "UserGet")
}
