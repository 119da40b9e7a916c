from django.db import models


class Item(models.Model):
    name = models.CharField(primary_key=True, max_length=200)
    stock = models.PositiveIntegerField()


class Order(models.Model):
    id = models.CharField(primary_key=True, max_length=200)
    item = models.ForeignKey(Item, on_delete=models.PROTECT)
    state = models.CharField(max_length=20, default="reserved")  # and then "shipped" or "expired"
