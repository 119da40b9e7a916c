"""A step runs again if its machine dies just after the commit, so each one checks whether its work is done."""

from datetime import timedelta

import interlok_ha
from django.db import transaction
from django.db.models import F

from .models import Item, Order


@interlok_ha.step
def reserve(id: str, item: str) -> None:
    with transaction.atomic():
        _, is_new = Order.objects.get_or_create(id=id, defaults={"item_id": item})
        if is_new and not Item.objects.filter(name=item, stock__gt=0).update(stock=F("stock") - 1):
            raise interlok_ha.Permanent(f"{item} is sold out")


@interlok_ha.step
def release(id: str, item: str) -> None:
    with transaction.atomic():
        if Order.objects.filter(id=id, state="reserved").update(state="expired"):
            Item.objects.filter(name=item).update(stock=F("stock") + 1)


@interlok_ha.step
def ship(id: str) -> None:
    Order.objects.filter(id=id).update(state="shipped")


@interlok_ha.workflow(concurrency=4)
def checkout(item: str) -> str:
    id = interlok_ha.run_id()
    reserve(id, item)
    try:
        interlok_ha.receive("paid", timeout=timedelta(days=1))
    except interlok_ha.Timeout:
        release(id, item)
        return "expired"
    ship(id)
    return "shipped"
