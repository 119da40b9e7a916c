"""Imports the workflows, and then runs the server with a reloader that its first argument names."""

import sys

import jobs

server, port = sys.argv[1], int(sys.argv[2])
urlpatterns = []

if __name__ == "__main__" and server == "uvicorn":
    import uvicorn

    uvicorn.run("jobs:asgi", port=port, reload=True)

if server == "flask":
    import flask

    app = flask.Flask("shop")
    app.wsgi_app = jobs.wsgi
    app.run(port=port, use_reloader=True)

if server == "django":
    from django.conf import settings
    from django.core.management import execute_from_command_line

    settings.configure(DEBUG=True, ROOT_URLCONF="__main__", WSGI_APPLICATION="jobs.wsgi")
    execute_from_command_line(["serve.py", "runserver", str(port)])
