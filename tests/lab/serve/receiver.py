"""Receivers of alerts that follow each messenger's published protocol, with its signature and limits.

On a host of the lab, it prints each accepted message, or each alert that the webhook gets, as a line of JSON.
"""

import base64
import hashlib
import hmac
import json
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

TOKEN, KEY = "0f3a9c1e7b5d48e2", "SEC5d0b6f2c9a1e4738"
PATHS = {
    "dingtalk": f"/robot/send?access_token={TOKEN}",
    "wecom": f"/cgi-bin/webhook/send?key={TOKEN}",
    "feishu": f"/open-apis/bot/v2/hook/{TOKEN}",
    "heartbeat": f"/ping/{TOKEN}",
    "webhook": "/alerts",
}
PER_MINUTE = {"dingtalk": 20, "wecom": 20, "feishu": 100}


def build_secret(kind, origin):
    return origin + PATHS[kind] + (f"\n{KEY}" if kind in {"dingtalk", "feishu"} else "")


def compute_signature(key, message):
    return base64.b64encode(hmac.new(key.encode(), message.encode(), hashlib.sha256).digest()).decode()


def judge_dingtalk(query, body):
    stamp = query.get("timestamp", "0")
    is_signed = query.get("sign") == compute_signature(KEY, f"{stamp}\n{KEY}")
    is_valid = is_signed and abs(int(stamp) / 1000 - time.time()) < 3600
    return 0 if is_valid else 310000, body["msgtype"] == "text" and body["text"]["content"]


def judge_wecom(_query, body):
    text = body["msgtype"] == "text" and body["text"]["content"]
    return 0 if len(text.encode()) <= 2048 else 40058, text


def judge_feishu(_query, body):
    stamp = body.get("timestamp", "0")
    is_valid = body.get("sign") == compute_signature(f"{stamp}\n{KEY}", "") and abs(int(stamp) - time.time()) < 3600
    return 0 if is_valid else 19021, body["msg_type"] == "text" and body["content"]["text"]


JUDGES = {"dingtalk": judge_dingtalk, "wecom": judge_wecom, "feishu": judge_feishu}


class Receiver(BaseHTTPRequestHandler):
    timeout = 5

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        kind = next((kind for kind, path in PATHS.items() if self.path.startswith(path)), None)
        self.server.requests.append((kind, time.monotonic()))
        code = 0 if kind else 40035
        if kind in JUDGES:
            code, text = JUDGES[kind](dict(parse_qsl(urlsplit(self.path).query)), body)
            if sum(one == kind and at > time.monotonic() - 60 for one, at in self.server.requests) > PER_MINUTE[kind]:
                code = 45009
            if not code:
                self.server.record({"kind": kind, "text": text})
        elif kind:
            for alert in body["alerts"]:
                self.server.record({"kind": kind, "status": alert["status"], **alert["labels"]})
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps({"code" if kind == "feishu" else "errcode": code, "errmsg": self.path}).encode())


def create_server(address, record):
    server = ThreadingHTTPServer(address, Receiver)
    server.requests, server.record = [], record
    return server


if __name__ == "__main__":
    create_server(("", 8060), lambda row: print(json.dumps(row) + "\n", end="", flush=True)).serve_forever()
