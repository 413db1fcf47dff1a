package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	defaultWindow = 65535
	maxFrameBytes = 16384
	prefixBytes   = 5 // A compression flag and a length precede each message.
)

// A channel is a gRPC connection that costs far less than grpc-go's. It decodes no headers, so a
// call has failed if it ends without a message.
type channel struct {
	connection net.Conn
	window     int
	ended      chan struct{}

	mutex        sync.Mutex
	hasCredit    *sync.Cond
	out, headers bytes.Buffer
	framer       *http2.Framer
	encoder      *hpack.Encoder
	streams      map[uint32]*stream // nil once the connection has ended
	nextID       uint32
	peerWindow   int // of each stream
	flow
}

// A flow counts the bytes for which no window update has been exchanged yet.
type flow struct{ sent, received int }

type stream struct {
	id uint32
	// handle gets each message, and then nil. It must not block.
	handle  func(message []byte)
	partial []byte // the prefix, and what is kept of the message
	missing int    // of the prefix, and then of the message
	flow
}

func newChannel(connection net.Conn, window int) (*channel, error) {
	c := &channel{connection: secure(connection, "h2"), window: window, nextID: 1,
		ended: make(chan struct{}), streams: map[uint32]*stream{}, peerWindow: defaultWindow}
	c.hasCredit = sync.NewCond(&c.mutex)
	c.framer, c.encoder = http2.NewFramer(&c.out, nil), hpack.NewEncoder(&c.headers)
	c.out.WriteString(http2.ClientPreface)
	c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(window)})
	if window > defaultWindow {
		c.framer.WriteWindowUpdate(0, uint32(window-defaultWindow))
	}
	if _, err := c.out.WriteTo(c.connection); err != nil {
		return nil, err
	}
	go c.receive()
	return c, nil
}

func (c *channel) flush() {
	if _, err := c.out.WriteTo(c.connection); err != nil {
		c.close()
	}
}

func (c *channel) close()    { c.connection.Close() }
func (c *channel) awaitEnd() { <-c.ended }

// begin starts a call and sends its messages. If isLast is set, no more will follow.
func (c *channel) begin(method string, isLast bool, handle func([]byte), messages ...[]byte) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.streams == nil {
		handle(nil)
		return
	}
	s := &stream{id: c.nextID, handle: handle, missing: prefixBytes}
	c.streams[s.id] = s
	c.nextID += 2
	c.headers.Reset()
	for _, header := range [][2]string{{":method", "POST"}, {":scheme", "https"}, {":path", method},
		{":authority", "topod"}, {"content-type", "application/grpc"}, {"te", "trailers"}} {
		c.encoder.WriteField(hpack.HeaderField{Name: header[0], Value: header[1]})
	}
	c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, EndHeaders: true,
		BlockFragment: c.headers.Bytes()})
	var body []byte
	for _, message := range messages {
		body = jute(append(body, 0), message)
	}
	for len(body) > 0 && c.streams[s.id] != nil {
		size := min(len(body), maxFrameBytes, defaultWindow-c.sent, c.peerWindow-s.sent)
		if size <= 0 {
			c.flush()
			c.hasCredit.Wait()
			continue
		}
		c.framer.WriteData(s.id, isLast && size == len(body), body[:size])
		body, c.sent, s.sent = body[size:], c.sent+size, s.sent+size
	}
	c.flush()
}

// queue returns a handler that passes messages to a Go channel while there is room.
func queue(capacity int) (chan []byte, func([]byte)) {
	messages := make(chan []byte, capacity)
	return messages, func(message []byte) {
		if message == nil {
			close(messages)
		} else if len(messages) < capacity {
			messages <- message
		}
	}
}

func (c *channel) call(method string, request []byte) ([]byte, error) {
	answers, handle := queue(1)
	c.begin(method, true, handle, request)
	if answer := <-answers; answer != nil {
		return answer, nil
	}
	return nil, errRefused
}

func (c *channel) receive() {
	for c.receiveFrame() == nil {
	}
	c.close()
	c.mutex.Lock()
	defer c.mutex.Unlock()
	close(c.ended)
	for _, s := range c.streams {
		s.handle(nil)
	}
	c.streams = nil
	c.hasCredit.Broadcast()
}

var frameBuffers = sync.Pool{New: func() any { return new([maxFrameBytes]byte) }}

func (c *channel) receiveFrame() error {
	header, err := http2.ReadFrameHeader(c.connection)
	if err != nil {
		return err
	}
	buffer := frameBuffers.Get().(*[maxFrameBytes]byte)
	defer frameBuffers.Put(buffer)
	payload := buffer[:header.Length]
	if _, err := io.ReadFull(c.connection, payload); err != nil {
		return err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	s, kind := c.streams[header.StreamID], header.Type
	switch {
	case kind == http2.FrameGoAway:
		return errClosed
	case kind == http2.FramePing && !header.Flags.Has(http2.FlagPingAck):
		c.framer.WritePing(true, [8]byte(payload))
	case kind == http2.FrameSettings && !header.Flags.Has(http2.FlagSettingsAck):
		for ; len(payload) > 0; payload = payload[6:] {
			if http2.SettingID(binary.BigEndian.Uint16(payload)) == http2.SettingInitialWindowSize {
				c.peerWindow = intAt(payload, 2)
			}
		}
		c.framer.WriteSettingsAck()
	case kind == http2.FrameWindowUpdate && header.StreamID == 0:
		c.sent -= intAt(payload, 0)
	case s == nil:
	case kind == http2.FrameWindowUpdate:
		s.sent -= intAt(payload, 0)
	case kind == http2.FrameData:
		c.consume(0, &c.flow, len(payload))
		c.consume(s.id, &s.flow, len(payload))
		s.take(payload)
	case kind == http2.FrameRSTStream || header.Flags.Has(http2.FlagHeadersEndStream):
		delete(c.streams, s.id)
		s.handle(nil)
	}
	c.hasCredit.Broadcast()
	c.flush()
	return nil
}

// consume sends a window update when half of the window is used, as nghttp2 does.
func (c *channel) consume(id uint32, f *flow, size int) {
	if f.received += size; f.received >= c.window/2 {
		c.framer.WriteWindowUpdate(id, uint32(f.received))
		f.received = 0
	}
}

func (s *stream) take(data []byte) {
	for len(data) > 0 {
		size := min(len(data), s.missing)
		s.partial = append(s.partial, data[:min(size, keptBytes-len(s.partial))]...)
		data, s.missing = data[size:], s.missing-size
		if len(s.partial) == prefixBytes {
			s.missing = intAt(s.partial, 1)
		}
		if s.missing == 0 {
			s.handle(s.partial[prefixBytes:])
			s.partial, s.missing = nil, prefixBytes
		}
	}
}

// lookUp follows field numbers into a protobuf message, whose end may be cut off. It returns the
// value of a number, the length of any other field, or 0 if the field is absent.
func lookUp(message []byte, fields ...protowire.Number) int64 {
	for {
		field, kind, size := protowire.ConsumeTag(message)
		if size < 0 {
			return 0
		}
		message = message[size:]
		value, size := protowire.ConsumeVarint(message)
		if kind == protowire.Fixed64Type {
			value, size = protowire.ConsumeFixed64(message)
		}
		if size < 0 || field == fields[0] && len(fields) == 1 {
			return int64(value)
		}
		message = message[size:]
		if kind == protowire.BytesType {
			size = min(int(value), len(message))
			if field == fields[0] {
				return lookUp(message[:size], fields[1:]...)
			}
			message = message[size:]
		}
	}
}
