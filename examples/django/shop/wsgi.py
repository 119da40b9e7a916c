"""The entry point of gunicorn and of runserver."""

import os

import interlok_ha
from django.core.wsgi import get_wsgi_application

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
application = get_wsgi_application()
interlok_ha.launch()
