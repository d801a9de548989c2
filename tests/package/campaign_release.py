"""scripts/release: from its folder alone, outside the clone, each of the five languages commits a transaction.

CONCORDAT_RELEASE names a finished folder. Without it the test builds one.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import versions
from foreign_root import ForeignRoot
from kafka import KafkaBroker
from kafka_tls import PASSWORD, SCRAM, USER, TlsListeners
from needs import SOURCE, TOOLS
from ports import free_ports
from postgres import PostgresCluster
from relay_process import probe
from stack import wait_until

pytestmark = pytest.mark.timeout(3600)
VERSION = versions.current()

# Each program submits one branch for the inventory of docs/sdk/cpp.md. The argument is the xid.
PROGRAMS = {
    "cpp": {
        "CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
project(checkout CXX)
find_package(concordat CONFIG REQUIRED COMPONENTS client)
add_executable(checkout main.cpp)
target_link_libraries(checkout PRIVATE concordat::client)
""",
        "main.cpp": """#include <concordat/client.hpp>
#include <cstdlib>
int main(int, char** argv) {
    concordat::Client client({.coordinators = {std::getenv("COORDINATOR")}});
    const auto done = client.submit({.xid = concordat::Xid::of(argv[1]),
                                     .branches = {{"inventory", R"({"sku": "cpp", "quantity": 1})"}}});
    return done && done->outcome == concordat::Outcome::committed ? 0 : 1;
}
""",
    },
    "go": {
        "main.go": """package main

import (
	"context"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
)

func main() {
	branch := concordat.Branch{Participant: "inventory", Payload: map[string]any{"sku": "go", "quantity": 1}}
	submission := concordat.Submission{Branches: []concordat.Branch{branch}}
	client := concordat.NewClient(os.Getenv("COORDINATOR"), concordat.ClientOptions{})
	if _, err := client.Submit(context.Background(), os.Args[1], submission); err != nil {
		panic(err)
	}
}
"""
    },
    "java": {
        "pom.xml": """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>
  <repositories><repository><id>release</id><url>file://${env.RELEASE}/maven</url></repository></repositories>
  <dependencies>
    <dependency>
      <groupId>concordat</groupId><artifactId>concordat-sdk</artifactId><version>${env.VERSION}</version>
    </dependency>
  </dependencies>
</project>
""",
        "Main.java": """public class Main {
    public static void main(String[] args) {
        var goods = java.util.Map.of("sku", "java", "quantity", 1);
        var submission = new concordat.Submission().branch("inventory", goods);
        new concordat.Client(System.getenv("COORDINATOR")).submit(args[0], submission);
    }
}
""",
    },
    "python": {
        "main.py": """import os, sys
from concordat_sdk import Client
branch = {"participant": "inventory", "payload": {"sku": "python", "quantity": 1}}
Client([os.environ["COORDINATOR"]]).submit(sys.argv[1], branches=[branch])
"""
    },
    "typescript": {
        "main.mts": """import { Client } from "concordat-sdk";
const branch = { participant: "inventory", payload: { sku: "typescript", quantity: 1 } };
await new Client([process.env.COORDINATOR!]).submit(process.argv[2], { branches: [branch] });
"""
    },
}
BUILD_CPP = "cmake -S . -B build -G Ninja\ncmake --build build"
# Maven and Go get empty caches, which cannot hold an earlier build of this version.
COMMANDS = {
    "cpp": f"{BUILD_CPP}\nbuild/checkout cpp",
    "go": """export GOFLAGS=-modcacherw GOMODCACHE=$PWD/modules GONOSUMDB=example.org GOPROXY=file://$RELEASE/go
        go mod init shop
        go get example.org/concordat.git/participant-sdk/go@v$VERSION
        go run . go""",
    "java": """plugin=org.apache.maven.plugins:maven-dependency-plugin:3.11.0
        mvn -q -B -Dmaven.repo.local=cache $plugin:copy-dependencies -DoutputDirectory=lib
        java -cp 'lib/*' Main.java java""",
    "python": """python3 -m venv venv
        venv/bin/pip install --no-index --find-links "$RELEASE" concordat-sdk
        venv/bin/python -I main.py python""",
    "typescript": """npm init --yes
        npm install --no-audit --no-fund "$RELEASE/concordat-sdk-$VERSION.tgz" typescript@6.0.3 @types/node@26.6.13
        npx tsc --strict --module nodenext main.mts
        node main.mjs typescript""",
}


