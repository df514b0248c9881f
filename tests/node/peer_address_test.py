#!/usr/bin/env python3
"""Every protocol refuses to add a member whose peer address is malformed.

usage: peer_address_test.py QUORATE QUORATE_NODE
"""
import pathlib
import subprocess
import sys
import tempfile
import unittest
import urllib.parse

import grpc

from admin_api import get, wait_until_ready
from grpc_client import GrpcCluster
from grpc_main import main

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 18900
# By a part of the error.
MALFORMED = {
    'is not a valid HOST:PORT': ['db4', 'db4:', ':7100', '[]:7100', 'db4:65536', 'db4:-1', 'db4:http'],
    'in brackets': ['::1:7100', 'http://db4:7100', 'db4:7100,db5:7100'],
    'from 1 to 65535': ['db4:0', '127.0.0.1:00'],
    'a control character': ['db 4:7100', ' db4:7100', '127.0.0.1 :7100', 'db4\r\n5 db5:7100', 'db4\t:7100', 'db4\0:7100', 'd\u00e9:7100'],
    'neither a name nor an IP address': ['4=db4:7100', 'db4/:7100', '"db4":7100', 'db..4:7100', '.:7100', '127.0.0.256:7100', '[::g]:7100',
                                         '[db4:7100', '[::1%]:7100', 'db4%lo:7100', 'x' * 64 + ':7100', 'x.' * 130 + 'x:7100'],
    'wildcard': ['0.0.0.0:7100', '[::]:7100', '[0::0]:7100'],
    'longer than': ['x' * 1000 + ':7100'],
}
WELL_FORMED = ['db4:1', 'DB-4.example.:65535', 'project_db_4:7100', '4db:7100', '127.0.0.4:7100', '[::1]:7100', '[fe80::1%eth9]:7100']


class PeerAddressTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(GrpcCluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, 1))
        self.cluster.create(NODE)
        wait_until_ready(self.cluster, 1)
        self.client = self.enterContext(self.cluster.client(1))
        self.api = self.enterContext(self.cluster.api(1))

    def refusals(self, address):
        """The error text of each protocol."""
        for command in (('CLUSTER.ADD', 2), ('CLUSTER.REPLACE', 1, 2)):
            reply = self.client(*command, address)
            self.assertTrue(reply.startswith('ERR invalid peer address: '), reply)
            yield reply
        response = get(self.cluster, 1, '/api/members/2?at=' + urllib.parse.quote(address), method='PUT')
        self.assertEqual(response.status, 400)
        yield response.text
        with self.assertRaises(grpc.RpcError) as raised:
            self.api.cluster.ChangeMembers(add=2, peer_address=address)
        self.assertEqual(raised.exception.code().name, 'INVALID_ARGUMENT')
        yield raised.exception.details()
        if '\0' not in address:
            done = subprocess.run([QUORATE, 'members', 'add', '2', address, '--at', self.cluster.place(1)],
                                  text=True, capture_output=True, check=False)
            self.assertEqual(done.returncode, 1)
            yield done.stderr

    def test_a_malformed_address_is_refused(self):
        for reason, addresses in MALFORMED.items():
            for address in addresses:
                with self.subTest(address):
                    for text in self.refusals(address):
                        self.assertIn(reason, text)
        self.assertEqual([member.id for member in self.api.cluster.Members().members], [1])

    def test_a_well_formed_address_is_accepted(self):
        """Removing a node that is no member fails after the address is checked, so the node never dials these."""
        for address in WELL_FORMED:
            with self.subTest(address):
                self.assertEqual(self.client('CLUSTER.REPLACE', 9, 2, address), self.client('CLUSTER.REPLACE', 9, 2, '127.0.0.1:7100'))
        self.assertEqual([member.id for member in self.api.cluster.Members().members], [1])
        self.assertEqual(self.client('CLUSTER.ADD', 2, f'localhost:{PORT + 12}'), 'OK')


if __name__ == '__main__':
    main()
