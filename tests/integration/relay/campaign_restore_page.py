"""The command of docs/operating/restore.md that resets a consumer group. It needs Kafka's own tools."""

import shlex
import subprocess

import manual
from kafka import POM, VERSION, KafkaBroker

TOOLS = {
    "kafka-consumer-groups.sh": "consumer.group.ConsumerGroupCommand",
    "kafka-topics.sh": "TopicCommand",
    "kafka-verifiable-producer.sh": "VerifiableProducer",
}


def test_the_group_gets_the_offsets_of_the_file(tmp_path):
    """Kafka's scripts only start these classes, and Maven does not have them."""
    (tmp_path / "pom.xml").write_text(POM.format(version=VERSION).replace("kafka_2.13", "kafka-tools"))
    fetch = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"]
    subprocess.run(fetch, cwd=tmp_path, check=True, timeout=600)
    (tmp_path / "offsets.csv").write_text("outbox.event.order,0,2\n")
    with KafkaBroker() as broker:

        def run(command):
            tool, *arguments = shlex.split(command.replace("kafka:9092", broker.bootstrap))
            java = ["java", "-cp", "lib/*", f"org.apache.kafka.tools.{TOOLS[tool]}", *arguments]
            return subprocess.run(java, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=True, timeout=300).stdout

        topic = "--bootstrap-server kafka:9092 --topic outbox.event.order"
        run(f"kafka-topics.sh {topic} --create --partitions 1")
        run(f"kafka-verifiable-producer.sh {topic} --max-messages 3")
        run(manual.block("docs/operating/restore.md", "kafka-consumer-groups.sh"))
        described = run("kafka-consumer-groups.sh --bootstrap-server kafka:9092 --group shipping --describe")
    assert "shipping outbox.event.order 0 2 3 1" in " ".join(described.split())
