"""An application whose lifespan goes on after launch(), until the file "go" exists."""

import asyncio
import contextlib
import os
import pathlib

import fastapi
import interlok_ha


@interlok_ha.workflow
def token():
    return os.environ.get("INTERLOK_HA_TOKEN", "")


@contextlib.asynccontextmanager
async def lifespan(app):
    interlok_ha.launch()
    pathlib.Path("begun").write_text(".")
    while not os.path.exists("go"):
        await asyncio.sleep(0.02)
    yield


app = fastapi.FastAPI(lifespan=lifespan)
