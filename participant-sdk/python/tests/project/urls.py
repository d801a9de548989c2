from bank.transactions import service
from concordat_sdk.django import readiness_view, view
from django.urls import path, re_path

urlpatterns = [
    re_path("^v1/branches/", view(service)),
    path("readyz", readiness_view(service)),
]
