"""Any call of etcd's API over gRPC or over the JSON gateway, with the same requests and responses.

Messages are dictionaries with the field names of proto/etcd.proto. Each call has its own TLS
connection. Debian's Python has no gRPC, so this module frames it, and libnghttp2 decodes headers.
"""

import base64
import ctypes
import http.client
import json
import pathlib
import re
import socket
import struct
import urllib.parse
from typing import NamedTuple

from harness.wire import DEADLINE

OK, NOT_FOUND, PERMISSION_DENIED = 0, 5, 7


class Method(NamedTuple):
    path: str  # None if gRPC lacks the method
    route: str  # None if the gateway lacks it
    request: str
    response: str


def _method(service, name, route, request=None, response=None):
    return name, Method(service and f'/{service}/{name}', route, f'{request or name}Request',
                        f'{response or request or name}Response')


KV, LEASE, MAINTENANCE = 'etcdserverpb.KV', 'etcdserverpb.Lease', 'etcdserverpb.Maintenance'
ELECTION, ONLY_HEADER = 'v3electionpb.Election', 'LeaseRevoke'
METHODS = dict([
    _method(KV, 'Range', 'kv/range'),
    _method(KV, 'RangeStream', None, 'Range', 'RangeStream'),
    _method(KV, 'Put', 'kv/put'),
    _method(KV, 'DeleteRange', 'kv/deleterange'),
    _method(KV, 'Txn', 'kv/txn'),
    _method(KV, 'Compact', 'kv/compaction', 'Compaction', ONLY_HEADER),
    _method('etcdserverpb.Watch', 'Watch', 'watch'),
    _method(LEASE, 'LeaseGrant', 'lease/grant'),
    _method(LEASE, 'LeaseRevoke', 'lease/revoke'),
    _method(LEASE, 'LeaseKeepAlive', 'lease/keepalive'),
    _method(LEASE, 'LeaseTimeToLive', 'lease/timetolive'),
    _method(LEASE, 'LeaseLeases', 'lease/leases'),
    _method('v3lockpb.Lock', 'Lock', 'lock/lock'),
    _method('v3lockpb.Lock', 'Unlock', 'lock/unlock', response='DeleteRange'),
    _method(ELECTION, 'Campaign', 'election/campaign'),
    _method(ELECTION, 'Proclaim', 'election/proclaim', response=ONLY_HEADER),
    _method(ELECTION, 'Resign', 'election/resign', response=ONLY_HEADER),
    _method(ELECTION, 'Leader', 'election/leader'),
    _method(ELECTION, 'Observe', 'election/observe', 'Leader'),
    _method('etcdserverpb.Cluster', 'MemberList', 'cluster/member/list'),
    _method(MAINTENANCE, 'Status', 'maintenance/status'),
    _method(MAINTENANCE, 'Alarm', 'maintenance/alarm'),
    _method(MAINTENANCE, 'MoveLeader', 'maintenance/transfer-leadership'),
    _method(MAINTENANCE, 'Defragment', 'maintenance/defragment', 'Status', ONLY_HEADER),
    _method(MAINTENANCE, 'Snapshot', 'maintenance/snapshot'),
    _method(None, 'History', 'topod/history'),
    _method('etcdserverpb.Auth', 'UserList', 'auth/user/list', 'Status', ONLY_HEADER),
    ('Heartbeats', Method('/topod.Proxy/Heartbeats', None, 'StatusRequest', 'ProxyHeartbeat')),
    # Only the first field of these two responses is the same.
    ('Health', Method('/grpc.health.v1.Health/Check', None, 'StatusRequest', 'ProxyHeartbeat')),
])


class Field(NamedTuple):
    is_repeated: bool
    type: str
    name: str
    number: int


def _read_schema():
    text = (pathlib.Path(__file__).parents[3] / 'proto/etcd.proto').read_text()
    return {message: [Field(bool(repeated), kind, name, int(number))
                      for repeated, kind, name, number
                      in re.findall(r'(?m)^ +(repeated )?(\w+) (\w+) = (\d+)', body)]
            for message, body in re.findall(r'(?ms)^message (\w+) {(}|.*?^})', text)}


SCHEMA = _read_schema()


def _varint(number):
    number &= (1 << 64) - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _take_varint(data):
    number = shift = 0
    while True:
        byte = data.pop(0)
        number |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return number - (1 << 64) if number >> 63 else number


def encode(kind, message):
    fields = {field.name: field for field in SCHEMA[kind]}
    data = b''
    for name, values in message.items():
        field = fields[name]
        for value in values if field.is_repeated else [values]:
            if isinstance(value, int):
                data += _varint(field.number << 3) + _varint(value)
                continue
            value = encode(field.type, value) if isinstance(value, dict) else value
            data += _varint(field.number << 3 | 2) + _varint(len(value)) + value
    return data


def _decode(kind, data):
    fields = {field.number: field for field in SCHEMA[kind]}
    data, message = bytearray(data), {}
    while data:
        number, wire_type = divmod(_take_varint(data), 8)
        field = fields[number]
        value = 8 if wire_type == 1 else _take_varint(data)
        if wire_type != 0:
            value, data = bytes(data[:value]), data[value:]
            value = _decode(field.type, value) if field.type in SCHEMA else value
        message[field.name] = message.get(field.name, []) + [value] if field.is_repeated else value
    return message


