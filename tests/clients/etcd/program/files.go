package main

import (
	"fmt"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
)

func isNew(key string) clientv3.Cmp { return clientv3.Compare(clientv3.Version(key), "=", 0) }

func hasVersion(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

// create returns the version of the new file, or 0 if it exists.
func create(client *clientv3.Client, key, value string) int64 {
	answer, err := client.Txn(soon()).If(isNew(key)).Then(clientv3.OpPut(key, value)).Commit()
	tap.Must(err, "create "+key)
	if !answer.Succeeded {
		return 0
	}
	return answer.Header.Revision
}

func get(client *clientv3.Client, key string, options ...clientv3.OpOption) *clientv3.GetResponse {
	answer, err := client.Get(soon(), key, options...)
	tap.Must(err, "get "+key)
	tap.Check(answer.Header != nil && answer.Header.Revision > 0, "the answer for %s has a revision", key)
	return answer
}

func names(answer *clientv3.GetResponse) string {
	found := ""
	for _, file := range answer.Kvs {
		found += string(file.Key) + " "
	}
	return found
}

func checkDirectories(endpoints string) {
	client := connect(endpoints)
	for _, name := range []string{"top/b/x", "top/a-b", "top/a/x", "toplevel/x", "top/a"} {
		create(client, "/directories/"+name, name)
	}
	prefix := clientv3.WithPrefix()
	tap.Equal("/directories/top/a /directories/top/a-b /directories/top/a/x /directories/top/b/x "+
		"/directories/toplevel/x ", names(get(client, "/directories/top", prefix)), "a list in the order of bytes")
	byKey := clientv3.WithSort(clientv3.SortByKey, clientv3.SortAscend)
	directory := get(client, "/directories/top/", prefix, byKey, clientv3.WithKeysOnly())
	tap.Equal(4, len(directory.Kvs), "number of files in a directory")
	tap.Equal("", string(directory.Kvs[0].Value), "a value that was not asked for")
	newest := get(client, "/directories/", prefix,
		clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend), clientv3.WithLimit(1))
	tap.Equal("/directories/top/a ", names(newest), "the newest file")
	tap.Equal(int64(5), newest.Count, "the number of all, with a limit")
	tap.Check(newest.More, "there are more than the limit")

	deleted, err := client.Delete(soon(), "/directories/top/b/x")
	tap.Must(err, "delete")
	tap.Equal(int64(1), deleted.Deleted, "number of files deleted")
	tap.Equal(0, len(get(client, "/directories/top/b", prefix).Kvs), "number of directories without files")
	deleted, err = client.Delete(soon(), "/directories/", prefix)
	tap.Must(err, "delete all")
	tap.Equal(int64(4), deleted.Deleted, "number of files below a directory")

	const tablets = 300
	for i := 0; i < tablets; i++ {
		create(client, fmt.Sprintf("/directories/tablets/%03d/Tablet", i), "tablet")
	}
	tap.Equal(tablets, len(get(client, "/directories/tablets", prefix).Kvs), "number of tablets in one answer")
}
