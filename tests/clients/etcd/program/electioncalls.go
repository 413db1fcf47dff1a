package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	epb "go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// electionCalls reaches the Election service through one protocol. Each response is returned as
// JSON, and so is each error.
type electionCalls interface {
	call(ctx context.Context, method string, request interface{}) []byte
	// observe sends each response to the channel, until the stream ends.
	observe(ctx context.Context, name string, responses chan<- []byte)
}

func toJSON(value interface{}) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	tap.Must(encoder.Encode(value), "encode JSON")
	return bytes.TrimSpace(text.Bytes())
}

func errorJSON(err error) []byte {
	return toJSON(map[string]interface{}{"code": status.Code(err), "message": status.Convert(err).Message()})
}

type overGRPC struct{ client *clientv3.Client }

func (c overGRPC) call(ctx context.Context, method string, request interface{}) []byte {
	response := map[string]interface{}{
		"Campaign": &epb.CampaignResponse{}, "Proclaim": &epb.ProclaimResponse{},
		"Resign": &epb.ResignResponse{}, "Leader": &epb.LeaderResponse{}}[method]
	err := c.client.ActiveConnection().Invoke(ctx, "/v3electionpb.Election/"+method, request, response,
		grpc.WaitForReady(true))
	if err != nil {
		return errorJSON(err)
	}
	return toJSON(response)
}

func (c overGRPC) observe(ctx context.Context, name string, responses chan<- []byte) {
	stream, err := epb.NewElectionClient(c.client.ActiveConnection()).Observe(ctx,
		&epb.LeaderRequest{Name: []byte(name)}, grpc.WaitForReady(true))
	for err == nil {
		var response *epb.LeaderResponse
		if response, err = stream.Recv(); err == nil {
			responses <- toJSON(response)
		}
	}
	responses <- errorJSON(err)
}

type overJSON struct{ address string }

var httpClient = &http.Client{Transport: &http.Transport{}} // This transport uses no proxy.

func (c overJSON) post(ctx context.Context, method string, request interface{}) (*http.Response, error) {
	url := "http://" + c.address + "/v3/election/" + strings.ToLower(method)
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(toJSON(request)))
	tap.Must(err, "make an HTTP request")
	return httpClient.Do(post)
}

func (c overJSON) call(ctx context.Context, method string, request interface{}) []byte {
	response, err := c.post(ctx, method, request)
	if err != nil {
		return errorJSON(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return errorJSON(err)
	}
	return toJSON(map[string]interface{}{"status": response.StatusCode, "body": json.RawMessage(body)})
}

func (c overJSON) observe(ctx context.Context, name string, responses chan<- []byte) {
	response, err := c.post(ctx, "Observe", &epb.LeaderRequest{Name: []byte(name)})
	if err == nil {
		defer response.Body.Close()
		for decoder := json.NewDecoder(response.Body); err == nil; {
			var one json.RawMessage
			if err = decoder.Decode(&one); err == nil {
				responses <- one
			}
		}
	}
	responses <- errorJSON(err)
}

// comparableJSON replaces what differs between two servers, but keeps all field names and types.
// The header's revision is masked unless withHeader is set.
func (s *side) comparableJSON(response []byte, withHeader bool) string {
	decoder := json.NewDecoder(bytes.NewReader(response))
	decoder.UseNumber()
	var root interface{}
	tap.Must(decoder.Decode(&root), "decode "+string(response))
	var replace func(node interface{})
	replace = func(node interface{}) {
		fields, _ := node.(map[string]interface{})
		for name, value := range fields {
			switch {
			case name == "cluster_id" || name == "member_id" || name == "raft_term" ||
				name == "revision" && !withHeader:
				fields[name] = fmt.Sprintf("a %T", value)
			case name == "rev" || strings.HasSuffix(name, "revision"):
				revision, _ := strconv.ParseInt(fmt.Sprint(value), 10, 64)
				fields[name] = fmt.Sprintf("step %s as a %T", s.name(revision), value)
			default:
				replace(value)
			}
		}
	}
	replace(root)
	return string(toJSON(root))
}
