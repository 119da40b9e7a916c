from typing import Any

from django.db import migrations, models


def stock_up(apps: Any, editor: Any) -> None:
    apps.get_model("shop", "Item").objects.create(name="tea", stock=1000)


class Migration(migrations.Migration):
    initial = True
    operations = [
        migrations.CreateModel(
            name="Item",
            fields=[
                ("name", models.CharField(max_length=200, primary_key=True, serialize=False)),
                ("stock", models.PositiveIntegerField()),
            ],
        ),
        migrations.CreateModel(
            name="Order",
            fields=[
                ("id", models.CharField(max_length=200, primary_key=True, serialize=False)),
                ("state", models.CharField(default="reserved", max_length=20)),
                ("item", models.ForeignKey(on_delete=models.PROTECT, to="shop.item")),
            ],
        ),
        migrations.RunPython(stock_up, migrations.RunPython.noop),
    ]
