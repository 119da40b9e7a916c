"""Stands in for the shop's bank and carrier."""

from datetime import UTC, datetime
from typing import Annotated

from fastapi import FastAPI, Header

app = FastAPI()
receipts: dict[str, dict[str, str]] = {}  # by idempotency key


@app.post("/{what}")
async def accept(what: str, idempotency_key: Annotated[str, Header()]) -> dict[str, str]:
    receipt = {"reference": f"{what}-{len(receipts) + 1}", "at": datetime.now(UTC).isoformat()}
    return receipts.setdefault(idempotency_key, receipt)
