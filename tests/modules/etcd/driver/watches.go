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
