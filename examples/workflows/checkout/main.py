"""This program ships an order once a webhook reports its payment. Its argument is HOST:PORT."""

import http.server
import sys

import interlok_ha


@interlok_ha.step
def do(what):
    sys.stdout.write(f"{interlok_ha.key()} {what}\n")
    return what


@interlok_ha.workflow
def checkout(item):
    do(f"bill {item}")
    interlok_ha.receive("paid")
    return do(f"ship {item}")


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):  # POST /ID
        checkout.send(self.path[1:], "paid", True, key="webhook")
        self.send_response(200)
        self.end_headers()


checkout.submit("1", "book")
interlok_ha.launch()
host, port = sys.argv[1].split(":")
http.server.HTTPServer((host, int(port)), Webhook).serve_forever()
