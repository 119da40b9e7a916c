"""A bank that books each transfer once, with Flask-SQLAlchemy. README.md says how to run it."""

import contextlib
from collections.abc import Iterator

import interlok_ha
from flask import Flask, request
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy.dialects.postgresql import insert

app = Flask(__name__)
app.config["SQLALCHEMY_DATABASE_URI"] = "postgresql+psycopg:///shop"
app.config["SQLALCHEMY_ENGINE_OPTIONS"] = {"pool_pre_ping": True}
db = SQLAlchemy(app)


class Entry(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    key = db.Column(db.Text, unique=True, nullable=False)
    account = db.Column(db.Text, nullable=False)
    cents = db.Column(db.Integer, nullable=False)


@interlok_ha.around_steps
@contextlib.contextmanager
def unit_of_work() -> Iterator[None]:
    with app.app_context():
        yield
        db.session.commit()


@interlok_ha.step(timeout=5)
def book(account: str, cents: int) -> None:
    entry = insert(Entry).values(key=interlok_ha.key(), account=account, cents=cents)
    db.session.execute(entry.on_conflict_do_nothing(index_elements=["key"]))


@interlok_ha.workflow(concurrency=4)
def transfers(source: str, target: str, cents: int) -> None:
    interlok_ha.parallel(lambda: book(source, -cents), lambda: book(target, cents))


@app.put("/transfers/<id>/<int:cents>")
def transfer(id: str, cents: int) -> tuple[str, int]:
    transfers.submit(id, request.args["source"], request.args["target"], cents)
    return "", 202


with app.app_context():
    db.create_all()
interlok_ha.launch()
