"""Run these with: python manage.py test. They need no instance, and a day passes at once."""

import interlok_ha
from django.test import TestCase, TransactionTestCase
from interlok_ha import testing

from .models import Item, Order
from .workflows import checkout


class Workflow(TestCase):
    """testing.run calls the steps in the test's thread, so they see the rows of its transaction."""

    def setUp(self) -> None:
        Item.objects.create(name="cake", stock=1)

    def test_paid_order_is_shipped(self) -> None:
        self.assertEqual("shipped", testing.run(checkout, "cake", signals={"paid": None}, replay=True))
        self.assertEqual(0, Item.objects.get(name="cake").stock)

    def test_unpaid_order_returns_its_item(self) -> None:
        self.assertEqual("expired", testing.run(checkout, "cake", replay=True))
        self.assertEqual(1, Item.objects.get(name="cake").stock)

    def test_sold_out_item_leaves_no_order(self) -> None:
        with self.assertLogs("interlok_ha"), self.assertRaisesRegex(interlok_ha.Failed, "sold out"):
            testing.run(checkout, "caviar")
        self.assertFalse(Order.objects.exists())


class Views(TransactionTestCase):
    """The runs that a view starts have threads of their own, which see only committed rows."""

    def test_repeated_requests_count_once(self) -> None:
        Item.objects.create(name="cake", stock=2)
        with testing.Instance():
            for _ in range(2):
                self.assertEqual(202, self.client.post("/orders/o-1", {"item": "cake"}).status_code)
                self.assertEqual(202, self.client.post("/orders/o-1/paid").status_code)
            self.assertEqual("shipped", checkout.wait("o-1"))
        self.assertEqual(1, self.client.get("/").json()["stock"]["cake"])
