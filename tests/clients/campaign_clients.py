"""How the generators that only `scripts/campaign clients` runs make their clients; the programs are in the folders of the same names."""

import sys
from pathlib import Path

SPECIFICATION = Path(__file__).resolve().parents[2] / "openapi.yaml"
OGEN = "github.com/ogen-go/ogen"
OGEN_VERSION = "v1.27.0"
OPENAPI_GENERATOR = "openapi-generator-cli==7.29.0"


def make_ogen(run, folder):
    run("go", "mod", "init", "concordat/tests/clients")
    run("go", "run", f"{OGEN}/cmd/ogen@{OGEN_VERSION}", "--target", "api", "--package", "api", SPECIFICATION)
    run("go", "get", f"{OGEN}@{OGEN_VERSION}")
    run("go", "mod", "tidy")
    run("go", "build", "-o", "client", ".")
    return [folder / "client"]


def make_java(run, folder):
    generate(run, "-g", "java", "--library", "native", "-o", "generated")
    run("mvn", "-q", "-B", "-f", "generated", "-Dmaven.test.skip=true", "package")
    return ["java", "-cp", f"{folder}/generated/target/*:{folder}/generated/target/lib/*", folder / "Main.java"]


def make_openapi_generator(run, folder):
    generate(run, "-g", "python", "--package-name", "concordat", "-o", "generated")
    run("venv/bin/pip", "install", "--quiet", "./generated")
    return [folder / "venv/bin/python", folder / "main.py"]


def generate(run, *options):
    run(sys.executable, "-m", "venv", "venv")
    run("venv/bin/pip", "install", "--quiet", OPENAPI_GENERATOR)
    run("venv/bin/openapi-generator-cli", "generate", "-i", SPECIFICATION, *options)


CAMPAIGN = (make_ogen, make_java, make_openapi_generator)
