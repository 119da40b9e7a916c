"""A shop that charges an order, waits for the bank's webhook, and ships. docs/web.md explains it."""

import contextlib
import os
import secrets
from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated, Literal

import httpx
import interlok_ha
from fastapi import FastAPI, Header, HTTPException, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

# The bank and the carrier. partner.py stands in for them. A request has to end within the 10 s of a planned stop.
partner = httpx.Client(base_url=os.environ.get("PARTNER_URL", "http://127.0.0.1:8001"), timeout=5)


class Order(BaseModel):
    item: str = Field(max_length=200)
    price: Decimal = Field(gt=0, decimal_places=2)


class Receipt(BaseModel):
    reference: str
    at: datetime


class Payment(BaseModel):
    event: str
    order: str
    paid: bool


class Status(BaseModel):
    state: Literal["open", "shipped", "declined", "expired", "failed"]
    parcel: Receipt | None = None


PAYMENT = interlok_ha.Signal("payment", Payment)


def post(path: str, body: BaseModel) -> Receipt:
    # A step runs again if its machine dies. The key lets the partner recognise the repetition.
    answer = partner.post(path, json=body.model_dump(mode="json"), headers={"Idempotency-Key": interlok_ha.key()})
    return Receipt.model_validate(answer.raise_for_status().json())


@interlok_ha.step
def charge(order: Order) -> Receipt:
    return post("/charges", order)


@interlok_ha.step
def void(charged: Receipt) -> Receipt:
    return post("/voids", charged)


@interlok_ha.step
def ship(order: Order) -> Receipt:
    return post("/parcels", order)


@interlok_ha.workflow
def checkout(order: Order) -> Status:
    charged = charge(order)
    try:
        payment = interlok_ha.receive(PAYMENT, timeout=timedelta(days=1))
    except interlok_ha.Timeout:
        void(charged)
        return Status(state="expired")
    if not payment.paid:
        return Status(state="declined")
    return Status(state="shipped", parcel=ship(order))


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    worker = interlok_ha.launch()
    yield
    await worker.stop_async()


app = FastAPI(lifespan=lifespan)


@app.put("/orders/{id}", status_code=202)
async def place(id: str, order: Order) -> None:
    """Place an order, on any instance. A client that has received no answer repeats the request with the same id."""
    try:
        await checkout.submit_async(id, order)
    except interlok_ha.Differs:
        raise HTTPException(409, "another order has this id") from None


@app.get("/orders/{id}")
async def status(id: str) -> Status:
    if (await checkout.state_async(id)).state == "running":
        return Status(state="open")
    try:
        return await checkout.wait_async(id, timeout=0.1)
    except TimeoutError:
        return Status(state="open")
    except interlok_ha.Failed, interlok_ha.GivenUp:
        return Status(state="failed")


@app.post("/webhooks/payment", status_code=204)
async def webhook(payment: Payment, x_secret: Annotated[str, Header()]) -> None:
    """Receive the bank's verdict. An event that is delivered twice counts once."""
    if not secrets.compare_digest(x_secret.encode(), os.environ["WEBHOOK_SECRET"].encode()):
        raise HTTPException(403, "the secret is wrong")
    await checkout.send_async(payment.order, PAYMENT, payment, key=payment.event)


@app.exception_handler(interlok_ha.Unknown)
async def unknown(request: Request, error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "there is no such order"}, 404)


@app.exception_handler(interlok_ha.NotMaster)
@app.exception_handler(interlok_ha.Full)
async def unavailable(request: Request, error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "try again"}, 503, {"Retry-After": "1"})
