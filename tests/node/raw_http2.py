"""An HTTP/2 client that sends whatever frames a test wants, and reads only when the test asks it to."""
import collections
import ctypes
import socket
import struct

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4
MAX_FRAME_BYTES = 16384
MAX_WINDOW = 2**31 - 1
PREFACE = b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'

Frame = collections.namedtuple('Frame', 'type flags stream payload')
nghttp2 = ctypes.CDLL('libnghttp2.so.14')


def frame(kind, flags, stream, payload=b''):
    return len(payload).to_bytes(3, 'big') + struct.pack('>BBI', kind, flags, stream) + payload


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, content):
    """A protobuf field of bytes, or a nested message."""
    return varint(number << 3 | 2) + varint(len(content)) + content


def message(body, flag=0):
    return struct.pack('>BI', flag, len(body)) + body


def literal(name, value):
    """A header without compression."""
    texts = (name.encode(), value.encode())
    return b'\0' + b''.join((bytes([len(text)]) if len(text) < 127 else b'\x7f' + varint(len(text) - 127)) + text for text in texts)


def header_block(path, headers=None):
    usual = {':method': 'POST', ':scheme': 'http', ':path': path, ':authority': 'node', 'content-type': 'application/grpc'}
    return b''.join(literal(*header) for header in {**usual, **(headers or {})}.items())


def data_frames(stream, body, ends=True):
    starts = range(0, max(len(body), 1), MAX_FRAME_BYTES)
    return [frame(DATA, END_STREAM if ends and at == starts[-1] else 0, stream, body[at:at + MAX_FRAME_BYTES]) for at in starts]


def call(stream, path, body, headers=None, ends=True):
    return frame(HEADERS, END_HEADERS, stream, header_block(path, headers)) + b''.join(data_frames(stream, body, ends))


class HeaderDecoder:
    """libnghttp2's, which the node needs anyway."""

    class Header(ctypes.Structure):
        _fields_ = [('name', ctypes.c_void_p), ('value', ctypes.c_void_p), ('name_size', ctypes.c_size_t),
                    ('value_size', ctypes.c_size_t), ('flags', ctypes.c_uint8)]

    def __init__(self):
        self.inflater = ctypes.c_void_p()
        assert nghttp2.nghttp2_hd_inflate_new(ctypes.byref(self.inflater)) == 0

    def decode(self, block):
        is_final, has_header = 1, 2
        headers, header, flags = {}, self.Header(), ctypes.c_int()
        while not flags.value & is_final:
            used = nghttp2.nghttp2_hd_inflate_hd2(self.inflater, ctypes.byref(header), ctypes.byref(flags), block,
                                                  ctypes.c_size_t(len(block)), 1)
            assert used >= 0, block
            if flags.value & has_header:
                name, value = ctypes.string_at(header.name, header.name_size), ctypes.string_at(header.value, header.value_size)
                headers[name.decode()] = value.decode()
            block = block[used:]
        nghttp2.nghttp2_hd_inflate_end_headers(self.inflater)
        return headers


class Connection:
    """`window`: how many bytes of responses the node may send, on each stream and in all."""

    def __init__(self, address, window=MAX_WINDOW):
        host, port = address.split(':')
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile('rb')
        self.decoder = HeaderDecoder()
        more = frame(WINDOW_UPDATE, 0, 0, struct.pack('>I', window - 65535)) if window > 65535 else b''
        self.send(PREFACE + frame(SETTINGS, 0, 0, struct.pack('>HI', 4, window)) + more)
        assert self.read().type == SETTINGS
        self.send(frame(SETTINGS, 1, 0))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, data):
        """False: the node has closed the connection."""
        try:
            self.socket.sendall(data)
        except ConnectionError:
            return False
        return True

    def read(self):
        """The next frame, with decoded headers; None at the end of the connection."""
        try:
            head = self.input.read(9)
            payload = self.input.read(int.from_bytes(head[:3], 'big'))
        except ConnectionError:
            return None
        if len(head) < 9 or len(payload) < int.from_bytes(head[:3], 'big'):
            return None
        kind, flags, stream = struct.unpack('>BBI', head[3:])
        return Frame(kind, flags, stream, self.decoder.decode(payload) if kind == HEADERS else payload)

    def frames(self):
        return iter(self.read, None)

    def ending(self, stream):
        """The stream's trailers, or 'reset', 'goaway' or 'closed'."""
        for one in self.frames():
            if one.type == HEADERS and one.stream == stream and one.flags & END_STREAM:
                return one.payload
            if one.type == GOAWAY or (one.type == RST_STREAM and one.stream == stream):
                return 'goaway' if one.type == GOAWAY else 'reset'
        return 'closed'

    def sync(self):
        """Returns the frames before the reply to a ping. The node has then received everything that was sent before."""
        self.send(frame(PING, 0, 0, b'8 bytes.'))
        before = []
        for one in self.frames():
            if one.type == PING:
                return before
            before.append(one)
        raise ConnectionError('the node closed the connection')

    def upload(self, stream, path, body):
        """Makes a call within the node's flow-control windows, and returns its `ending`."""
        self.send(frame(HEADERS, END_HEADERS, stream, header_block(path)))
        for number, data in enumerate(data_frames(stream, body)):
            # A quarter of the stream's window, which the node opens as fast as it reads.
            for one in self.sync() if number % 16 == 15 else ():
                if one.type == HEADERS and one.stream == stream and one.flags & END_STREAM:
                    return one.payload
            self.send(data)
        return self.ending(stream)
