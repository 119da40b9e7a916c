"""The workflows of a life in Python. workflows_linux_test.go has the same in Go, and explains the journal's lines."""

import os
import random
import secrets
import socket
import threading
import time

import interlok_ha

journal = socket.socket(socket.AF_UNIX)
journal.connect("\0life")
writing = threading.Lock()


def now():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def say(*words):
    with writing:
        journal.sendall((" ".join(map(str, (now(), *words))) + "\n").encode())


def effect(called):
    if random.randrange(10) == 0:
        raise RuntimeError("it fails now and then")
    value = secrets.token_hex(8)
    say("effect", interlok_ha.key(), called)
    time.sleep(random.uniform(0, 0.15))
    return value


def step(workflow, name, branch=""):
    value = interlok_ha.step(effect, name=name)(now())
    say("result", f"{workflow}/{interlok_ha.run_id()}/{name}#{branch}1", value)


@interlok_ha.step
def notify(order):
    orders.send(order, "packed", order, key=interlok_ha.key())


@interlok_ha.workflow(backoff=0.05)
def parcels(order):
    step("parcels", "pack")
    notify(order)


def label():
    interlok_ha.receive("packed")
    step("orders", "label", "1.2.")


@interlok_ha.workflow(backoff=0.05)
def orders(_):
    step("orders", "charge")
    interlok_ha.parallel(lambda: parcels.call(interlok_ha.run_id()), label)
    interlok_ha.sleep(0.3)
    step("orders", "ship")
    step("orders", "mail")
    say("ended", "orders/" + interlok_ha.run_id())


@interlok_ha.workflow(backoff=0.05, cron="* * * * * *", zone="UTC")
def ticks(due):
    say("due", due)
    step("ticks", "tick")
    say("ended", "ticks/" + due)


@interlok_ha.step
def post(called: int) -> None:
    say("posted", interlok_ha.run_id(), called)
    if random.randrange(5) == 0:
        raise interlok_ha.RetryAfter("it is busy", 0.1)


@interlok_ha.workflow(backoff=0.02, order_by=lambda id: id[0])
def board(id: str) -> None:
    """order_linux_test.go has the same in Go."""
    post(now())
    interlok_ha.sleep(0.15)
    post(now())
    say("ended", "board/" + id)


def start_burst() -> None:
    key = random.choice("abc")
    for _ in range(3):
        id = key + secrets.token_hex(8)
        called = now()
        try:
            board.start(id, id)
        except interlok_ha.Error:
            return
        say("started", "board/" + id)
        say("queued", id, called)


worker = interlok_ha.launch()
while not worker.wait(random.uniform(0.1, 0.3)):
    order = secrets.token_hex(8)
    try:
        orders.start(order, order)
    except interlok_ha.Error:
        continue
    say("started", "orders/" + order)
    if "+ordered" in os.environ["LIFE_WORKFLOWS"] and random.randrange(5) == 0:
        start_burst()
