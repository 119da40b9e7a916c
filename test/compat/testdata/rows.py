"""Prints stored rows of SQLModel. If it is given such an output, it prints what the rows read as."""

import json
import logging
import sys

from interlok_ha import _values
from sqlmodel import Field, Relationship, Session, SQLModel, create_engine


class Basket(SQLModel, table=True):
    id: int | None = Field(None, primary_key=True)
    owner: str
    items: list["Item"] = Relationship()


class Item(SQLModel, table=True):
    basket_id: int = Field(primary_key=True, foreign_key="basket.id")


class Warnings(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        print("warns", end=" ")


def store() -> None:
    SQLModel.metadata.create_all(engine := create_engine("sqlite://"))
    with Session(engine) as session:
        session.add_all([Basket(id=1, owner="unloaded"), Basket(id=2, owner="loaded", items=[Item(basket_id=2)])])
        session.commit()
        rows = [Basket(owner="draft"), session.get_one(Basket, 1), session.get_one(Basket, 2)]
        assert rows[2].items
        print(json.dumps(_values.dump("rows", rows, list[Basket])))


def read(stored: str) -> None:
    logging.getLogger("interlok_ha").addHandler(Warnings())
    for row in _values.load("rows", json.loads(stored), list[Basket]):
        print(row.owner, row.id, end=" ")
        try:
            print(row.items, end="; ")
        except ValueError:
            print("raises", end="; ")


if sys.argv[1:]:
    read(sys.argv[1])
else:
    store()
