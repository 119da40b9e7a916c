"""The steps of this program pass rows of SQLModel to each other."""

import logging

import interlok_ha
from sqlmodel import Field, Relationship, Session, SQLModel, create_engine, insert, select


class Basket(SQLModel, table=True):
    id: int = Field(primary_key=True)
    items: list["Item"] = Relationship()


class Item(SQLModel, table=True):
    price: int = Field(primary_key=True)
    basket_id: int | None = Field(None, foreign_key="basket.id")


class Warnings(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("The relationship Basket.items"):
            print("a warning names Basket.items")


engine = create_engine("sqlite:///shop.db")
SQLModel.metadata.create_all(engine)
logging.getLogger("interlok_ha").addHandler(Warnings())


@interlok_ha.step
def add_basket(id: int) -> Basket:
    with Session(engine, expire_on_commit=False) as session, session.begin():
        session.add(basket := Basket(id=id))
        return basket


@interlok_ha.step
def insert_basket(id: int) -> Basket:
    with Session(engine, expire_on_commit=False) as session, session.begin():
        session.exec(insert(Basket).values(id=id))
        return session.get_one(Basket, id)


@interlok_ha.step
def add_item(basket_id: int) -> None:
    with Session(engine) as session, session.begin():
        session.add(Item(price=40, basket_id=basket_id))


@interlok_ha.step(attempts=1)
def append_item(basket: Basket) -> None:
    with Session(engine) as session, session.begin():
        basket.items.append(Item(price=2))
        session.merge(basket)
        print("the basket has", session.exec(select(Item.price).where(Item.basket_id == basket.id)).all())


@interlok_ha.step(attempts=1)
def bill(basket: Basket) -> None:
    print("the bill is", sum(item.price for item in basket.items))


@interlok_ha.workflow(attempts=1)
def bills(id: int) -> None:
    basket = add_basket(id)
    add_item(basket.id)
    bill(basket)


@interlok_ha.workflow(attempts=1)
def appends(id: int) -> None:
    append_item(insert_basket(id))


worker = interlok_ha.launch()
print("ready")
worker.wait()
