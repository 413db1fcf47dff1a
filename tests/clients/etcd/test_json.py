"""etcd's API as JSON over HTTP/1.1: Patroni, and OpenStack's services by etcd3gw, speak so."""

import base64
import http.client
import json
import socket

from harness.server import Topod

from .serving import EtcdCase, JsonCall, await_writes, etcdctl


def coded(text):
    return base64.b64encode(text.encode()).decode()


class Json(EtcdCase):

    def setUp(self):
        host, port = self.endpoints.split(',')[0].rsplit(':', 1)
        self.connection = http.client.HTTPConnection(host, int(port), timeout=180)
        self.addCleanup(self.connection.close)

    def ask(self, path, **request):
        """One call on the connection that all calls share."""
        self.connection.request('POST', f'/v3{path}', json.dumps(request))
        return self.connection.getresponse()

    def test_a_hand_written_request_may_be_followed_by_another_or_wait_for_the_end(self):
        # The timeout is below the minute after which any idle connection is closed.
        with socket.create_connection((self.connection.host, self.connection.port), 40) as link:
            answers = link.makefile('rb')
            for _ in range(2):
                link.sendall(b'GET /livez HTTP/1.1\r\nHost: topod\r\n\r\n')
                self.assertIn(b' 200 ', answers.readline())
                self.assertIn(b'ok\n', iter(answers.readline, b''))
            self.assertEqual(answers.read(), b'')

    def test_a_key_is_the_same_for_both_kinds_of_clients(self):
        put = self.ask('/kv/put', key=coded('/json/key'), value=coded('by JSON'))
        self.assertEqual(put.status, 200)
        put.read()
        self.assertEqual(etcdctl(self.endpoints, 'get', '/json/key').stdout, '/json/key\nby JSON\n')
        done = self.ask('/kv/txn', compare=[{'key': coded('/json/key'), 'target': 'VERSION',
                                             'version': 1}],
                        success=[{'request_range': {'key': coded('/json/key')}}])
        answer = json.load(done)
        self.assertTrue(answer['succeeded'], answer)
        pair = answer['responses'][0]['response_range']['kvs'][0]
        self.assertEqual(base64.b64decode(pair['value']), b'by JSON')

    def test_a_lease_keeps_a_key(self):
        lease = json.load(self.ask('/lease/grant', TTL=600))['ID']
        self.ask('/kv/put', key=coded('/json-leased'), lease=lease).read()
        renewed = json.load(self.ask('/lease/keepalive', ID=lease))['result']
        self.assertEqual((renewed['ID'], renewed['TTL']), (lease, '600'))
        shown = json.load(self.ask('/kv/lease/timetolive', ID=lease, keys=True))
        self.assertEqual(shown['keys'], [coded('/json-leased')])
        self.assertLessEqual(int(shown['TTL']), 600)
        self.ask('/lease/revoke', ID=lease).read()
        self.assertNotIn('kvs', json.load(self.ask('/kv/range', key=coded('/json-leased'))))

    def test_a_lock_is_taken_with_a_lease_of_ones_own_choice(self):
        self.assertEqual(json.load(self.ask('/lease/grant', TTL=600, ID=0xabc))['ID'], '2748')
        key = json.load(self.ask('/lock/lock', name=coded('json-lock'), lease=0xabc))['key']
        self.assertEqual(key, coded('json-lock/abc'))
        self.assertEqual(list(json.load(self.ask('/lock/unlock', key=key))), ['header'])
        self.assertNotIn('kvs', json.load(self.ask('/kv/range', key=key)))

    def test_a_watch_tells_of_each_change_at_once(self):
        watch = self.ask('/watch', create_request={'key': coded('/json-watched')})
        self.assertTrue(json.loads(watch.readline())['result']['created'])
        for value in ('one', 'two'):
            self.assertEqual(etcdctl(self.endpoints, 'put', '/json-watched', value).stdout, 'OK\n')
            event = json.loads(watch.readline())['result']['events'][0]
            self.assertEqual(base64.b64decode(event['kv']['value']).decode(), value)

    def test_metrics_say_whether_there_is_a_leader(self):
        self.connection.request('GET', '/metrics')
        page = self.connection.getresponse().read()
        self.assertIn(b'\netcd_server_has_leader 1\n', page)
        self.assertNotIn(b'topod_', page, 'a client without a certificate gets no more')

    def test_a_body_may_be_chunked(self):
        pieces = iter([b'{"key":', json.dumps(coded('/json-chunked') + '\n').encode(), b'}'])
        self.connection.request('POST', '/v3/kv/put', pieces)
        self.assertEqual(self.connection.getresponse().status, 200)
        self.assertEqual(etcdctl(self.endpoints, 'get', '/json-chunked').stdout,
                         '/json-chunked\n\n')

    def test_an_answer_that_is_too_long_has_the_status_of_resource_exhausted(self):
        for number in range(9):
            self.ask('/kv/put', key=coded(f'/json-long/{number}'), value=coded('x' * 10**6)).read()
        everything = {'key': coded('/json-long/'), 'range_end': coded('/json-long0')}
        refused = self.ask('/kv/range', **everything)
        self.assertEqual((refused.status, json.load(refused)['code']), (429, 8))
        self.assertEqual(json.load(self.ask('/kv/deleterange', **everything))['deleted'], '9')

    def test_an_error_in_a_stream_has_the_fields_of_old_and_current_gateways(self):
        with Topod() as server:
            await_writes([server])
            call = JsonCall(server.address, '/watch', create_request={'key': coded('/key')})
            self.addCleanup(call.connection.close)
            watch = call.connection.getresponse()
            self.assertTrue(json.loads(watch.readline())['result']['created'])
            server.stop()
            error = json.loads(watch.readlines()[-1])['error']
        self.assertEqual((error['code'], error['grpc_code'], error['http_code']), (14, 14, 503))

    def test_errors_have_a_status_and_a_text(self):
        refused = self.ask('/kv/put', value=coded('no key'))
        self.assertEqual(refused.status, 400)
        self.assertEqual(json.load(refused)['message'], 'etcdserver: key is not provided')
        unknown = self.ask('/cluster/nothing')
        self.assertEqual(unknown.status, 404)
        unknown.read()
        self.connection.request('GET', '/health')
        self.assertEqual(json.load(self.connection.getresponse())['health'], 'true')
