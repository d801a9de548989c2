"""A machine with other tools, libraries and settings, each of which breaks a run that uses it."""

import os

import pytest

TOOLS = "c++ cc ccache cmake java ld micromamba mvn ninja openssl pkg-config protoc psql python3"


@pytest.fixture
def foreign(tmp_path):
    """A prefix such as that of conda."""
    prefix = tmp_path / "foreign"
    (prefix / "bin").mkdir(parents=True)
    for tool in TOOLS.split():
        (prefix / "bin" / tool).write_text('#!/bin/sh\necho "$0 was used" >&2\nexit 1\n')
        (prefix / "bin" / tool).chmod(0o755)
    (prefix / "include/boost").mkdir(parents=True)
    (prefix / "include/boost/version.hpp").write_text("#error another Boost\n")
    (prefix / "psycopg.py").write_text("raise ImportError('another psycopg')\n")
    return prefix


@pytest.fixture
def foreign_variables(foreign):
    roots = ("BOOST_ROOT", "fmt_ROOT", "CMAKE_PREFIX_PATH", "CONDA_PREFIX", "JAVA_HOME", "PYTHONHOME", "PYTHONPATH")
    return {
        **dict.fromkeys(roots, str(foreign)),
        **dict.fromkeys(("CXXFLAGS", "LDFLAGS", "PGOPTIONS"), "--no-such-option"),
        **dict.fromkeys(("CONCORDAT_NO__SETTING", "CONCORDAT_TOKEN_FILE", "SERVICE_SECRET_FILE"), f"{foreign}/none"),
        "PATH": f"{foreign}/bin:{os.environ['PATH']}",
        "CC": f"{foreign}/bin/cc",
        "CXX": f"{foreign}/bin/c++",
        "CPATH": f"{foreign}/include",
        "PKG_CONFIG_PATH": f"{foreign}/lib/pkgconfig",
        "PGSSLMODE": "require",
    }
