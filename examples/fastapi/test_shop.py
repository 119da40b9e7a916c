"""Run these with pytest. They need no instance, and a day passes at once."""

from collections.abc import Iterator
from decimal import Decimal
from unittest import mock

import httpx
import pytest
from fastapi.testclient import TestClient
from interlok_ha import testing

import partner
import shop

TEA = shop.Order(item="tea", price=Decimal("4.20"))
PAID = shop.Payment(event="e-1", order="o-1", paid=True)


@pytest.fixture(autouse=True)
def surroundings(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shop, "partner", TestClient(partner.app))
    monkeypatch.setenv("WEBHOOK_SECRET", "s3")
    partner.receipts.clear()


@pytest.fixture
def client() -> Iterator[TestClient]:
    with testing.Instance(), TestClient(shop.app, headers={"X-Secret": "s3"}) as client:
        yield client


def effects() -> list[str]:
    return [receipt["reference"] for receipt in partner.receipts.values()]


def test_paid_order_is_shipped() -> None:
    status = testing.run(shop.checkout, TEA, signals={"payment": PAID}, replay=True)
    assert status.parcel and status.parcel.at.tzinfo
    assert effects() == ["charges-1", "parcels-2"]


def test_declined_order_is_not_shipped() -> None:
    declined = PAID.model_copy(update={"paid": False})
    assert testing.run(shop.checkout, TEA, signals={"payment": declined}).state == "declined"
    assert effects() == ["charges-1"]


def test_charge_is_voided_after_a_day() -> None:
    assert testing.run(shop.checkout, TEA, replay=True).state == "expired"
    assert effects() == ["charges-1", "voids-2"]


def test_charge_is_repeated_with_its_key() -> None:
    answers = [httpx.ReadTimeout("the bank is slow"), mock.DEFAULT, mock.DEFAULT]
    with mock.patch.object(shop.partner, "post", wraps=shop.partner.post, side_effect=answers) as post:
        assert testing.run(shop.checkout, TEA, signals={"payment": PAID}).state == "shipped"
    assert post.call_args_list[0] == post.call_args_list[1]


def test_repeated_requests_count_once(client: TestClient) -> None:
    for _ in range(2):
        assert client.put("/orders/o-1", json=TEA.model_dump(mode="json")).status_code == 202
        assert client.post("/webhooks/payment", json=PAID.model_dump()).status_code == 204
        shop.checkout.wait("o-1")
    assert client.get("/orders/o-1").json()["state"] == "shipped"
    assert effects() == ["charges-1", "parcels-2"]


def test_bad_requests_are_refused(client: TestClient) -> None:
    assert client.put("/orders/o-1", json={"item": "tea", "price": "-1"}).status_code == 422
    assert client.get("/orders/o-1").status_code == 404
    assert client.post("/webhooks/payment", json=PAID.model_dump(), headers={"X-Secret": "no"}).status_code == 403
