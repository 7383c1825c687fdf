"""Each file that `kvorum init` writes for a client works with that client, as its users load it."""
import os
import re
import shlex
import shutil
import subprocess

import jvm
import nestjs_example
import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from generated import GeneratedCluster
from libraries import Library, command
from load import wait_until
from needs import need
from pki import Authority
from programs import BUILD, kvorum

CONNECT = "const admin = new Kafka(settings).admin(); admin.connect().then(() => admin.listTopics()).then(() => process.exit());"
PROGRAMS = {  # for each kind of project: the package's type, and the program's first lines
    "commonjs": ['const { Kafka } = require("kafkajs"); const settings = require("./kafkajs.js");',
                 'const { Kafka } = require("kafkajs"); const settings = require("./kafkajs.cjs");'],
    "module": ['import { Kafka } from "kafkajs"; import settings from "./kafkajs.cjs";']}
NESTJS = """import { ClientKafka } from "@nestjs/microservices";
import settings from "../kafkajs.cjs";

await new ClientKafka({ client: settings, producerOnlyMode: true }).connect();
process.exit();
"""


def run(folder, variables, *words):
    result = subprocess.run(words, cwd=folder, env=os.environ | variables, capture_output=True, text=True, timeout=200, check=False)
    assert result.returncode == 0, f"{folder}: {words}\n{result.stdout}{result.stderr}"


def all_connect(bench, cluster, name, client_folder):
    folder, variables = client_folder
    (folder / "node_modules").unlink(missing_ok=True)
    (folder / "node_modules").symlink_to(BUILD / "applications/node/node_modules")
    for kind, programs in PROGRAMS.items():
        (folder / "package.json").write_text(f'{{"type": "{kind}"}}')
        for program in programs:
            (folder / "main.js").write_text(program + CONNECT)
            run(folder, variables, command("kafkajs")[0], "main.js")
    run(folder, variables, "kcat", "-F", "librdkafka.properties", "-L", "-m", "60")
    for library in "librdkafka", "java", "franz-go":
        program = Library(library, cluster.bootstrap(), f"{cluster.dir}/{library}-{name}.log", generated=client_folder)
        bench.others.append(program)
        assert program.ask("p", "producer", "default").result(200) is None
        assert program.ask("p", "send", "orders:0:1").result(200) is None, library
        program.process.kill()


def kafkas_tool_connects(cluster):
    status, output = jvm.run(jvm.TOOLS + "TopicCommand", "--list", "--bootstrap-server", cluster.bootstrap(),
                             "--command-config", str(cluster.prod / "admin.properties"))
    assert status == 0 and "orders" in output, output


def start(bench, new_hosts, own_ca=None):
    cluster = GeneratedCluster(bench.binary, new_hosts(1), own_ca=own_ca)
    bench.clusters.append(cluster)
    cluster.form()
    cluster.type("topic", "create", "orders", "--profile", "prod")
    return cluster


def install(cluster):
    cluster.install(cluster.broker(1))
    wait_until("the new certificate", lambda: kvorum("cert", "check", "--dir", cluster.prod).returncode == 0, 120, 0.5)


@pytest.mark.parametrize("ca", ["generated", "root", "intermediate"])
def test_every_file_works_during_a_change_of_the_ca(bench, new_hosts, tmp_path, ca):
    need("need_packages kcat; tests/clients/java/setup")
    root = Authority.with_key_id(tmp_path, "CN=Company root")
    own = {"root": root, "intermediate": Authority.with_key_id(tmp_path, "CN=Company issuer", root)}.get(ca)
    cluster = start(bench, new_hosts, own and {"ca.key": own.key.read_bytes(), "ca.pem": own.cert.read_bytes()})
    advice = re.search("lacks the root .* run: kvorum (.*)", cluster.init_output)
    assert bool(advice) == (ca == "intermediate")
    if advice:
        with (cluster.prod / "ca.pem").open("ab") as trust:
            trust.write(root.certificate.public_bytes(Encoding.PEM))
        cluster.type(*shlex.split(advice[1]))
        install(cluster)
    first = cluster.client_folder("first")
    all_connect(bench, cluster, "first", first)

    cluster.type("cert", "renew", "--new-ca", "--dir", "prod")
    all_connect(bench, cluster, "both", cluster.client_folder("both"))
    kafkas_tool_connects(cluster)
    install(cluster)
    cluster.type("cert", "renew", "--drop-old-ca", "--dir", "prod")
    install(cluster)
    all_connect(bench, cluster, "first-later", first)
    all_connect(bench, cluster, "last", cluster.client_folder("last"))
    kafkas_tool_connects(cluster)


def test_a_new_nestjs_project_compiles_and_connects(bench, new_hosts):
    nestjs_example.build()
    folder, variables = start(bench, new_hosts).client_folder()
    for name in "package.json", "tsconfig.json":
        shutil.copy(nestjs_example.NESTJS / name, folder)
    (folder / "node_modules").symlink_to(nestjs_example.NESTJS / "node_modules")
    (folder / "src").mkdir()
    (folder / "src/main.ts").write_text(NESTJS)
    run(folder, variables, "npm", "run", "--silent", "build")
    run(folder, variables, "node", "dist/main.js")
