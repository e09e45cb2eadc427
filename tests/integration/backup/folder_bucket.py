"""A mock bucket whose objects a test can inspect as files."""

import hashlib
import os
import re
import time
from urllib.parse import parse_qs, urlsplit

from s3_servers import MockServer, s3_error

URL = "s3://flotilla/nightly"


class FolderBucket(MockServer):
    """Serves a directory as a bucket. If fault(request) returns a response, that is sent."""

    def __init__(self, root):
        super().__init__(lambda request: self.fault(request) or self.serve(request))
        self.root, self.folder = root, root / "nightly"
        self.fault = lambda _: None

    def listing(self, query):
        """Pages of three keys, in descending order."""
        found = (self.root / query["prefix"][0]).rglob("*")
        paths = sorted(filter(os.path.isfile, found), reverse=True)
        end = int(query.get("continuation-token", [0])[0]) + 3
        text = f"<IsTruncated>{str(end < len(paths)).lower()}</IsTruncated>"
        text += f"<NextContinuationToken>{end}</NextContinuationToken>" * (end < len(paths))
        for path in paths[end - 3 : end]:
            when = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(path.stat().st_mtime))
            text += f"<Contents><Key>{path.relative_to(self.root)}</Key>"
            text += f"<Size>{path.stat().st_size}</Size>"
            text += f"<LastModified>{when}</LastModified></Contents>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()

    def serve(self, request):
        url = urlsplit(request.path)
        path = self.root / url.path.removeprefix("/flotilla/")
        if url.query:
            return self.listing(parse_qs(url.query))
        if request.command == "DELETE":
            path.unlink(missing_ok=True)
            return 204, {}, b""
        if request.command == "PUT":
            if request.headers["If-None-Match"] and path.exists():
                return s3_error(412, "PreconditionFailed")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(request.body)
            return 200, {"ETag": hashlib.md5(request.body).hexdigest()}, b""
        if not path.exists():
            return s3_error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", request.headers["Range"]))
        part = path.read_bytes()[first : last + 1]
        extent = f"bytes {first}-{first + len(part) - 1}/{path.stat().st_size}"
        return (206, {"Content-Range": extent}, part) if part else s3_error(416, "InvalidRange")

    def deny(self, pattern):
        denied = s3_error(403, "AccessDenied")
        self.fault = lambda request: re.match(pattern, request.requestline) and denied

    def files(self):
        return set(self.folder.glob("data/*/*"))
