"""The views. A client that receives no answer, or the status 503, repeats its request."""

import interlok_ha
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.http import require_GET, require_POST

from .models import Item, Order
from .workflows import checkout


@require_POST
def place(request: HttpRequest, id: str) -> JsonResponse:
    item = request.POST.get("item", "")
    if not (0 < len(item) <= 200 and item.isprintable() and len(id) <= 200):
        return JsonResponse({"error": "the id and the field item must have 1 to 200 characters"}, status=400)
    try:
        checkout.submit(id, item)
    except interlok_ha.Differs:
        return JsonResponse({"error": "another order has this id"}, status=409)
    except interlok_ha.Error as e:
        return JsonResponse({"error": str(e)}, status=503)
    return JsonResponse({"order": id}, status=202)


@require_POST
def pay(request: HttpRequest, id: str) -> JsonResponse:
    """Stand in for the bank's webhook, whose signature a real shop would check."""
    try:
        checkout.send(id, "paid", key="bank")
    except interlok_ha.Unknown as e:
        return JsonResponse({"error": str(e)}, status=404)
    except interlok_ha.Error as e:
        return JsonResponse({"error": str(e)}, status=503)
    return JsonResponse({"order": id}, status=202)


@require_GET
def overview(request: HttpRequest) -> JsonResponse:
    stock, orders = Item.objects.values_list("name", "stock"), Order.objects.values_list("id", "state")
    return JsonResponse({"stock": dict(stock), "orders": dict(orders)})


urlpatterns = [path("", overview), path("orders/<slug:id>", place), path("orders/<slug:id>/paid", pay)]
