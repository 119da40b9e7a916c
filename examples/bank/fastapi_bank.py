"""A bank that books each transfer once, with FastAPI and an async session. README.md says how to run it."""

import contextlib
from collections.abc import AsyncIterator
from contextvars import ContextVar

import interlok_ha
from fastapi import FastAPI
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

engine = create_async_engine("postgresql+psycopg:///shop", pool_pre_ping=True)
sessions = async_sessionmaker(engine)
session = ContextVar[AsyncSession]("session")


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entry"
    id: Mapped[int] = mapped_column(primary_key=True)
    key: Mapped[str] = mapped_column(unique=True)
    account: Mapped[str]
    cents: Mapped[int]


@interlok_ha.around_steps
@contextlib.asynccontextmanager
async def unit_of_work() -> AsyncIterator[None]:
    async with sessions.begin() as opened:
        session.set(opened)  # each try runs in its own task
        yield


@interlok_ha.step(timeout=5)
async def book(account: str, cents: int) -> None:
    entry = insert(Entry).values(key=interlok_ha.key(), account=account, cents=cents)
    await session.get().execute(entry.on_conflict_do_nothing(index_elements=["key"]))


@interlok_ha.workflow(concurrency=4)
async def transfers(source: str, target: str, cents: int) -> None:
    await interlok_ha.parallel_async(lambda: book(source, -cents), lambda: book(target, cents))


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with engine.begin() as connection:
        await connection.run_sync(Base.metadata.create_all)
    worker = interlok_ha.launch()
    yield
    await worker.stop_async()
    await engine.dispose()


app = FastAPI(lifespan=lifespan)


@app.put("/transfers/{id}/{cents}", status_code=202)
async def transfer(id: str, cents: int, source: str, target: str) -> None:
    await transfers.submit_async(id, source, target, cents)
