package main

import (
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// watch returns when the server has created the watch.
func (d *driver) watch(key string, option clientv3.OpOption) error {
	d.watched = d.client.Watch(ctx, key, option, clientv3.WithCreatedNotify())
	if response := <-d.watched; !response.Created {
		return fmt.Errorf("the watch was not created: %v", response.Err())
	}
	return nil
}

func (d *driver) nextEvent() (string, error) {
	for len(d.events) == 0 {
		response, isOpen := <-d.watched
		if !isOpen || response.Err() != nil {
			return "", fmt.Errorf("the watch has ended: %v", response.Err())
		}
		d.events = response.Events
	}
	event := d.events[0]
	d.events = d.events[1:]
	text := fmt.Sprintf("%s %s=%s", event.Type, event.Kv.Key, event.Kv.Value)
	if event.PrevKv != nil {
		text += fmt.Sprintf(", was %s", event.PrevKv.Value)
	}
	return text, nil
}

// awaitVersion follows the events of one new key up to this version, and says how that ended.
func (d *driver) awaitVersion(last string) string {
	var version int64
	for response := range d.watched {
		if response.CompactRevision != 0 {
			return "compacted"
		}
		for _, event := range response.Events {
			if version++; event.Kv.Version != version {
				return fmt.Sprintf("skipped version %d", version)
			}
		}
		if fmt.Sprint(version) == last {
			return "complete"
		}
	}
	return "closed"
}
