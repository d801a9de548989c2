from django.db import migrations, models


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Account",
            [
                ("id", models.CharField(max_length=100, primary_key=True, serialize=False)),
                ("balance", models.DecimalField(max_digits=12, decimal_places=2)),
            ],
        ),
    )