def _from_json(kind, value):
    if isinstance(value, list):
        return [_from_json(kind, one) for one in value]
    if kind in SCHEMA:
        fields = {field.name.replace('_', ''): field for field in SCHEMA[kind]}
        named = ((fields[key.lower().replace('_', '')], one) for key, one in value.items())
        return {field.name: _from_json(field.type, one) for field, one in named}
    if kind == 'bytes':
        return base64.b64decode(value)
    return value.encode() if kind == 'string' else int(value) if 'int' in kind else value


class Call:
    """Iterating yields the responses. Then `code` and `text` are the final status, if one came."""

    code = text = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class JsonCall(Call):

    def __init__(self, host, port, context, method, *requests):
        self._method = METHODS[method]
        self._connection = http.client.HTTPSConnection(host, port, timeout=DEADLINE,
                                                       context=context)
        self._response = None
        body = '\n'.join(json.dumps(one, default=lambda data: base64.b64encode(data).decode())
                         for one in requests)
        try:
            self._connection.request('POST', f'/v3/{self._method.route}', body)
        except OSError:
            self.close()
            raise

    def __iter__(self):
        self._response = self._response or self._connection.getresponse()
        for line in self._response:
            message = json.loads(line)
            if self._response.status != 200 or 'error' in message:
                status = message['error'] if isinstance(message.get('error'), dict) else message
                self.code = status.get('code', status.get('grpc_code'))
                self.text = status['message']
                return
            yield _from_json(self._method.response, message.get('result', message))
        self.code = OK

    def close(self):
        if self._response:
            self._response.close()
        self._connection.close()


class _HeaderField(ctypes.Structure):
    _fields_ = [('name', ctypes.c_void_p), ('value', ctypes.c_void_p),
                ('name_size', ctypes.c_size_t), ('value_size', ctypes.c_size_t),
                ('flags', ctypes.c_uint8)]


class GrpcCall(Call):
    """A request may also be given as bytes. The context must ask for the protocol h2."""

    DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
    END_STREAM, END_HEADERS = 1, 4
    WINDOW = 1 << 30
    _nghttp2 = ctypes.CDLL('libnghttp2.so.14')

    def __init__(self, host, port, context, method, *requests):
        self._method = METHODS[method]
        self._socket = context.wrap_socket(socket.create_connection((host, port), DEADLINE),
                                           server_hostname=host)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._file = self._socket.makefile('rb')
        self._unread = b''
        self._inflater = ctypes.c_void_p()
        self._nghttp2.nghttp2_hd_inflate_new(ctypes.byref(self._inflater))
        headers = {':method': 'POST', ':scheme': 'https', ':authority': host,
                   ':path': self._method.path, 'content-type': 'application/grpc', 'te': 'trailers'}
        block = b''.join(b'\0%c%s%c%s' % (len(name), name.encode(), len(value), value.encode())
                         for name, value in headers.items())
        messages = (one if isinstance(one, bytes) else encode(self._method.request, one)
                    for one in requests)
        body = b''.join(struct.pack('>BI', 0, len(one)) + one for one in messages)
        frames = ((self.SETTINGS, 0, 0, struct.pack('>HI', 4, self.WINDOW)),
                  (self.WINDOW_UPDATE, 0, 0, struct.pack('>I', self.WINDOW)),
                  (self.HEADERS, self.END_HEADERS, 1, block), (self.DATA, self.END_STREAM, 1, body))
        try:
            self._socket.sendall(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' + b''.join(
                struct.pack('>IBI', len(data) << 8 | kind, flags, stream) + data
                for kind, flags, stream, data in frames))
        except OSError:
            self.close()
            raise

    def __iter__(self):
        while True:
            size = int.from_bytes(self._unread[1:5], 'big')
            if len(self._unread) >= 5 + size:
                message, self._unread = self._unread[5:5 + size], self._unread[5 + size:]
                yield _decode(self._method.response, message)
            elif self.code is None:
                self._read_frame()
            else:
                return

    def _read_frame(self):
        header = self._file.read(9)
        if len(header) < 9:
            raise ConnectionError('the server has closed the connection')
        size, kind = divmod(int.from_bytes(header[:4], 'big'), 256)
        payload = self._file.read(size)
        if kind == self.DATA:
            self._unread += payload
        elif kind == self.HEADERS and 'grpc-status' in (headers := self._inflate(payload)):
            self.code = int(headers['grpc-status'])
            self.text = urllib.parse.unquote(headers.get('grpc-message', ''))

    def _inflate(self, block):
        is_final, has_field = 1, 2
        headers, field, flags = {}, _HeaderField(), ctypes.c_int()
        while not flags.value & is_final:
            taken = self._nghttp2.nghttp2_hd_inflate_hd2(
                self._inflater, ctypes.byref(field), ctypes.byref(flags), block,
                ctypes.c_size_t(len(block)), 1)
            assert taken >= 0, 'the headers cannot be decoded'
            block = block[taken:]
            if flags.value & has_field:
                name = ctypes.string_at(field.name, field.name_size).decode()
                headers[name] = ctypes.string_at(field.value, field.value_size).decode()
        self._nghttp2.nghttp2_hd_inflate_end_headers(self._inflater)
        return headers

    def close(self):
        self._nghttp2.nghttp2_hd_inflate_del(self._inflater)
        self._file.close()
        self._socket.close()
