"""Stored values whose class has received a further field in a release."""

import unittest
import uuid
from dataclasses import dataclass, field

from interlok_ha._values import load

try:
    import pydantic
except ImportError:
    raise unittest.SkipTest("check.sh installs pydantic") from None


class Taxed(pydantic.BaseModel):
    net: int = pydantic.Field(alias="netCents")
    gross: int = 0
    note: str = "none"
    _tax: int = 0

    @pydantic.model_validator(mode="after")
    def add_tax(self):
        self.gross, self._tax = self.net * 2, self.net
        return self


@dataclass
class Line:
    net: int
    share: float = 0


@dataclass(frozen=True)
class Basket:
    lines: list[Line]
    total: int = field(default=0, init=False)

    def __post_init__(self):
        object.__setattr__(self, "total", sum(line.net for line in self.lines))
        for line in self.lines:
            line.share = line.net / self.total


def add_gross(order):
    order.gross = order.net * 2
    return order


def with_hook(hook):
    @dataclass
    class Order:
        net: int
        added: object = 0
        __post_init__ = hook

    return Order


class Added(unittest.TestCase):
    def test_a_validator_computes_it(self):
        order = load("it", {"netCents": 3}, Taxed)
        self.assertEqual((3, 6, "none", 3), (order.net, order.gross, order.note, order._tax))

    def test_a_stored_value_stays(self):
        self.assertEqual(7, load("it", {"netCents": 3, "gross": 7, "$private": {"_tax": 4}}, Taxed).gross)

    def test_an_outer_class_computes_it(self):
        basket = load("it", {"lines": [{"net": 1}, {"net": 3}]}, Basket)
        self.assertEqual((4, [0.25, 0.75]), (basket.total, [line.share for line in basket.lines]))

    def test_a_validator_returns_a_completed_copy(self):
        class Order(pydantic.BaseModel, frozen=True):
            net: int
            gross: int = 0

            @pydantic.model_validator(mode="after")
            def add_tax(self):
                return self.model_copy(update={"gross": self.net * 2})

        self.assertEqual(6, load("it", {"net": 3}, Order).gross)

    def test_an_outer_class_replaces_its_records_with_completed_copies(self):
        class Item(pydantic.BaseModel, frozen=True):
            net: int
            gross: int = 0

            def taxed(self):
                return self.model_copy(update={"gross": self.net * 2})

        class Order(pydantic.BaseModel):
            items: dict[str, list[Item]]

            @pydantic.field_validator("items")
            @classmethod
            def add_tax(cls, items):
                return {shop: [item.taxed() for item in bought] for shop, bought in items.items()}

        order = load("it", {"items": {"a": [{"net": 1}, {"net": 3}]}}, Order)
        self.assertEqual([2, 6], [item.gross for item in order.items["a"]])

    def test_a_comprehension_that_fails_leaves_no_placeholder(self):
        class Order(pydantic.BaseModel):
            lines: list[Line]

            @pydantic.field_validator("lines", mode="before")
            @classmethod
            def complete(cls, lines):
                return [dict(line, share=1 / len(lines)) for line in lines]

        self.assertRaisesRegex(ValueError, "'share'.*rejects", load, "it", {"lines": [{"net": 3}]}, Order)

    def test_a_factory_computes_it_from_the_other_fields(self):
        class Order(pydantic.BaseModel):
            net: int
            gross: int = pydantic.Field(default_factory=lambda data: data["net"] * 2)

        self.assertEqual(6, load("it", {"net": 3}, Order).gross)

    def test_a_class_that_rejects_the_stored_values_never_leaves_its_placeholder(self):
        class Order(pydantic.BaseModel):
            net: int = pydantic.Field(gt=10)
            gross: int = 0
            _note: str = ""

        class Hook(Order):
            def model_post_init(self, _):
                self.gross = self.net * 2

        class Helper(Order):
            @pydantic.model_validator(mode="after")
            def complete(self):
                return add_gross(self)

        class Keyword(Order):
            @pydantic.model_validator(mode="before")
            @classmethod
            def complete(cls, data):
                return dict(data, gross=data["net"] * 2)

        class Literal(Order):
            @pydantic.model_validator(mode="before")
            @classmethod
            def complete(cls, data):
                return data | {"gross": data["net"] * 2, "tax": data["net"]}

        class Method(Order):
            @pydantic.model_validator(mode="after")
            def complete(self):
                return self.with_tax()

            def with_tax(self):
                return add_gross(self)

        for kind in Hook, Helper, Keyword, Literal, Method:
            with self.subTest(kind):
                self.assertRaisesRegex(ValueError, "'gross'.*rejects", load, "it", {"net": 3}, kind)
        self.assertEqual(0, load("it", {"net": 3}, Order).gross)

    def test_a_method_that_no_validator_calls_computes_nothing(self):
        class Order(pydantic.BaseModel):
            due: pydantic.FutureDate
            status: str = "new"
            _note: str = ""

            def cancel(self):
                self.status = "cancelled"

            def row(self):
                return {"status": self.status}

        self.assertEqual("new", load("it", {"due": "2020-01-01"}, Order).status)

    def test_a_private_attribute_gets_a_fresh_default(self):
        class Order(pydantic.BaseModel):
            net: int
            _trace: uuid.UUID = pydantic.PrivateAttr(default_factory=uuid.uuid4)

        self.assertIsInstance(load("it", {"net": 3}, Order)._trace, uuid.UUID)

    def test_what_cannot_be_computed_stops_the_run(self):
        def varies(self):
            self.added = uuid.uuid4()

        def converts(self):
            self.net *= 100
            self.added = self.net

        def rejects(self):
            self.added = 1 / 0

        for hook, why in (varies, "another value"), (converts, "a second time"), (rejects, "rejects"):
            self.assertRaisesRegex(ValueError, "'added'.*" + why, load, "it", {"net": 1}, with_hook(hook))

    def test_other_validators_leave_a_constant_default_alone(self):
        def converts(self):
            self.net *= 100

        def rejects(self):
            raise ValueError("too late")

        for hook in converts, rejects:
            self.assertEqual({"net": 1, "added": 0}, vars(load("it", {"net": 1}, with_hook(hook))))
