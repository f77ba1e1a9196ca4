"""The SDK for JavaScript uploads a file in chunks of 64 KiB, each after a line with its size.

moto copies all earlier chunks for each new one. On a busy machine, the upload of a large snapshot then times out.
"""

import io

from moto.s3.responses import S3Response


def install() -> None:
    def decode(self, body: io.BufferedIOBase | bytes) -> bytes:
        if not body:
            return b""

        stream = io.BytesIO(body) if isinstance(body, bytes) else body
        chunks = []
        while size := int(stream.readline(), 16):
            chunks.append(stream.read(size))
            stream.readline()
        return b"".join(chunks)

    S3Response._handle_encoded_body = decode