def shell(commands: str, folder: Path, **variables: object) -> str:
    environment = os.environ | {"PATH": f"{TOOLS}:{os.environ['PATH']}", "VERSION": VERSION}
    environment |= {name: str(value) for name, value in variables.items()}
    done = subprocess.run(
        ["bash", "-ec", commands], cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@contextmanager
def running(*command: str | Path, **variables: str) -> Iterator[None]:
    with subprocess.Popen(command, env=os.environ | variables, stdout=sys.stderr) as process:
        try:
            yield
        finally:
            process.terminate()


@pytest.fixture(scope="module")
def release(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("download") / "release"
    if finished := os.environ.get("CONCORDAT_RELEASE"):
        shutil.copytree(finished, folder)
    else:
        subprocess.run([SOURCE / "scripts/release", folder], check=True)
    return folder


@pytest.fixture(scope="module")
def installed(release, tmp_path_factory) -> Path:
    """Has the archive's programs in bin/, and the C++ SDK in usr/."""
    folder = tmp_path_factory.mktemp("installed")
    unpack = """tar -xf "$RELEASE"/concordat-*-linux-*.tar.gz --strip-components=1
        dpkg-deb --extract "$RELEASE"/concordat-sdk-dev_*.deb ."""
    shell(unpack, folder, RELEASE=release)
    return folder


@pytest.fixture(scope="module")
def shop(installed, tmp_path_factory) -> Iterator[tuple[str, PostgresCluster]]:
    """The URL of a node, and the database of its participant. The participant is the first one of the C++ page."""
    folder, page = tmp_path_factory.mktemp("inventory"), (SOURCE / "docs/sdk/cpp.md").read_text("utf-8")
    for name, kind in (("main.cpp", "cpp"), ("CMakeLists.txt", "cmake")):
        (folder / name).write_text(re.search(rf"^```{kind}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)[1], "utf-8")
    shell(BUILD_CPP, folder, CMAKE_PREFIX_PATH=installed / "usr")
    node, inventory = (f"127.0.0.1:{port}" for port in free_ports(2))
    with PostgresCluster() as postgres, ExitStack() as programs:
        programs.enter_context(running(installed / "bin/concordatd", "--dev", "--listen", node))
        command = (folder / "build/inventory", "--listen", inventory, "--coordinator", f"http://{node}")
        programs.enter_context(running(*command, SERVICE_DATABASE=postgres.url()))
        ready = ["curl", "--fail", "--silent", f"http://{inventory}/readyz"]
        wait_until(lambda: subprocess.run(ready, check=False).returncode == 0, "the inventory is ready")
        yield f"http://{node}", postgres


@pytest.mark.parametrize("language", PROGRAMS)
def test_a_language_commits_a_transaction(release, installed, shop, language, tmp_path):
    node, postgres = shop
    postgres.execute("postgres", f"INSERT INTO stock VALUES ('{language}', 3)")
    for name, text in PROGRAMS[language].items():
        (tmp_path / name).write_text(text, "utf-8")
    variables = {"RELEASE": release, "CMAKE_PREFIX_PATH": installed / "usr", "COORDINATOR": node}
    shell(COMMANDS[language], tmp_path, **variables)
    stock = f"SELECT quantity FROM stock WHERE sku = '{language}'"
    wait_until(lambda: postgres.execute("postgres", stock) == [(2,)], "the branch commits")


def test_the_checksums_and_the_bill_cover_every_file(release):
    checked = {line.removesuffix(": OK") for line in shell("sha256sum --check SHA256SUMS", release).splitlines()}
    assert checked == {str(file.relative_to(release)) for file in release.rglob("*") if file.is_file()} - {"SHA256SUMS"}
    bill = f"concordat-{VERSION}.cdx.json"
    names = {component["name"] for component in json.loads((release / bill).read_bytes())["components"]}
    assert names >= checked - {bill} | {"libc6", "libraft-dev"}
    assert {file.name.partition("_")[0] for file in release.glob("*.deb")} >= {"concordatd", "concordat-relay"}


def test_the_jar_has_sources_and_javadoc(release):
    for kind, suffix in (("sources", "java"), ("javadoc", "html")):
        with zipfile.ZipFile(next(release.glob(f"maven/**/concordat-sdk-{VERSION}-{kind}.jar"))) as jar:
            assert f"concordat/TryLater.{suffix}" in jar.namelist()


@pytest.mark.parametrize(
    ("page", "text"),
    [
        ("cpp/classconcordat_1_1TryLater.html", "pause"),
        ("cpp/client_8hpp.html", "Threading"),
        ("go/index.txt", "func TryLater(after time.Duration)"),
        ("java/concordat/TryLater.html", "delay"),
        ("python/concordat_sdk.html", 'id="TryLater.__init__"'),
        ("python/concordat_sdk.html", 'id="Participants.on"'),
        ("typescript/classes/concordat-sdk.TryLater.html", "milliseconds"),
    ],
)
def test_a_reference_has_its_page(release, page, text):
    with tarfile.open(release / f"concordat-reference-{VERSION}.tar.gz") as archive:
        assert text in archive.extractfile(f"concordat-reference-{VERSION}/{page}").read().decode()


def test_the_images_load_under_the_names_that_the_shop_chart_uses(release, tmp_path):
    rendered = shell("helm template shop charts/shop-$VERSION.tgz", release)
    images = set(re.findall(r'image: "?(concordat[^"\s]*)', rendered))
    assert images == {f"concordat:{VERSION}", f"concordat-examples:{VERSION}"}
    load = """store="buildah --root $PWD/storage --runroot $PWD/run --storage-driver vfs"
        for image in "$RELEASE"/images/*; do $store pull --quiet "docker-archive:$image" >&2; done
        $store images --format '{{.Name}}:{{.Tag}}'
        $store rmi --all >&2"""
    assert {name.rpartition("/")[2] for name in shell(load, tmp_path, RELEASE=release).split()} == images


def test_the_node_of_the_image_owns_its_data_directory(release):
    with tarfile.open(release / f"images/concordat-{VERSION}.tar") as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        assert json.load(image.extractfile(manifest["Config"]))["config"]["User"] == "10001:10001"
        with tarfile.open(fileobj=image.extractfile(manifest["Layers"][0])) as layer:
            data, program = layer.getmember("var/lib/concordat"), layer.getmember("opt/concordat/libexec/concordatd")
    assert (data.uid, data.mode & 0o777, program.uid) == (10001, 0o700, 0)


def unpacked_image(release: Path, name: str, folder: Path) -> ForeignRoot:
    (folder / name).mkdir()
    with tarfile.open(release / f"images/{name}-{VERSION}.tar") as image:
        for layer in json.load(image.extractfile("manifest.json"))[0]["Layers"]:
            subprocess.run(["tar", "-x", "-C", folder / name], input=image.extractfile(layer).read(), check=True)
    return ForeignRoot(folder / name, "/usr/bin")


@pytest.mark.parametrize("mechanism", SCRAM)
def test_relay_and_consumer_of_the_images_use_kafka_4_with_tls_and_scram(release, mechanism, tmp_path):
    main, examples = (unpacked_image(release, name, tmp_path) for name in ("concordat", "concordat-examples"))
    tls = TlsListeners(main.certificates)
    (main.folder / "password").write_text(PASSWORD, "utf-8")
    shutil.copy(main.certificates.authority, examples.folder / "ca.pem")
    properties = f"""security.protocol=sasl_ssl
        ssl.ca.location=/ca.pem
        sasl.mechanism={mechanism}
        sasl.username={USER}
        sasl.password={PASSWORD}"""
    (examples.folder / "kafka.properties").write_text(properties, "utf-8")
    relay = f"""concordat-relay --http.port=0 --kafka.bootstrap_servers={tls.with_password}
        --kafka.security_protocol=sasl_ssl --kafka.ca_file=/tls/ca.pem --kafka.sasl_mechanism={mechanism}
        --kafka.sasl_username={USER} --kafka.sasl_password_file=/password"""
    shipping = f"shipping-service --kafka {tls.with_password} --kafka-properties-file /kafka.properties"
    publish = """INSERT INTO concordat_outbox (topic, type, payload) SELECT 'order', 'order.placed',
        json_build_object('order', n, 'customer', 'ada', 'sku', 'lamp', 'quantity', 1)::text::bytea
        FROM generate_series(1, 100) n"""
    with KafkaBroker(tls=tls) as broker, PostgresCluster() as postgres:
        probe("create", broker.bootstrap, "outbox.event.order:4")
        main.run("concordat", "schema", "apply", "--database", postgres.url())
        postgres.execute("postgres", publish)
        with (
            main.running(*relay.split(), f"--database.conninfo={postgres.url()}"),
            examples.running(*shipping.split(), "--database", postgres.url()),
        ):
            wait_until(lambda: postgres.execute("postgres", "SELECT to_regclass('shipment')")[0][0], "shipping starts")
            shipped = "SELECT count(*), count(DISTINCT order_id) FROM shipment"
            wait_until(lambda: postgres.execute("postgres", shipped) == [(100, 100)], "each order is shipped once")
