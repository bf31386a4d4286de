"""Fixtures for the tests of Svix's Python library. Their own fixtures assume Docker's network."""

import os

import pytest
from svix.api import Svix, SvixOptions


@pytest.fixture
def svix_api():
    return Svix(os.environ["SVIX_TOKEN"], SvixOptions(server_url=os.environ["SVIX_SERVER_URL"]))


@pytest.fixture
def is_ci():
    """Makes the tests use the receiver's own address, which is on loopback."""
    return True
