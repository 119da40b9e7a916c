"""Waits for a run while it is imported, and defines a further workflow at the first request."""

import interlok_ha
import jobs

jobs.where.start("import", None)
jobs.where.wait("import")


def wsgi(environ, respond):
    interlok_ha.workflow(lambda _: jobs.outlast(), name="later")
    return jobs.wsgi(environ, respond)
